# Everyday tasks with an application, and how to do them. The first task wins whose patterns all occur as whole words.
# `topic` chooses the facts that follow the text. match_everyday_task.py defines the shorthands in capitals.
- words: ["alerts?|alerting|alarms?|notif\\w+|slack|discord|pagerduty|(?:tell|warn|page|email|ping) (?:me|us) (?:if|when)|monitoring"]
  text: >-
    To get a message when something breaks, add `notify: {{url: {{env: NOTIFY_URL}}}}` to the spec, with the URL of a Slack or Discord webhook or
    of an ntfy topic. Test the URL with `sloth maintain --test`, and run `sloth up`. The cluster then checks the site, jobs, deploys and backups.
- words: ["passwords?|credentials?", "databases?|dbs?|postgres\\w*", "change|rotate|reset|renew|replace"]
  text: >-
    To change the database's password, delete the Secret {database} in the namespace {namespace}, and run `sloth up`. Then restart the
    database, and run `sloth app restart {name}`. The site cannot open connections between the two restarts.
- words: ["secrets?|api[ _-]?keys?|keys?|tokens?|passwords?", "HOW|changed?|rotated?|updated?|set|add|new|old|leaked|replace|where"]
  text: >-
    Secret variables come from the entry's `secrets` or `envFile`. Change the value there, and run `sloth up`, which restarts the pods with the
    new value. A restart alone keeps the old value.
- words: ["env|environment|variables?|vars?|[a-z]+_[a-z_]+", "HOW|set (?!for|on|in|up)\\S+|add|change|update|remove|unset|edit"]
  text: >-
    Set a variable under `env` in the entry's values, or a secret one under `secrets` or in the `envFile`, and run `sloth up`, which restarts the pods.
    You can also use the tab Variables of the web UI, or ask `set NAME=VALUE on {name}`.
- words: ["staging|preview|test (?:copy|environment)|second (?:copy|environment)"]
  text: >-
    Write the differences from production into `sloth.d/staging.yaml`, and run `sloth up --env staging`. To copy the data, run
    `sloth kube exec --namespace {namespace} statefulset/{database} -- pg_dump > {name}.dump`, and then
    `sloth app psql {name} --env staging < {name}.dump`.
- words: ["dumps?|pg_dump|export|import|download|copy", "databases?|dbs?|postgres\\w*|data|dumps?|sql"]
  text: >-
    To write a dump, run `sloth kube exec --namespace {namespace} statefulset/{database} -- pg_dump > {name}.dump`.
    `sloth app psql {name} < {name}.dump` replaces the database with a dump, and keeps the former database under another name.
- words: ["restor\\w+|recover|undelete|accidental(?:ly)?|by (?:mistake|accident)|(?:get|bring) .*back|point in time|wiped"]
  topic: backups
  text: >-
    `sloth backup list --ranges` shows the times to which the database can be restored. `sloth volumes restore {namespace}/{database} --at TIME`
    returns to one of them, and undoes all later writes. To keep those writes, add `--into db-old`, and copy the missing rows from that second
    database. The tab Data of the web UI restores too.
- words: ["back-?ups?|back up|snapshots?", "how (?:long|often|many|far)|every|hourly|daily|schedule|keep|kept|retention|where|stored?|s3|off-?site"]
  topic: backups
  text: >-
    The spec's `backup` decides: `schedule` (daily by default), `keep` (by default the last four, seven days and four weeks) and `to`, such as an
    S3 bucket. Without `to`, the backups stay on the cluster's own servers. `sloth backup list` shows what exists.
- words: ["back-?ups?|back up|snapshots?", "HOW|take|make|create|run|start|trigger|now|manual(?:ly)?|before"]
  topic: backups
  text: "`sloth backup create` backs up the cluster with the database and the volumes."
- words: ["back-?ups?|snapshots?", "work(?:s|ing)?|verif\\w+|test(?:ed)?|valid|trust|usable|fail(?:s|ed|ing)?"]
  topic: backups
  text: "`sloth backup list` shows the state of each backup, and `sloth backup drill` restores the newest one into a throw-away cluster."
- words: ["roll(?:ing)?[ -]?back|revert|undo|go back", "HOW|if|migrations?|databases?|data|^(?:roll|revert|undo|go)\\w*|safe"]
  topic: versions
  text: >-
    `sloth app rollback {name}` returns the site, workers and jobs to the previous deploy. A rollback changes only the code and its settings:
    migrations and data stay as they are.
- words: ["migrations?|migrate"]
  topic: versions
  text: >-
    Each deploy runs the entry's `migrate` command before it replaces the pods, and fails if the command fails. A complete deploy has therefore
    run its migration. `sloth app logs {name} --failed` shows the log of a failed deploy, and `sloth app run {name} -- COMMAND` runs one by hand.
- words: ["uploads?|images?|files?|photos?|attachments?", "disappear\\w*|vanish\\w*|gone|lost|lose|persist\\w*|survive|keep"]
  text: >-
    A pod's files are discarded when the pod is replaced. To keep a directory, list it in the entry's `volume`, or store the files in a `bucket`.
    Then run `sloth up`.
