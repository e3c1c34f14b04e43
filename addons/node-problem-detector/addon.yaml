name: node-problem-detector
summary: Reports kernel faults and read-only disks as conditions and events of nodes
stage: platform
tested: rendered
provides: [node-problems]
versions:  # upstream names every maintained Kubernetes: kubernetes/node-problem-detector, README.md
  - {version: v1.36.0, kubernetes: ["1.35", "1.37"]}
images:
  - {name: node-problem-detector, ref: "registry.k8s.io/node-problem-detector/node-problem-detector:{version}"}
