# Turns a list of PersistentVolumes, claims and nodes into the volumes that a backup copies.
# A group has the volumes of one namespace with the same hook. One hold covers all, so that a database's data and log fit each other.
# Databases come first, then other groups with a hook: a file without a row is harmless, and a row without its file is not.
def matches($patterns): . as $id | any($patterns[]; . as $pattern | $id | test($pattern));
def terms: [.spec.nodeAffinity.required.nodeSelectorTerms[]? | [.matchExpressions[]?, .matchFields[]?]];
def holds($labels):
  $labels[.key] as $value
  | if .operator == "In" then any(.values[]; . == $value)
    elif .operator == "NotIn" then all(.values[]; . != $value)
    elif .operator == "DoesNotExist" then $value == null
    else $value != null end;
def fits($node): terms | length == 0 or any(.[]; all(.[]; holds($node.labels)));
def named_nodes:
  [terms[][] | select(.operator == "In" and (.key | IN("kubernetes.io/hostname", "metadata.name"))) | .values[]]
  | unique | map({name: .});

$settings[0] as $wanted
| [ .items[] | select(.kind == "Node")
    | { name: .metadata.name,
        address: ([.status.addresses[]? | select(.type == "InternalIP") | .address | select(test("^[0-9.]+$"))][0] // ""),
        labels: ({"kubernetes.io/hostname": .metadata.name} + .metadata.labels + {"metadata.name": .metadata.name}) }
  ] as $nodes
| [ .items[] | select(.kind == "PersistentVolumeClaim") | .metadata
    | select(any(.ownerReferences[]?; .kind == "Pod" and .controller) or .labels["sloth.dev/scratch"] != null
        # A database with `replicas` is backed up once, under the claim of its StatefulSet.
        or (.labels["sloth.dev/copy-of"] != null and .labels["cnpg.io/cluster"] != null))
    | "\(.namespace)/\(.name)"
  ] as $ephemeral
| ([ .items[] | select(.kind == "PersistentVolumeClaim") | .metadata
     | {key: "\(.namespace)/\(.name)", value: .labels["sloth.dev/backup"]} ] | from_entries) as $labelled
| [ .items[] | select(.kind == "PersistentVolumeClaim") | .metadata | select(.labels["sloth.dev/copy-of"] != null)
    | "\(.namespace)/\(.name)"
  ] as $replicated
| [ .items[] | select(.kind == "PersistentVolume")
    | . as $volume
    | (.spec.claimRef != null and (.status.phase | IN("Released", "Failed") | not)) as $bound
    | select($bound or (.spec.persistentVolumeReclaimPolicy != "Delete" and .metadata.deletionTimestamp == null))
    | [$nodes[] | . as $node | select($volume | fits($node))] as $fitting
    # A kubelet can give itself the host name label of another node, but not its name.
    | [$fitting[] | select(.name | IN($volume | named_nodes[].name))] as $named
    | (if $named != [] then $named elif $fitting != [] then $fitting else named_nodes end) as $holders
    | ((.spec.local // .spec.hostPath).path // "") as $path
    | { volume: .metadata.name,
        claim: (if $bound then "\(.spec.claimRef.namespace)/\(.spec.claimRef.name)" else "" end),
        node: (if $path == "" then "" else $holders[0].name end),
        $path,
        capacity: (.spec.capacity.storage // "-"),
        mounted: ($path == "") }
    | .id = (if $bound then .claim else .volume end)
    | select(.claim | IN($ephemeral[]) | not)
    | select((.mounted | not) or ($bound and $volume.status.phase != "Available"))
    | ($volume.metadata.annotations["pv.kubernetes.io/provisioned-by"] != null) as $provisioned
    | ($labelled[.id] or (.id | IN($wanted.required[]))) as $named_claim
    | select((.mounted and $wanted.mounted == false and ($named_claim | not)) | not)
    | .obstacle = (
        if $volume.spec.volumeMode == "Block" then "it is a block device"
        # A hand-made volume can be a whole file server, or any folder of a host, `/` too.
        elif .mounted then
          if $provisioned or $wanted.mounted or $named_claim then null
          else "its volume was created manually, and spec.backup.volumes.include does not name it" end
        elif ($provisioned | not) or ($holders | length != 1) or ($path | test("^/.") | not)
          then "it is no provisioner's folder on one node"
        else null end)
    | .claim as $claim
    | .hook = (
        if $labelled[.id] == "postgres" and ($claim | IN($replicated[]))
        then $wanted.postgres_hook + {database: ($claim | split("/")[1]), replicated: true}
        elif $labelled[.id] == "postgres"
        then [$wanted.hooks[] | select(any(.databases[]; . == $claim))][0] // $wanted.postgres_hook + {database: ($claim | split("/")[1])}
        else [$wanted.hooks[] | .claims as $patterns | select($bound and ($claim | matches($patterns)))][0] end)
  ] as $volumes
| [$volumes[] | select(.id | matches($wanted.include) and (matches($wanted.exclude) | not))] as $selected
| [$selected[] | select(.obstacle == null)]
| { absent: ($wanted.required - [$selected[].id]),
    groups: (
      sort_by($labelled[.id] != "postgres")
      | group_by([.hook, (.claim | split("/")[0])])
      | sort_by([$labelled[.[0].id] != "postgres", .[0].hook == null])
      | map({hook: .[0].hook, volumes: map(del(.hook, .obstacle))})),
    # These make the backup partial. A volume without a claim does not, because no pattern of the spec could exclude it.
    skipped: ([$selected[] | select(.obstacle != null and .claim != "") | {key: .id, value: .obstacle}] | from_entries),
    copyable: [$volumes[] | select(.obstacle == null).id],
    nodes: [$nodes[] | {name, address}] }
