# A web server whose page is the round's text. Meets the Pod Security level `restricted`.
apiVersion: apps/v1
kind: Deployment
metadata: {name: $server, namespace: $ns}
spec:
  selector: {matchLabels: {app: $server}}
  template:
    metadata: {labels: {app: $server}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 65534, fsGroup: 65534, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: main
          image: $image
          imagePullPolicy: IfNotPresent
          command: [sh, -c, echo $text >/dev/shm/index.html && exec httpd -f -p 8080 -h /dev/shm]
          env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, downwardAPI: {}}]  # not an emptyDir, whose pods the descheduler leaves alone
---
apiVersion: v1
kind: Service
metadata: {name: $server, namespace: $ns}
spec:
  selector: {app: $server}
  ports: [{port: 80, targetPort: 8080}]
