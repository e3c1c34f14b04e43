apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: instance-manager-iscsi
  namespace: longhorn-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: longhorn
spec:
  podSelector:
    matchLabels:
      longhorn.io/component: instance-manager
  policyTypes:
  - Ingress
  ingress:
  - from:
    - ipBlock:
        cidr: 0.0.0.0/0
        except:
        - 10.42.0.0/16
    ports:
    - protocol: TCP
      port: 3260
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: longhorn-ui-closed
  namespace: longhorn-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: longhorn
spec:
  podSelector:
    matchLabels:
      app: longhorn-ui
  policyTypes:
  - Ingress
---
files:
  https://raw.githubusercontent.com/longhorn/longhorn/v1.12.1/deploy/longhorn.yaml: 41648963af867ac1d0c85755fb53cf61cacd57c9bb22e1942e3fb0439eeb04fd
chart: {}
patches:
- kind: Namespace
  name: longhorn-system
  patch:
    metadata:
      labels:
        pod-security.kubernetes.io/enforce: privileged
- kind: ConfigMap
  name: longhorn-default-setting
  patch:
    data:
      default-setting.yaml: |
        default-data-path: /var/lib/longhorn
        priority-class: longhorn-critical
        upgrade-checker: false
- kind: ConfigMap
  name: longhorn-storageclass
  patch:
    data:
      storageclass.yaml: |
        apiVersion: storage.k8s.io/v1
        kind: StorageClass
        metadata:
          name: longhorn
          annotations: {storageclass.kubernetes.io/is-default-class: "true"}
        provisioner: driver.longhorn.io
        allowVolumeExpansion: true
        parameters: {numberOfReplicas: "3", staleReplicaTimeout: "30", fsType: ext4}
