apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node-problem-detector, namespace: kube-system}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: node-problem-detector}}
  template:
    metadata: {labels: {app.kubernetes.io/name: node-problem-detector}}
    spec:
      serviceAccountName: node-problem-detector
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      containers:
        - name: detector
          image: ${images.node-problem-detector}
          command:  # these rules are in the image
            - /node-problem-detector
            - --config.system-log-monitor=/config/kernel-monitor.json,/config/readonly-monitor.json
          env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {privileged: true, readOnlyRootFilesystem: true}  # other containers may not open a host's device
          volumeMounts: [{name: kernel-log, mountPath: /dev/kmsg, readOnly: true}]
      volumes: [{name: kernel-log, hostPath: {path: /dev/kmsg}}]
