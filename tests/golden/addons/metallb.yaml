files:
  https://raw.githubusercontent.com/metallb/metallb/v0.16.2/config/manifests/metallb-native.yaml: at
    first use
chart: {}
patches: []