- words: ["(?:re)?deploy\\w*|releas\\w+", "cancel|abort|interrupt|stuck|hangs?|hanging"]
  topic: versions
  text: >-
    Ctrl-C in the running `sloth app deploy` brings the last good version back, and so does a step that takes longer than ten minutes. If the
    command was killed, run `sloth app rollback {name}`.
- words: ["(?:re)?deploy\\w*|releas\\w+", "(?:will|would|does|zero|without|cause|safe) .*(?:down ?time|offline|down|outage|interrupt\\w*)|safe"]
  topic: processes
  text: >-
    The old pods serve until the new pods are ready, and a version that does not start is rolled back. The site is down during a deploy only if it has
    a `volume` that is not `shared`. `sloth app deploy {name} IMAGE --dry-run` says so beforehand.
- words: ["(?:re)?deploy\\w*|releas\\w+|builds?", "fail(?:s|ed|ing|ure)?|errors?|logs?|broken?"]
  topic: versions
  text: >-
    A deploy that failed in the last day appears below as a fault. `sloth app logs {name} --failed` shows the log of the last
    failed deploy.
- words: ["github|gitlab|git|branch|auto-? ?deploys?|ci|pipeline|builds?|building|main|master"]
  topic: versions
  text: >-
    sloth deploys images, and neither builds them nor watches a branch. Your pipeline builds the image and runs `sloth app deploy {name} IMAGE`,
    with a credential from `sloth app grant {name} --user ci`.
- words: ["(?:re)?deploy|release|ship", "HOW|^(?:re)?deploy (?!history|logs?|status)\\S+|^redeploy"]
  topic: versions
  text: "`sloth app deploy {name} IMAGE` runs the migration and replaces the pods. If the new version does not start, the old version comes back."
- words: ["JOB", "^run|^start|right away|manually|by hand|trigger|re-?run|(?:HOW) (?:\\S+ )?(?:run|start)"]
  topic: processes
  text: "To start a run now: `sloth kube create job try --from cronjob/{job} --namespace {namespace}`."
- words: ["JOB", "HOW|change|add|create|edit|every|time ?zone|twice|disable|remove"]
  topic: processes
  text: >-
    The entry's `jobs` has each job's `command`, `schedule` and `timeZone`, which is UTC by default. Edit it, and run `sloth up`. A job does not start
    while its previous run continues, and a failed run is not repeated.
- words: ["queues?|queued|backlog|(?:jobs|tasks) (?:are )?(?:waiting|pending)"]
  topic: processes
  text: >-
    sloth sees the worker's pods and logs, but not its queue. Read the log with `sloth app logs {name}`, or query the queue with
    `sloth app run {name} -- COMMAND`.
- words: ["databases?|dbs?|postgres\\w*|tables?", "big|large|size|space|grow\\w*|gb|full"]
  topic: processes
  text: "To see the size: `sloth app psql {name} -- -c '\\l+'`, or `-c '\\dt+'` for each table. `sloth forecast` says when a disk will be full."
- words: ["slow quer\\w+|queries|locks?|deadlocks?|connections(?! string)|pool"]
  topic: processes
  text: >-
    To see the connections and their queries: `sloth app psql {name} -- -c 'select pid, state, now() - query_start, query from pg_stat_activity'`.
    The database's log is in `sloth app logs {name} --process db`.
- words: ["databases?|dbs?|postgres\\w*", "internet|public(?:ly)?|exposed?|outside|open to|secure"]
  topic: processes
  text: >-
    sloth gives the database no public address. Unless the spec turns the isolation off, only its own namespace and the listed callers can connect.
    `sloth scan` checks what is exposed now.
- words: ["databases?|dbs?|postgres\\w*", "upgrade|update|version"]
  topic: processes
  text: >-
    `sloth outdated` lists a newer minor release of PostgreSQL, which you install by setting `version` in the entry's `database`. A new major version
    needs a dump and a second database.
- words: ["databases?|dbs?|postgres\\w*|p?sql|database_url", "HOW|connection (?:string|url|details)|url|database_url|passwords?|credentials|console|shell|query|log ?in|laptop"]
  topic: processes
  text: >-
    `sloth app psql {name}` opens the database from your computer. The pods get its address in DATABASE_URL, from the Secret {database} in the
    namespace {namespace}.
- words: ["shell|ssh|bash|console|terminal|exec|one[ -]off|scripts?|run (?:a |some )?commands?"]
  text: "`sloth app exec {name} -- sh` opens a shell in a running pod. `sloth app run {name} -- COMMAND` runs a command in a new pod."
- words: ["certs?|certificates?|ssl|tls|https", "HOW|renew\\w*|auto\\w*"]
  topic: certificate
  text: cert-manager renews the certificate by itself. You renew it only if the entry has a `tlsSecret`. sloth warns 14 days before it expires.
- words: ["dns|ip|ip address|a record|cname|nameservers?"]
  topic: address
  text: >-
    `sloth status` warns if a domain's DNS record does not point to the cluster. `sloth kube get ingresses --namespace {namespace}` shows the address
    for the record.
