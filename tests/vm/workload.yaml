# On the guest: a server with a volume, and a pod that takes more than its limit. On the control plane: two callers.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: web}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      nodeSelector: {sloth.dev/pool: work}
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: BUSYBOX
          command: [busybox, httpd, -f, -p, "8080", -h, /data]
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: web}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Pod
metadata: {name: hog}
spec:
  nodeSelector: {sloth.dev/pool: work}
  restartPolicy: Never
  containers:
    - name: hog
      image: BUSYBOX
      # The pause lets containerd begin to watch the container's cgroup.
      command: [busybox, sh, -c, "busybox sleep 10; exec busybox dd if=/dev/zero of=/dev/null bs=100M count=1"]
      resources: {limits: {memory: 48Mi}}
---
apiVersion: v1
kind: Pod
metadata: {name: friend, labels: {app: friend}}
spec:
  nodeSelector: {sloth.dev/pool: control}
  tolerations: [{operator: Exists}]
  terminationGracePeriodSeconds: 0
  containers:
    - name: caller
      image: BUSYBOX
      command: [busybox, sh, -c, "echo hello >/index.html; exec busybox httpd -f -p 8080 -h /"]
---
apiVersion: v1
kind: Service
metadata: {name: friend}
spec: {selector: {app: friend}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Pod
metadata: {name: stranger}
spec:
  nodeSelector: {sloth.dev/pool: control}
  tolerations: [{operator: Exists}]
  terminationGracePeriodSeconds: 0
  containers: [{name: caller, image: BUSYBOX, command: [busybox, sleep, "86400"]}]
