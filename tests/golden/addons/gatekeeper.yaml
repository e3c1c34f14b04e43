files:
  https://raw.githubusercontent.com/open-policy-agent/gatekeeper/v3.23.1/deploy/gatekeeper.yaml: at
    first use
chart: {}
patches: []
