files:
  https://raw.githubusercontent.com/external-secrets/external-secrets/v2.9.0/deploy/crds/bundle.yaml: 08b08d88e9522436698d6c90510b530d491081fbf92015faa7a571bb8b50bc5b
  https://github.com/external-secrets/external-secrets/releases/download/helm-chart-2.9.0/external-secrets-2.9.0.tgz: da2d5c126a103b4c1b16a9dc1c168c4332a3687144e88ac070e594f81a0b6578
chart:
  installCRDs: false
patches: []
