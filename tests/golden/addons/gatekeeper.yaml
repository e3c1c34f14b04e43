files:
  'github.com/open-policy-agent/gatekeeper/v3 v3.23.1: deploy/gatekeeper.yaml': h1:njHTm0SJ6ZEhhEgmQTpJKTGQbc99fSs4hGiEp1OIKck=
chart: {}
patches: []
