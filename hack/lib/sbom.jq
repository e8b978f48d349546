# Post-processes syft's SPDX document. $id identifies the binaries that the document describes.

# Replace the time and the random ID, so that the document is reproducible.
.creationInfo.created = (env.SOURCE_DATE_EPOCH | tonumber | todate)
| .documentNamespace = "https://spdx.org/spdxdocs/dynamic-containers-\($id)"
# Give the composed tree's modules a version.
| (.packages[] | select(.versionInfo == "UNKNOWN")) |= (
    .versionInfo = env.KUBE_GIT_VERSION
    | (.externalRefs[]? | select(.referenceType == "purl")).referenceLocator +=
        "@\(env.KUBE_GIT_VERSION | @uri)"
  )
