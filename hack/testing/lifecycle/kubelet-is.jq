# Prints true if the input Node reports the kubelet version $version, and declares the features
# exactly when $variant is "on". HeldCommands shows that kubelet-hold is installed too.
.status
| .nodeInfo.kubeletVersion == $version
  and (.declaredFeatures // [] | map(select(IN("DynamicContainers", "HeldCommands"))) | length)
    == (if $variant == "on" then 2 else 0 end)
