# Prints a patch for the input Pod. The patch adds the container $added, and adds "pass" for that
# container's image to Kyverno's annotation.
{
  spec: {containers: [$added]},
  metadata: {
    annotations: (
      .metadata.annotations
      | ."kyverno.io/verify-images" |= (fromjson + {($added.image): "pass"} | tojson)
    )
  }
}
