files:
  'github.com/external-secrets/external-secrets v1.3.2: config/crds/bases': h1:u2J8RjlHIeF0oZCqtl92adI/uZWUwOesJIDkfql6LqQ=
  'github.com/external-secrets/external-secrets v1.3.2: deploy/charts/external-secrets': h1:u2J8RjlHIeF0oZCqtl92adI/uZWUwOesJIDkfql6LqQ=
chart: {}
patches: []
