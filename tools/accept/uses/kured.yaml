proves: a worker that asked for it was rebooted and uncordoned
probes:
  - {kube: "get node/$worker2 -o jsonpath={.status.nodeInfo.bootID}", expect: '^[\w-]+$', save: boot}
  - {node: $worker2, run: touch /run/reboot-required}
  - {kube: "get node/$worker2 -o jsonpath={.status.nodeInfo.bootID}", expect: '^(?!$boot)\w', minutes: 25}
  - {kube: get node/$worker2, expect: " Ready "}
