name: cloudnative-pg
summary: The operator that runs databases with `replicas`, and fails them over
stage: platform
namespace: cnpg-system
tested: run
versions:  # upstream lists each minor: cloudnative-pg/cloudnative-pg, docs/src/supported_releases.md
  - {version: v1.31.0, kubernetes: ["1.33", "1.37"]}
images:
  - name: cloudnative-pg
    ref: ghcr.io/cloudnative-pg/cloudnative-pg:{number}
    path: /manager
    link: /operator/manager_{arch}  # the operator looks there for the programs that it can give to databases
    source: cloudnative-pg-{version}
    package: github.com/cloudnative-pg/cloudnative-pg/cmd/manager
    ldflags: -s -w
untainted: ["*"]
files:
  - name: cloudnative-pg-manifests
    url: https://raw.githubusercontent.com/cloudnative-pg/cloudnative-pg/{version}/releases/cnpg-{number}.yaml
    sha256: {v1.31.0: 8c21ba315125dc9b32f7c7e91dd25afd417b13865d5d4b1fd924b3387a404520}
ready:
  - {dryRun: probe.yaml}
patches:
  - kind: Deployment
    name: cnpg-controller-manager
    patch:
      spec:
        replicas: 2  # nothing fails over while the operator is down
        strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
        template:
          spec:
            priorityClassName: system-cluster-critical
            topologySpreadConstraints:
              - maxSkew: 1
                topologyKey: kubernetes.io/hostname
                whenUnsatisfiable: DoNotSchedule
                nodeTaintsPolicy: Honor
                labelSelector: {matchLabels: {app.kubernetes.io/name: cloudnative-pg}}
            containers:
              - name: manager
                env:
                  - {name: OPERATOR_IMAGE_NAME, value: "${images.cloudnative-pg}"}
                # Upstream allows a tenth of a core and a second for each probe, so a busy node restarts the operator in a failover.
                resources: {limits: {cpu: null, memory: 400Mi}, requests: {cpu: 50m}}
                livenessProbe: {timeoutSeconds: 10, failureThreshold: 6}
                readinessProbe: {timeoutSeconds: 5, periodSeconds: 3}
                startupProbe: {timeoutSeconds: 5, periodSeconds: 2, failureThreshold: 90}
values:
  type: object
  additionalProperties: false
  properties: {}
