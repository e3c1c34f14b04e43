apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: traefik
  namespace: kube-system
spec:
  selector:
    matchLabels: {app: traefik}
  template:
    metadata:
      labels: {app: traefik}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
    spec:
      serviceAccountName: traefik
      priorityClassName: system-cluster-critical
      nodeSelector: ${values.nodes}
      tolerations: ${values.tolerations}
      terminationGracePeriodSeconds: 30  # requests under way have 10
      securityContext:
        # Listeners of a Gateway name the ports of the process, so these are 80 and 443 and not others behind the host's.
        sysctls:
          - {name: net.ipv4.ip_unprivileged_port_start, value: "0"}
      containers:
        - name: traefik
          image: ${images.traefik}
          args:
            - --global.checkNewVersion=false
            - --global.sendAnonymousUsage=false
            - --entryPoints.web.address=:80
            - --entryPoints.websecure.address=:443
            - --entryPoints.websecure.http.tls=true
            # The limit is for the whole request with its body. Traefik's own 60 seconds would cut uploads.
            - --entryPoints.web.transport.respondingTimeouts.readTimeout=1h
            - --entryPoints.websecure.transport.respondingTimeouts.readTimeout=1h
            # The header is optional, so pods that kube-proxy leads past the balancer are served too.
            - sloth.dev/if: ${cluster.proxy.network}
              value: --entryPoints.web.proxyProtocol.trustedIPs=${cluster.proxy.network}
            - sloth.dev/if: ${cluster.proxy.network}
              value: --entryPoints.websecure.proxyProtocol.trustedIPs=${cluster.proxy.network}
            # A pod on a dead node counts as ready for 20 seconds. By default, a request to that pod would wait for 30.
            - --serversTransport.forwardingTimeouts.dialTimeout=2s
            - --providers.kubernetesIngress=true
            - --providers.kubernetesIngressNGINX=${values.nginx}
            # `safeNaming` must stay off, although the log recommends it: it renames the Middlewares that applications refer to.
            # Off is the default, and v3.7.1 does not start with the flag.
            - --providers.kubernetesCRD=true
            - --providers.kubernetesGateway=true
            # A site without a ready pod responds with 503. Traefik would otherwise drop its route and respond with 404.
            - --providers.kubernetesIngress.allowEmptyServices=true
            # The address for the status. Of each provider's settings, only one is not empty.
            - --providers.kubernetesIngress.ingressEndpoint.ip=${cluster.ingress.ip}
            - --providers.kubernetesIngress.ingressEndpoint.hostname=${cluster.ingress.hostname}
            - --providers.kubernetesIngress.ingressEndpoint.publishedService=${cluster.ingress.service}
            - --providers.kubernetesIngressNGINX.publishStatusAddress=${cluster.ingress.ip}${cluster.ingress.hostname}
            - --providers.kubernetesIngressNGINX.publishService=${cluster.ingress.service}
            - --providers.kubernetesGateway.statusAddress.ip=${cluster.ingress.ip}
            - --providers.kubernetesGateway.statusAddress.hostname=${cluster.ingress.hostname}
            - --providers.kubernetesGateway.statusAddress.service.namespace=kube-system
            - --providers.kubernetesGateway.statusAddress.service.name=traefik
            - --ping=true
            - --metrics.prometheus=true
            # Only the counters of routers include the 503 for a site without a ready pod.
            - --metrics.prometheus.addRoutersLabels=true
            - --log.level=${values.logLevel}
            - --accessLog=${values.accessLog}
            - sloth.dev/items: ${cluster.tcp.arguments}
            - sloth.dev/items: ${values.additionalArguments}
          ports:
            - {name: web, containerPort: 80, hostPort: {sloth.dev/if: "${cluster.ingress.hostPorts}", value: 80}}
            - {name: websecure, containerPort: 443, hostPort: {sloth.dev/if: "${cluster.ingress.hostPorts}", value: 443}}
            - {name: admin, containerPort: 8080}
            - sloth.dev/items: ${cluster.tcp.containerPorts}
          lifecycle:
            sloth.dev/if: ${values.loadBalancer}
            preStop: {sleep: {seconds: 5}}  # until kube-proxy sends no more connections
          readinessProbe:
            httpGet: {path: /ping, port: admin}
            # /ping responds before the routes are loaded, and until then every site is a 404.
            initialDelaySeconds: {sloth.dev/if: "${values.loadBalancer}", value: 5}
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /ping, port: admin}
            periodSeconds: 10
            initialDelaySeconds: 10
            timeoutSeconds: 10  # a busy node must not lose its connections to a restart
            failureThreshold: 6
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile: {type: RuntimeDefault}
