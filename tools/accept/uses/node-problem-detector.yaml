proves: a hung task in the kernel's log became an event
probes:
  - {node: $worker1, run: "echo 'INFO: task $text:1 blocked for more than 120 seconds.' >/dev/kmsg"}
  - {kube: get events --field-selector reason=TaskHung -o json, namespace: default, expect: $text}
