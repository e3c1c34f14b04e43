proves: two Tailscale clients logged in and talked through its relay, without TLS or an Ingress
servers:
  laptop: &device
    containers:
      - name: main
        image: ghcr.io/tailscale/tailscale:v1.98.10
        command: [tailscaled, --tun=userspace-networking, --statedir=/tmp/state, --socket=/tmp/socket, --no-logs-no-support]
        env: [{name: TS_DEBUG_ALWAYS_USE_DERP, value: "true"}, {name: TS_DEBUG_USE_DERP_HTTP, value: "true"}]
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        volumeMounts: [{name: data, mountPath: /data}]
    volumes: [{name: data, secret: {secretName: login}}]
  printer: *device
objects:
  # Clients look for the relay at port 443 of the addon's value `host`.
  - apiVersion: v1
    kind: Service
    metadata: {name: relay, namespace: headscale}
    spec: {selector: {app: headscale}, ports: [{port: 443, targetPort: http}]}
probes:
  - kube: exec deployment/headscale --quiet -- headscale users create $text --output json
    namespace: headscale
    expect: '"id":\s*"?(\d+)'
    save: user
  - kube: exec deployment/headscale --quiet -- headscale preauthkeys create --user $user --reusable --output json
    namespace: headscale
    expect: '"key":\s*"([^"]+)'
    save: key
  - apply: [{apiVersion: v1, kind: Secret, metadata: {name: login, namespace: $ns}, stringData: {key: $key}}]
  - in: laptop
    run: &login >-
      tailscale --socket=/tmp/socket up --login-server=http://headscale.headscale:8080 --auth-key=file:/data/key
      --accept-dns=false --timeout=20s
  - {in: printer, run: *login}
  - {in: printer, run: tailscale --socket=/tmp/socket ip -4, expect: '^100\.[\d.]+$', save: address}
  - {in: laptop, run: tailscale --socket=/tmp/socket ping --tsmp --c=1 $address, expect: pong from}
  # Clients that lose their server ask Tailscale's own for its address.
  - {kube: delete deployment/laptop deployment/printer --yes}
lasting:
  - {kube: exec deployment/headscale --quiet -- headscale nodes list --output json, namespace: headscale, expect: $text}
