name: postgres
summary: PostgreSQL on one or three servers, with a kept password and consistent backups
stage: apps
tested: run
versions:  # of the template; `values.version` is PostgreSQL's
  - {version: v1.0.0, kubernetes: ["1.33", "1.37"]}
values:
  type: object
  additionalProperties: false
  properties:
    version:
      type: [integer, string]
      description: A major version such as 17, or a release in quotes such as "18.1". The major cannot change later.
      minimum: 14
      maximum: 99
      # Earlier releases have no image with Debian 13.
      pattern: ^(?!(14\.(9|1?[0-8])|15\.([0-9]|1[0-3])|16\.[0-9]|17\.[0-5])$)(1[4-9]|[2-9][0-9])(\.[0-9]{1,2})?$
      x-rule: a major from 14 on, or a release in quotes from "14.19", "15.14", "16.10" or "17.6" on
      default: 18  # never raise it: databases without a `version` have data of this major
    replicas:
      type: integer
      description: Number of servers. With 3, CloudNativePG keeps a synchronous copy on three nodes, and fails over by itself.
      enum: [1, 3]
      default: 1
    size:
      type: string
      description: Size of the volume. Log that waits for the backup location may take a quarter of it.
      pattern: ^[1-9][0-9]*(Mi|Gi|Ti)$
      x-rule: a size such as `10Gi`
      default: 10Gi
    class:
      type: string
      description: StorageClass of the volume, if not the default one.
      default: ""
    image:
      type: string
      description: An image that is built on the official Debian one, such as pgvector/pgvector:pg18-trixie.
      default: ""
    extensions:
      type: array
      examples: [[vector]]
      description: Extensions that sloth creates, because only a superuser may. The image must contain them.
      items:
        type: string
        pattern: ^[a-z0-9_][-a-z0-9_]{0,62}$
        x-rule: the name of an extension, such as `vector` or `postgis`
      uniqueItems: true
      default: []
    allowFrom:
      type: array
      examples: [[reports]]
      description: "The further namespaces or IPv4 networks that may connect."
      items:
        type: string
        pattern: ^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?|((25[0-5]|(2[0-4]|1[0-9]|[1-9])?[0-9])\.){3}(25[0-5]|(2[0-4]|1[0-9]|[1-9])?[0-9])/(3[0-2]|[12]?[0-9]))$
        x-rule: the name of a namespace, or a network such as `10.90.0.0/16`
      uniqueItems: true
      default: []
