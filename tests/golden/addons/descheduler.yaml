files:
  https://raw.githubusercontent.com/kubernetes-sigs/descheduler/v0.36.0/kubernetes/base/: c5fda5cf31ad3ef6955d407d1b636a4290233b6df99ba7a1b9a6a76c4e36da7c
  https://raw.githubusercontent.com/kubernetes-sigs/descheduler/v0.36.0/kubernetes/deployment/deployment.yaml: fdbd5f67e7ba899e6e82b8ecadfac06728d0a0fbd522e3d31ea0642f58173066
chart: {}
patches: []
