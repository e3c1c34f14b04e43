apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-vip, namespace: kube-system}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: kube-vip}}
  template:
    metadata: {labels: {app.kubernetes.io/name: kube-vip}}
    spec:
      serviceAccountName: kube-vip
      hostNetwork: true
      priorityClassName: system-node-critical
      nodeSelector: ${values.nodes}
      containers:
        - name: kube-vip
          image: ${images.kube-vip}
          args: [manager]
          env:
            - {name: vip_nodename, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: vip_interface, value: "${values.interface}"}
            - {name: vip_arp, value: "true"}
            - {name: vip_subnet, value: "32"}
            - {name: svc_enable, value: "true"}
            - {name: svc_election, value: "true"}  # a leader for each Service
            - {name: MESH_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: prometheus_server, value: "$(MESH_ADDRESS):2112"}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL], add: [NET_ADMIN, NET_RAW]}}
