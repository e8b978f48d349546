# Prints true if the input Node reports the kubelet version $version, and declares the feature
# exactly when $variant is "on".
.status
| .nodeInfo.kubeletVersion == $version
  and (.declaredFeatures // [] | contains(["DynamicContainers"])) == ($variant == "on")
