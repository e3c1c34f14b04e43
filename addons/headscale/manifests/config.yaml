apiVersion: v1
kind: Namespace
metadata:
  name: headscale
  labels:
    pod-security.kubernetes.io/enforce: privileged  # for the host port of STUN
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: headscale
  namespace: headscale
data:
  policy.hujson: "${values.policy}"
  config.yaml: |
    server_url: "https://${values.host}"
    listen_addr: ":8080"
    metrics_listen_addr: 127.0.0.1:9090  # also serves debugging pages
    grpc_listen_addr: 127.0.0.1:50443
    unix_socket: /tmp/headscale.sock
    disable_check_updates: true
    logtail: {enabled: false}
    noise: {private_key_path: /var/lib/headscale/noise_private.key}
    database:
      type: sqlite
      sqlite: {path: /var/lib/headscale/db.sqlite}
    prefixes: {v4: 100.64.0.0/10, v6: "fd7a:115c:a1e0::/48"}
    policy: {mode: file, path: /etc/headscale/policy.hujson}
    dns: {magic_dns: true, base_domain: "${values.domain}", override_local_dns: false}
    derp:
      urls: []  # no relays of others
      auto_update_enabled: false
      server:
        enabled: true
        verify_clients: true
        region_id: 999
        region_code: "${cluster.name}"
        region_name: "${cluster.name}"
        stun_listen_addr: 0.0.0.0:3478
        private_key_path: /var/lib/headscale/derp_server_private.key
