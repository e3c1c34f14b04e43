# Its lock is an annotation of the DaemonSet kube-system/kured.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kured, namespace: kube-system}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: kured}}
  template:
    metadata: {labels: {app.kubernetes.io/name: kured}}
    spec:
      serviceAccountName: kured
      hostPID: true
      nodeSelector: ${values.nodes}
      affinity:  # it knows nothing of etcd's quorum
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}]
      tolerations: [{operator: Exists, effect: NoSchedule}]
      containers:
        - name: kured
          image: ${images.kured}
          command:
            - /usr/bin/kured
            - --reboot-sentinel=/host/run/reboot-required
            - --period=10m
            - --drain-timeout=30m
            - --reboot-days=${values.days}
            - --start-time=${values.start}
            - --end-time=${values.end}
            - --time-zone=${values.timeZone}
          env: [{name: KURED_NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          resources: {requests: {cpu: 5m, memory: 32Mi}}
          securityContext: {privileged: true, readOnlyRootFilesystem: true}  # runs systemctl in the host's namespace
          volumeMounts: [{name: run, mountPath: /host/run, readOnly: true}]
      volumes: [{name: run, hostPath: {path: /run, type: Directory}}]
