name: gatekeeper
summary: Policies in Rego and CEL that every request to the API server must meet
stage: platform
namespace: gatekeeper-system
tested: rendered
provides: [policies]
versions:  # upstream names every maintained Kubernetes: open-policy-agent/gatekeeper, website/versioned_docs/version-v3.23.x/install.md
  - {version: v3.23.1, kubernetes: ["1.33", "1.37"]}
  - {version: v3.23.0, kubernetes: ["1.33", "1.37"]}
images:
  - {name: gatekeeper, ref: "docker.io/openpolicyagent/gatekeeper:{version}"}
untainted: ["*"]
files:
  - name: gatekeeper-manifests
    url: https://raw.githubusercontent.com/open-policy-agent/gatekeeper/{version}/deploy/gatekeeper.yaml
    sha256: {v3.23.0: a040ef68f2227c748ab282cd041c474894727520682a41454a232f6a1914b0a6}
