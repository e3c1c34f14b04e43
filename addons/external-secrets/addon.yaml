name: external-secrets
summary: Secrets from vaults and clouds, kept up to date in the cluster
stage: platform
namespace: external-secrets
tested: rendered
provides: [external-secrets]
versions:  # upstream lists each minor: external-secrets/external-secrets, docs/introduction/stability-support.md (read at 2.3)
  - {version: v2.9.0, kubernetes: ["1.36", "1.36"]}
  - {version: v2.8.0, kubernetes: ["1.35", "1.36"]}
  # Its project tested it with 1.34 only. The wider range lets clusters that run it keep it until they upgrade.
  - {version: v1.3.2, kubernetes: ["1.33", "1.36"]}
images:
  - {name: external-secrets, ref: "ghcr.io/external-secrets/external-secrets:{version}"}
untainted: ["*"]
files:
  - name: external-secrets-kinds
    url: https://raw.githubusercontent.com/external-secrets/external-secrets/{version}/deploy/crds/bundle.yaml
    sha256:
      v2.9.0: 08b08d88e9522436698d6c90510b530d491081fbf92015faa7a571bb8b50bc5b
      v2.8.0: 5ee60572722f7127164696fd65b0ee822365ea2dfe788b75d25ccec4a3fb6ffc
      v1.3.2: 002059546bbc6b04206801a8ad135ea949b2f36e65b1993b8d278f2c213290f7
    revision: 1
  - name: external-secrets-chart
    url: https://github.com/external-secrets/external-secrets/releases/download/helm-chart-{number}/external-secrets-{number}.tgz
    sha256:
      v2.9.0: da2d5c126a103b4c1b16a9dc1c168c4332a3687144e88ac070e594f81a0b6578
      v2.8.0: 251e4615013c6d2f9ade5cedf1cd8615613f286bfc381e44fb005f197e611ecd
      v1.3.2: fdbf9d6d1a050a9b05548847b2462c0635f2584ecc456340ece47da9b95e8722
    revision: 1
chart:
  installCRDs: false  # they are in external-secrets-kinds
values:
  type: object
  additionalProperties: false
  properties:
    chart: {type: object, description: Further values of the project's chart., default: {}}
