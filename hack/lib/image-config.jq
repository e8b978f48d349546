# Prints an image's config.json. The input is the output of sha256sum for the layers.
{
  os: "linux",
  architecture: $arch,
  config: $config,
  rootfs: {type: "layers", diff_ids: [inputs | "sha256:" + .[:64]]}
}
