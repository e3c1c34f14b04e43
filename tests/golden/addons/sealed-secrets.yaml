files:
  'github.com/bitnami-labs/sealed-secrets v0.40.0: helm/sealed-secrets': h1:rvCP35JL8ZV5LNA2SrwNR6iLyoM3ulrSFWN0lBtYEYI=
chart:
  fullnameOverride: sealed-secrets-controller
patches: []