- words: ["domains?|subdomains?|hostnames?|www\\S*|redirect", "HOW|add|change|new|another|second|redirect|point|set ?up|move"]
  topic: address
  text: >-
    Add the name to the entry's `domain`, or to `redirect` if it should lead to the first domain. Create its DNS record, and run `sloth up`, which
    also gets the certificate.
- words: ["maintenance (?:mode|page)|take .*(?:offline|down)|shut ?down|^stop|turn off|pause"]
  topic: processes
  text: >-
    To stop the site, ask `scale {name} to 0`; visitors then get the status 503, and sloth has no maintenance page. To stop a worker, ask
    `scale {worker} to 0`. Both give you a plan to approve.
- words: ["restart|bounce|reboot", "HOW|^(?:restart|bounce|reboot)"]
  topic: processes
  text: "`sloth app restart {name}` replaces the pods of the site and its workers. For a plan that restarts only a worker, ask `restart {worker}`."
- words: ["(?:auto)?scale|scaling|(?:more|another|extra|add) (?:\\S+ )?(?:replicas?|instances?|workers?|pods?|dynos?)"]
  topic: processes
  text: Ask `scale {name} to 3` or `scale {worker} to 2` for a plan, or set `replicas` in the entry and run `sloth up`.
- words: ["memory|ram|cpu", "HOW|give|increase|raise|more|limits?"]
  topic: top
  text: The entry's `cpu` and `memory` are reserved for each pod, and `memoryLimit` ends a pod that uses more. A worker has its own values. Edit them, and run `sloth up`.
- words: ["oom\\w*|137|leak\\w*|out of memory|climbing"]
  topic: top
  text: >-
    A container that uses more than its `memoryLimit` is killed with the exit code 137. The application's page in the web UI shows the memory of the last
    week, and `sloth forecast` reports steady growth.
- words: ["capacity|cope|handle|headroom|enough|(?:bigger|larger|more) servers?|black friday|sale|campaign|launch|(?:times|x|double) .*traffic"]
  topic: fit
  text: >-
    Only a load test shows how many requests a pod serves. The room for further pods is below; ask `scale {name} to 4` to use it. `sloth suggest`
    compares the reserved CPU and memory with the usage.
- words: ["disks?|storage|space"]
  topic: forecast
  text: "`sloth health` warns of a disk that is nearly full, and `sloth volumes list` shows where the data lies. The forecast follows."
- words: ["down ?time|uptime|outages?|availability|(?:was|were|went|go|been) .*down"]
  topic: versions
  text: >-
    sloth keeps no uptime figure. The application's page in the web UI shows the requests, 5xx responses, restarts and deploys of the last week, and
    `sloth ask what changed` lists the changes.
- words: ["visitors?|traffic|requests|hits|page ?views|(?:how many|active) (?:users|people|customers)|bots?|response times?|latency|error rate"]
  topic: top
  text: >-
    The application's page in the web UI has graphs of the requests, 5xx responses and response time, for an hour, a day or a week. sloth counts
    requests, not visitors; `sloth app logs {name}` may show who sends them.
- words: ["slow\\w*|sluggish|laggy|takes? (?:forever|ages)|performance"]
  topic: why
  text: The application's page in the web UI shows the response time, CPU and memory beside the deploys. The diagnosis follows.
- words: ["developers?|colleagues?|team ?mates?|contractors?|freelancers?|new (?:hire|dev)|(?:give|grant|revoke|remove) .*access", "access|add|invite|permissions?|revoke|left"]
  text: >-
    `sloth app grant {name} --user NAME` prints a credential for deploys, logs and the database, which can read all secrets of the namespace.
    `sloth app revoke {name} --user NAME` ends it.
- words: ["redis|valkey|memcached|cache server"]
  text: >-
    Add an entry in the same namespace, such as `{{name: redis, use: app, namespace: {namespace}, values: {{image: "redis:8.2", port: 6379, volume: /data}}}}`,
    and run `sloth up`. The application then reaches it at `redis:6379`.
- words: ["servers?|machines?|hosts?|vps", "reboots?|restarts?|dies|fails|crashes|goes down|burns|lost"]
  topic: backups
  text: >-
    After a reboot, the pods start again by themselves. `sloth status` names the servers on which the application depends, and what their loss
    would cost.
- words: ["ports?", "listen\\w*|what|which"]
  text: The site must listen on 0.0.0.0, on the entry's `port`, which the pods get in the variable PORT.
- words: ["remove|delete|uninstall|destroy", "apps?|applications?"]
  text: "`sloth addons remove NAME` removes an application after a confirmation. Its volumes and database files are kept."
- words: ["env|environment|variables?|vars?|[a-z]+_[a-z_]+", "set|which|what|list|show|value"]
  topic: describe
  text: The tab Variables of the web UI lists the variables, with the names of the secret ones. They are also under `env` and `envFrom` below.
- words: ["what (?:has )?happened", "overnight|night|weekend|today|yesterday|morning|while"]
  topic: changed
- words: ["memory|ram|cpu"]
  topic: top
