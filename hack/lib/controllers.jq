# Makes a Deployment run one replica of the local image $image, without resource requirements. Other
# objects are unchanged.
if .kind == "Deployment" then
  .spec.replicas = 1
  | .spec.template.spec.containers[0] += {$image, imagePullPolicy: "Never", resources: {}}
else
  .
end
