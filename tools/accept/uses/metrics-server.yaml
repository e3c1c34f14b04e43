proves: the memory of a new pod is measured
servers: {web: {}}
probes:
  - {kube: top pods, expect: 'web-.*\dMi'}
