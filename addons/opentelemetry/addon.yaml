name: opentelemetry
summary: OpenTelemetry Collector, which receives traces, metrics and logs and sends them on
stage: platform
namespace: opentelemetry
tested: rendered
provides: [telemetry]
versions:  # upstream names only a minimum: open-telemetry/opentelemetry-helm-charts, charts/opentelemetry-collector/README.md
  - {version: 0.158.0, kubernetes: ["1.33", "1.37"]}
images:
  - {name: opentelemetry-collector, ref: "ghcr.io/open-telemetry/opentelemetry-collector-releases/opentelemetry-collector-k8s:{version}"}
untainted: ["*"]
patches:
  - kind: Deployment
    name: opentelemetry-collector
    patch:
      spec:
        sloth.dev/if: ${values.endpoint}
        template: {spec: {containers: [{name: collector, args: [--config=/config/base.yaml, --config=/config/backend.yaml]}]}}
values:
  type: object
  additionalProperties: false
  properties:
    endpoint:
      type: string
      description: URL of a backend for OTLP over HTTP. Without it, the collector only logs how much it receives.
      pattern: ^(https?://[A-Za-z0-9._~:/%-]+)?$
      default: ""
    authorization: {description: "The header `Authorization` for that backend, such as `Bearer TOKEN`.", secret: true}
    replicas: {type: integer, description: Number of pods., minimum: 1, maximum: 50, default: 1}
