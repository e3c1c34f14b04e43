name: garage
summary: S3 buckets for applications, with a copy on each of three nodes
stage: platform
namespace: garage
tested: run
provides: [buckets]
versions:  # the Service's `trafficDistribution` needs Kubernetes 1.34
  - {version: v2.2.0, kubernetes: ["1.34", "1.37"]}
images:
  - name: garage
    ref: docker.io/dxflrs/garage:{version}
    path: /garage
    packages: [libgcc-s1]
    conda:
      package: garage=2.2.0=he16cf4b_0
      sha256: 4998866a20d29a10003544bf564917b01327928a7dc05704e19ec22cc09a06e2
  - name: garage-shell  # Garage's image has no shell, and this BusyBox needs no libraries
    ref: docker.io/library/busybox:{version}
    version: 1.37.0-musl
    packages: [busybox-static]
    sourceVersion: debian-static
untainted: ["*"]
values:
  type: object
  additionalProperties: false
  properties:
    size:
      type: string
      description: Size of each of the three volumes. Each volume holds all objects. Immutable.
      pattern: ^[1-9][0-9]*(Mi|Gi|Ti)$
      default: 20Gi
    class:
      type: string
      description: StorageClass of the volumes, if not the default one. Immutable.
      default: ""
