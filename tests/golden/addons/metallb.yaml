files:
  'go.universe.tf/metallb v0.16.2: config/manifests/metallb-native.yaml': h1:RCSAGoZmqcvTg0e56+Okbwz8iTuQVX30JpKX5mYEPUM=
chart: {}
patches: []
