apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: sloth
spec:
  version: v{version}
  homepage: {homepage}
  shortDescription: Create and operate highly available clusters
  description: |
    {summary}
  caveats: |
    The plugin starts sloth, which has to be installed: uv tool install {url}
  platforms:
    - selector:
        matchExpressions:
          - {key: os, operator: In, values: [linux, darwin]}
      uri: {url}
      sha256: {sha256}
      files:
        - {from: "{folder}/templates/release/kubectl-sloth", to: "."}
        - {from: "{folder}/LICENSE", to: "."}
      bin: kubectl-sloth
