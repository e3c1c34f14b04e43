extends: volume
proves: a new pod read the text that another one had written to the volume, which has a replica on each worker
lasting:
  - {kube: "get pvc/data -o jsonpath={.spec.volumeName}", expect: ^pvc-, save: volume}
  - kube: get volumes.longhorn.io/$volume -o jsonpath={.status.robustness}
    namespace: longhorn-system
    expect: ^healthy
    minutes: 15
  - kube: get replicas.longhorn.io -l longhornvolume=$volume -o jsonpath={.items[*].spec.nodeID}
    namespace: longhorn-system
    expect: (?=.*$worker1)(?=.*$worker2)
