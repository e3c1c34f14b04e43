# How each addon of the catalogue is checked.
#   use         its file in uses/, which README.md there explains; or `refused`: why it has none
#   provider    where it can work: a provider, or any `cloud`
#   values      for its entry in the spec; `addresses` gets spare ones of the nodes' network
#   asks        values that the user gives in environment variables; an `image` is copied from this machine to the nodes
#   any_keys    secret values that the check's own server does not verify
argocd: {use: argocd}
autoscaler: {refused: it needs your own image of sloth and a bucket for the record}
aws-ccm: {use: address, provider: aws, asks: [accessKeyId, secretAccessKey]}
aws-csi: {use: volume, provider: aws, asks: [accessKeyId, secretAccessKey], storage_class: aws-gp3, values: {default: false}}
azure-ccm: {use: address, provider: azure, asks: &azure [clientId, clientSecret, tenantId, subscriptionId]}
azure-csi: {use: volume, provider: azure, asks: *azure, storage_class: azure-standard-ssd, values: {default: false}}
calico: {use: policy}
cert-manager: {use: cert-manager}
cilium: {use: policy}
cloudnative-pg: {refused: it needs three nodes without taints}
crossplane: {use: crossplane}
descheduler: {use: descheduler}
digitalocean-ccm: {use: address, provider: digitalocean, asks: [token]}
digitalocean-csi: {use: volume, provider: digitalocean, asks: [token], storage_class: do-block-storage, values: {default: false}}
eks-autoscaler: {refused: it needs a managed service}
envoy-gateway: {use: envoy-gateway}
external-dns: {refused: it needs a zone at a DNS service}
external-secrets: {use: external-secrets}
flux: {use: flux}
garage: {refused: it needs three nodes without taints}
gatekeeper: {use: gatekeeper}
gcp-ccm: {use: address, provider: gcp, asks: [credentials]}
gcp-csi: {use: volume, provider: gcp, asks: [credentials], storage_class: gcp-balanced, values: {default: false}}
hcloud-ccm: {use: address, provider: hcloud, asks: [token]}
hcloud-csi: {use: volume, provider: hcloud, asks: [token], storage_class: hcloud-volumes, values: {default: false}}
headscale: {use: headscale, values: {host: relay.headscale}}
kube-vip: {use: address, provider: local}
kured: {use: kured, provider: cloud, values: {start: "00:00", end: "23:59"}}
kyverno: {use: kyverno}
local-path: {use: volume, storage_class: local-path}
longhorn: {use: longhorn, provider: cloud, storage_class: longhorn, values: {replicas: 2}}
metallb: {use: address, provider: local, values: {addresses: []}}
metrics-server: {use: metrics-server}
monitoring: {use: monitoring}
network-policy: {use: policy}
node-local-dns: {use: node-local-dns}
node-problem-detector: {use: node-problem-detector, provider: cloud}  # local nodes share this machine's kernel log
openebs: {use: volume, storage_class: openebs-hostpath}
opentelemetry: {use: opentelemetry}
registry: {use: registry}
sealed-secrets: {use: sealed-secrets}
sloth-ui: {use: sloth-ui, asks: [image], values: {users: [accept]}}
traefik: {use: traefik}
velero: {use: velero, any_keys: [accessKey, secretKey], values: {bucket: accept, url: "http://moto.velero:5000", schedule: ""}}
volume-snapshots: {refused: it needs a managed service}
