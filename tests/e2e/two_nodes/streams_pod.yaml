# The programs are the node's own: the one image that is certainly there has nothing but `pause`.
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  tolerations: [{operator: Exists}]
  containers:
    - name: app
      image: IMAGE
      imagePullPolicy: Never
      command: [sleep, infinity]
      ports: [{name: http, containerPort: 8080}]
      volumeMounts: &programs
        - {name: usr, mountPath: /usr, readOnly: true}
        - {name: bin, mountPath: /bin, readOnly: true}
        - {name: lib, mountPath: /lib, readOnly: true}
        - {name: lib64, mountPath: /lib64, readOnly: true}
        - {name: work, mountPath: /work}
    - name: shell
      image: IMAGE
      imagePullPolicy: Never
      command: [sh]
      stdin: true
      tty: true
      volumeMounts: *programs
    - {name: side, image: IMAGE, imagePullPolicy: Never}
  volumes:
    - {name: usr, hostPath: {path: /usr}}
    - {name: bin, hostPath: {path: /usr/bin}}
    - {name: lib, hostPath: {path: /usr/lib}}
    - {name: lib64, hostPath: {path: /usr/lib64}}
    - {name: work, emptyDir: {}}
