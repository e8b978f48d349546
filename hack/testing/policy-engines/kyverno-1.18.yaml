# Policies for hack/testing/policy-engines/run.sh, which fills in the public key. They do not
# mention pods/dynamic. Kyverno 1.18 verifies images in its mutating webhook, and writes the verdict
# to the annotation kyverno.io/verify-images. Its validating webhook reads that annotation.
apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata:
  name: all-operations
spec:
  background: false
  rules:
    - name: signature
      match:
        any:
          - resources: {kinds: [Pod], names: [all-operations]}
      verifyImages:
        - imageReferences: ["*"]
          failureAction: Enforce
          attestors:
            - entries:
                - keys:
                    publicKeys: "PUBLIC_KEY"
                    rekor: {ignoreTlog: true}
                    ctlog: {ignoreSCT: true}
---
apiVersion: kyverno.io/v1
kind: ClusterPolicy
metadata:
  name: create-only
spec:
  background: false
  # With Ignore, the mutating webhook accepts an image whose registry is unreachable, and records
  # the verdict "fail". Only the validating webhook then denies the image.
  webhookConfiguration: {failurePolicy: Ignore}
  rules:
    - name: signature
      match:
        any:
          - resources: {kinds: [Pod], names: [create-only], operations: [CREATE]}
      verifyImages:
        - imageReferences: ["*"]
          failureAction: Enforce
          attestors:
            - entries:
                - keys:
                    publicKeys: "PUBLIC_KEY"
                    rekor: {ignoreTlog: true}
                    ctlog: {ignoreSCT: true}
