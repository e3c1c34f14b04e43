name: app
summary: Your image as a site with HTTPS, a database, a volume, workers and scheduled jobs
stage: apps
tested: run
versions:
  - {version: v1.0.0, kubernetes: ["1.33", "1.37"]}
images:
  - name: busybox  # lets migrations and jobs wait for their Services
    ref: docker.io/library/busybox:{version}
    version: 1.37.0
    packages: [busybox-static]
    sourceVersion: debian
values:
  type: object
  additionalProperties: false
  properties:
    image:
      type: string
      description: The image, with a tag that changes with each version. Required.
      pattern: ^[a-z0-9][A-Za-z0-9._:/@-]*$
      x-rule: an image such as `registry.example.com/shop:3`
      default: ""
    port:
      type: integer
      description: Port on which it serves HTTP. It is also the variable PORT.
      minimum: 1
      maximum: 65535
      default: 0
    ports:
      type: object
      examples: [{metrics: 9090}]
      description: "Further TCP ports by name: a number, or a map with `port` and the `public` one on which Traefik offers it."
      propertyNames: {pattern: "^(?!http$)(?!.*--)[a-z]([-a-z0-9]{0,13}[a-z0-9])?$", x-rule: "up to 15 lower-case letters, digits and `-`, other than `http`"}
      additionalProperties:
        type: [integer, object]
        minimum: 1
        maximum: 65535
        additionalProperties: false
        required: [port]
        properties:
          port: &port {type: integer, minimum: 1, maximum: 65535}
          public: *port
        x-rule: "a number, or `{port: NUMBER, public: NUMBER}`"
      default: {}
    health:
      type: string
      description: Path that answers with a status below 400 when a pod can serve. Without it, a pod serves once its port is open, and a deploy checks the front page.
      pattern: ^/[!-~]*$
      x-rule: a path such as `/healthz`
      default: ""
    domain:
      type: [string, array]
      description: Name of the site, or a list of names. A wildcard such as `"*.example.com"` matches one label.
      pattern: &domain ^(?=.{1,253}$)(\*\.)?([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)+[a-z]([-a-z0-9]{0,61}[a-z0-9])?$
      items: {type: string, pattern: *domain, x-rule: &domain-rule "a lower-case name such as `shop.example.com`, without `https://` and a `path`"}
      uniqueItems: true
      x-rule: *domain-rule
      default: []
    redirect:
      type: [string, array]
      examples: [www.example.com]
      description: Name that is redirected to the first `domain`, or a list of names.
      pattern: *domain
      items: {type: string, pattern: *domain, x-rule: *domain-rule}
      uniqueItems: true
      x-rule: *domain-rule
      default: []
    path:
      type: string
      description: Path below the domain at which it is served. Its pods get the whole path.
      pattern: ^(/[-\w~][-.\w~]*)*/?$
      minLength: 1
      x-rule: a path such as `/api`
      default: /
    issuer:
      type: string
      description: ClusterIssuer of its certificate. By default, the one of the addon cert-manager that fits the domain.
      pattern: &name ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
      default: ""
    tlsSecret:
      type: string
      description: Secret in the application's namespace that holds your own certificate and key. cert-manager is then not used.
      pattern: *name
      default: ""
    ingressClass:
      type: string
      description: Class of its Ingress, for another controller than Traefik.
      pattern: *name
      default: traefik
    allowFrom:
      type: array
      examples: [[reports]]
      description: "The further namespaces or IPv4 networks that may connect to its pods."
      items:
        type: string
        pattern: ^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?|((25[0-5]|(2[0-4]|1[0-9]|[1-9])?[0-9])\.){3}(25[0-5]|(2[0-4]|1[0-9]|[1-9])?[0-9])/(3[0-2]|[12]?[0-9]))$
        x-rule: the name of a namespace, or a network such as `10.90.0.0/16`
      uniqueItems: true
      default: []
    env: &env
      type: object
      examples: [{LOG_LEVEL: info}]
      description: "Variables. `{database: KEY}` is the database's `url`, `host`, `port`, `name`, `user` or `password`; `from` names another database. `{bucket: KEY}` is the bucket's `name`, `endpoint`, `region`, `accessKey` or `secretKey`."
      propertyNames: {pattern: "^[A-Za-z_][-.A-Za-z0-9_]*$", x-rule: the name of a variable}
      additionalProperties:
        type: [string, integer, boolean, object]
        additionalProperties: false
        minProperties: 1
        dependentRequired: {from: [database]}
        dependentSchemas: {bucket: {maxProperties: 1}}
        properties:
          bucket: {enum: [name, endpoint, region, accessKey, secretKey]}
          database: {enum: [url, host, port, name, user, password]}
          from: {type: string, pattern: *name}
        x-rule: "a text, `{database: KEY}` or `{bucket: KEY}`; references to secrets belong in the entry's `secrets`"
      default: {}
    envFile:
      type: string
      description: File next to the spec with secret variables, as lines of NAME=VALUE.
      minLength: 1
      default: ""
    files:
      type: object
      examples: [{/etc/shop/config.toml: config.toml}]
      description: "Read-only files: the path in the container, and the file next to the spec."
      propertyNames: {pattern: &path "^/[^:]+$", x-rule: an absolute path}
      additionalProperties: {type: string, pattern: '^(?![/~])(?!(.*/)?\.\.(/|$)).+$', x-rule: "a file in or below the spec's folder"}
      default: {}
    database:
      type: [string, object]
      examples: [postgres]
      description: "`postgres` or a map with its values, for a database of its own; or the name of an entry that uses `postgres`."
      default: ""
    bucket:
      type: [string, object]
      examples: [garage]
      description: "S3 bucket for uploads: `garage` for one on three of the cluster's nodes, or a map with the `name`, `endpoint` and `region` of your own."
      pattern: ^garage$
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string, pattern: "^[a-z0-9][-._a-z0-9]{1,61}[a-z0-9]$", x-rule: the name of a bucket}
        endpoint: {type: string, pattern: "^https?://[-.:/\\w]+$", x-rule: "a URL such as `https://s3.example.com`, without a login"}
        region: {type: string, pattern: "^[-\\w]+$", x-rule: a region such as `eu-central-1`}
      x-rule: "`garage`, or a map with `name`"
      default: ""
    volume:
      type: [string, array, object]
      examples: [/data]
      description: Folder whose files are kept, or a list of them; or a map with that `path`, and `size`, `class` and `shared`. The image's VOLUMEs are kept too, unless this is `none`.
      pattern: "^(/[^:]+|none)$"
      items: &folder {type: string, pattern: *path, x-rule: an absolute path}
      minItems: 1
      additionalProperties: false
      required: [path]
      properties:
        path: {type: [string, array], pattern: *path, items: *folder, minItems: 1, x-rule: an absolute path or a list of them}
        size: {type: string, pattern: "^[1-9][0-9]*[MGT]i?$", x-rule: a size such as `10Gi`, default: 10Gi}
        class: {type: string, pattern: *name, default: ""}
        shared: {type: boolean, default: false}
      x-rule: an absolute path, a list of them, a map with `path`, or `none`
      default: ""
    command: &command
      type: [string, array]
      description: Command in place of the image's CMD.
      format: command
      items: {type: string}
      minItems: 1
      x-rule: a command line whose quotes are closed, or a list of words
      default: []
    entrypoint:
      type: array
      description: Words in place of the image's ENTRYPOINT, for all commands. `[]` removes it.
      items: {type: string}
      default: null
    migrate:
      <<: *command
      description: Command that must succeed before the pods are replaced.
    cpu: &cpu
      type: [string, number]
      description: CPU that is reserved for each pod.
      pattern: ^[0-9]+(m|\.[0-9]+)?$
      minimum: 0
      x-rule: cores, such as `2` or `250m`
      default: 50m
    memory: &memory
      type: string
      description: Memory that is reserved for each pod.
      pattern: ^[0-9]+(\.[0-9]+)?[MG]i?$
      x-rule: a size such as `512Mi`
      default: 128Mi
    memoryLimit:
      <<: *memory
      description: Memory above which a pod is killed.
      default: ""
    workers:
      type: object
      examples: [{mail: bin/send-mail}]
      description: "Further processes by name: a command, or a map with `command`, `replicas`, `env`, `cpu`, `memory` and `memoryLimit`."
      propertyNames: &part {pattern: "^[a-z]([-a-z0-9]*[a-z0-9])?$", x-rule: "lower-case letters, digits and `-`"}
      additionalProperties:
        <<: *command
        type: [string, array, object]
        additionalProperties: false
        required: [command]
        properties:
          command: *command
          replicas: {type: integer, minimum: 0, maximum: 1000}
          env: *env
          cpu: *cpu
          memory: *memory
          memoryLimit: *memory
      default: {}
    jobs:
      type: object
      examples: [{cleanup: {schedule: "0 3 * * *", command: bin/cleanup}}]
      description: "Scheduled commands by name: maps with `schedule`, `command` and, if it is not UTC, `timeZone`."
      propertyNames: *part
      additionalProperties:
        type: object
        additionalProperties: false
        required: [schedule, command]
        properties:
          schedule:
            type: string
            pattern: ^(@(hourly|daily|midnight|weekly|monthly|yearly|annually)|([-*/,?\w]+ +){4}[-*/,?0-6A-Za-z]+)$
            x-rule: five fields as in a crontab, such as `"0 3 * * *"`; Sunday is 0
          command: *command
          timeZone: {type: string, pattern: "^[A-Z][-+/\\w]*$", x-rule: a zone such as `Europe/Berlin`}
      default: {}
    replicas:
      type: integer
      description: Number of pods that serve. A site with a `domain` and no volume gets two by default, if the cluster has several nodes.
      minimum: 0
      maximum: 1000
      default: 1
    user:
      type: integer
      description: User ID in place of the image's. With it, the pods meet the Pod Security Standard `restricted`.
      minimum: 1
      maximum: 2147483647
      default: 0
    pullSecret:
      type: string
      description: Secret in its namespace with the login for the image, where nodes have none.
      pattern: *name
      default: ""
