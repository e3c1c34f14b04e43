# The pod of each process. It is not applied itself, but is the template in the other files.
metadata:
  labels: ${values.labels}
spec:
  restartPolicy: ${values.restartPolicy}
  enableServiceLinks: false  # a Service `shop` would set SHOP_PORT, which many programs read
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 40
  imagePullSecrets: {sloth.dev/if: "${values.pullSecret}", value: [{name: "${values.pullSecret}"}]}
  securityContext:
    seccompProfile: {type: RuntimeDefault}
    sysctls:  # else a query that the failed primary has received waits for two hours
      sloth.dev/if: ${values.failsOver}
      value:
        - {name: net.ipv4.tcp_keepalive_time, value: "10"}
        - {name: net.ipv4.tcp_keepalive_intvl, value: "5"}
        - {name: net.ipv4.tcp_keepalive_probes, value: "4"}
    fsGroup:  # a cloud's new disk belongs to root
      sloth.dev/if: ${values.hasVolume}
      value: ${values.group}
    fsGroupChangePolicy: {sloth.dev/if: "${values.hasVolume}", value: OnRootMismatch}
  affinity:  # a disk is on one node at a time
    sloth.dev/if: ${values.hasNeighbours}
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: ${values.allPods}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: ${values.labels}
      matchLabelKeys: [pod-template-hash]
  volumes:
    sloth.dev/if: ${values.mounts}
    value:
      - sloth.dev/if: ${values.hasVolume}
        value: {name: data, persistentVolumeClaim: {claimName: "${values.name}-data"}}
      - sloth.dev/if: ${values.hasFiles}
        value: {name: files, secret: {secretName: "${values.name}-files", defaultMode: 0555}}
  # A server that starts as root and then changes its user loses fsGroup. So a cloud's disk gets the mode of local-path.
  # The kubelet has set the setgid bit there. Databases take a folder with lost+found for one that is in use.
  initContainers:
    sloth.dev/if: ${values.preparesVolume}
    value:
      - sloth.dev/if: ${values.opensVolume}
        value:
          name: open-volume
          image: ${values.image}
          imagePullPolicy: IfNotPresent
          command: [sh, -c, "[ -O /sloth-volume ] && [ -g /sloth-volume ] && chmod a+rwx /sloth-volume; rmdir /sloth-volume/lost+found 2>/dev/null || :"]
          volumeMounts: [{name: data, mountPath: /sloth-volume}]
          resources:
            requests: {cpu: "${values.cpu}", memory: "${values.memory}"}
            limits: {sloth.dev/if: "${values.memoryLimit}", memory: "${values.memoryLimit}"}
          securityContext:
            runAsUser: 0
            capabilities: {sloth.dev/if: "${values.dropsRaw}", drop: [NET_RAW]}
      - sloth.dev/if: ${values.fill}
        value:
          name: fill-volume
          image: ${values.image}
          imagePullPolicy: IfNotPresent
          command: ${values.fill}
          volumeMounts: [{name: data, mountPath: /sloth-volume}]
          resources:
            requests: {cpu: "${values.cpu}", memory: "${values.memory}"}
            limits: {sloth.dev/if: "${values.memoryLimit}", memory: "${values.memoryLimit}"}
          securityContext:
            sloth.dev/if: ${values.context}
            value: ${values.context}
  containers:
    - name: app
      image: ${values.image}
      imagePullPolicy: IfNotPresent  # with `latest`, a restart would bring new code without its migration
      command:
        sloth.dev/if: ${values.command}
        value: ${values.command}
      args:
        sloth.dev/if: ${values.args}
        value: ${values.args}
      env:
        sloth.dev/if: ${values.env}
        value: ${values.env}
      envFrom: [{secretRef: {name: "${values.name}-env"}}]
      ports:
        sloth.dev/if: ${values.containerPorts}
        value: ${values.containerPorts}
      readinessProbe:
        sloth.dev/if: ${values.port}
        periodSeconds: 3
        timeoutSeconds: 10  # a busy pod is better than none
        tcpSocket: {sloth.dev/if: "${values.probesPort}", port: http}
        httpGet:
          sloth.dev/if: ${values.health}
          port: http
          path: ${values.health}
          httpHeaders:  # as from the Ingress: Django and Rails refuse other hosts, and may redirect plain HTTP
            sloth.dev/if: ${values.host}
            value: [{name: Host, value: "${values.host}"}, {name: X-Forwarded-Proto, value: https}]
      lifecycle:
        sloth.dev/if: ${values.drains}
        preStop: {sleep: {seconds: 10}}  # until the ingress controller sends no more requests
      volumeMounts:
        sloth.dev/if: ${values.mounts}
        value: ${values.mounts}
      resources:
        requests: {cpu: "${values.cpu}", memory: "${values.memory}"}
        limits: {sloth.dev/if: "${values.memoryLimit}", memory: "${values.memoryLimit}"}
      securityContext:
        sloth.dev/if: ${values.context}
        value: ${values.context}
