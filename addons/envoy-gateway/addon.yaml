name: envoy-gateway
summary: Gateway API with Envoy, one load balancer for each Gateway
stage: platform
namespace: envoy-gateway-system
tested: rendered
provides: [gateway]
versions:  # upstream lists each minor: gateway.envoyproxy.io/news/releases/matrix (read at 1.7)
  - {version: v1.9.1, kubernetes: ["1.33", "1.36"]}
images:
  - {name: envoy-gateway, ref: "docker.io/envoyproxy/gateway:{version}"}
  - {name: envoy, ref: "docker.io/envoyproxy/envoy:{version}", version: distroless-v1.39.1}
  - {name: envoy-ratelimit, ref: "docker.io/envoyproxy/ratelimit:{version}", version: 8fe6ea42}
untainted: [envoy-gateway]
files:
  - name: envoy-gateway-chart
    url: oci://docker.io/envoyproxy/gateway-helm:{version}
    revision: 1
chart:
  global:
    images:
      envoyGateway: {image: "${images.envoy-gateway}", pullPolicy: IfNotPresent}
      envoyProxy: {image: "${images.envoy}"}
      ratelimit: {image: "${images.envoy-ratelimit}"}
  kubernetesClusterDomain: ${cluster.domain}
  topologyInjector: {enabled: false}  # its webhook is a hook of the chart
  deployment:
    replicas: ${values.replicas}
values:
  type: object
  additionalProperties: false
  properties:
    replicas: {type: integer, description: Pods of the controller., minimum: 1, maximum: 9, default: 1}
    chart: {type: object, description: Further values of Envoy Gateway's chart., default: {}}
