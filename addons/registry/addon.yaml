name: registry
summary: A private image registry that every node reaches as localhost:5000
stage: apps
namespace: registry
tested: run
provides: [registry]
versions:  # it does not use the Kubernetes API, so the range is that of sloth's manifests
  - {version: v3.1.3, kubernetes: ["1.33", "1.37"]}
  - {version: v3.1.2, kubernetes: ["1.33", "1.37"]}
images:
  - {name: registry, ref: "ghcr.io/distribution/distribution:{number}"}
  - {name: registry-proxy, ref: "docker.io/library/haproxy:{version}", version: 3.0.26-alpine, earlier: [3.0.8-alpine]}
untainted: [registry]
values:
  type: object
  additionalProperties: false
  properties:
    port:
      type: integer
      description: Port on the loopback address of every node. It is part of the images' names.
      minimum: 1024
      maximum: 29999
      default: 5000
    volume:
      type: string
      description: Size of the volume, from the default StorageClass. It can grow only if that class allows it.
      pattern: ^[1-9][0-9]*(Mi|Gi|Ti)$
      default: 20Gi
    users:
      description: Users and their password hashes, as `htpasswd -B` writes them. With it, pushing and pulling need a login.
      secret: true
    readOnly:
      type: boolean
      description: Whether it refuses pushes, as it must during garbage collection.
      default: false
