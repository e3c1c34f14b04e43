name: velero
summary: Backups of Kubernetes objects and volumes in an S3 bucket
stage: apps
namespace: velero
tested: run
provides: [backup]
versions:  # upstream names only a minimum, and tests up to 1.35: vmware-tanzu/velero, README.md
  - {version: v1.18.3, kubernetes: ["1.33", "1.37"]}
  - {version: v1.18.1, kubernetes: ["1.33", "1.37"]}
images:
  - {name: velero, ref: "docker.io/velero/velero:{version}"}
  - {name: velero-plugin-for-aws, ref: "docker.io/velero/velero-plugin-for-aws:{version}", version: v1.14.3}
untainted: [velero-plugin-for-aws]
files:
  - name: velero-kinds
    url: https://raw.githubusercontent.com/vmware-tanzu/velero/{version}/config/crd/v1/bases/
    members:
      - velero.io_backuprepositories.yaml
      - velero.io_backups.yaml
      - velero.io_backupstoragelocations.yaml
      - velero.io_deletebackuprequests.yaml
      - velero.io_downloadrequests.yaml
      - velero.io_podvolumebackups.yaml
      - velero.io_podvolumerestores.yaml
      - velero.io_restores.yaml
      - velero.io_schedules.yaml
      - velero.io_serverstatusrequests.yaml
      - velero.io_volumesnapshotlocations.yaml
    sha256: {v1.18.1: 5025dc1d09f0e9eaf0edc1235c457aff27231cfb2279164c7e530d487574afbd}
  - name: velero-data-kinds
    url: https://raw.githubusercontent.com/vmware-tanzu/velero/{version}/config/crd/v2alpha1/bases/
    members: [velero.io_datadownloads.yaml, velero.io_datauploads.yaml]
    sha256: {v1.18.1: 7696db87532e9a2163838d245847bb92904d6b67fe638c64a42e2e1339924f74}
values:
  type: object
  additionalProperties: false
  properties:
    bucket: {type: string, description: Bucket for backups. It must exist., pattern: "^([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])?$", default: ""}
    region: {type: string, description: Its region., pattern: "^[a-z0-9-]+$", default: us-east-1}
    url: {type: string, description: Address of an S3 server other than AWS., pattern: "^(https?://\\S+)?$", default: ""}
    checksum: {enum: [CRC32, SHA256, ""], description: "Checksum of uploads. Empty for servers that refuse it, such as Ceph.", default: CRC32}
    accessKey: {description: Access key of the bucket., secret: true}
    secretKey: {description: Secret key of the bucket., secret: true}
    password: {description: Password of the backups of volumes. By default it is derived from `secretKey`., secret: true}
    schedule: {type: string, description: "When all namespaces are backed up, as a cron line. Empty: never.", default: "0 3 * * *"}
    keep: {type: string, description: How long scheduled backups are kept., pattern: "^[1-9][0-9]*h$", default: 720h}
    volumes: {type: boolean, description: Whether files of volumes are backed up as well., default: true}
