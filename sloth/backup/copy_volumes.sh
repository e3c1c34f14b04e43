#!/bin/sh
# Brings the volumes of a backup from their nodes to its place. Written by sloth: docs/guide/backup.md.
#   copy NAME WORK-FOLDER       prints the manifest's fields for them, as one line of JSON
#   progress NAME WORK-FOLDER   prints `DONE TOTAL TITLE` for the volume that is being copied
#   plan                        prints the result of select.jq
#   list                        prints `VOLUME CLAIM` for each claim that would be copied
#   request NODE ADDRESS SOURCE KIND WORDS   prints that node's answer, for wal/ship_log.sh
# With $ONLY_CLAIMS, only these claims of the selection are copied.
# The selection and the sender are the files beside this one. The file `chosen` there stands for the result of select.jq.
# A node that reaches the bucket uploads its copies itself. Other copies pass through this node encrypted, and never lie on its disk as a whole.
# With $BASES, a copy may be a difference. That file has the lines `LIST CONTEXT ID JSON` of stored bases, which count in the same
# $CONTEXT. New ones go to WORK-FOLDER/bases. The file `usable`, if there is one, has `FILE SIZE` of all that sloth would rely on.
# shellcheck disable=SC2016  # jq has variables of its own
set -u
umask 077
export LC_ALL=C PATH=/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin
own=/etc/sloth/backup
here=${0%/*}
max_silence=3600 # seconds; longer than the sender waits for a place that is away
get() { printf '%s\n' "$1" | jq -rc "$2"; }
address_of() { printf '%s\n' "$addresses" | awk -v node="$1" '$1 == node {print $2}'; }

select_volumes() {
  [ ! -e "$here/chosen" ] || { cat "$here/chosen"; return; }
  objects=$(@KUBECTL@ --request-timeout=60s get persistentvolumes,persistentvolumeclaims,nodes -A -o json) || return
  printf '%s\n' "$objects" | jq -ec --slurpfile settings "$here/volumes.json" -f "$here/select.jq" |
    jq -ec --arg only "${ONLY_CLAIMS-}" 'if $only == "" then . else
      .absent = [] | .skipped = {} | .groups |= map(select(.hook.database and (.volumes[0].claim | IN($only | split(" ")[])))) end'
}

# Adds a line to the results: kind, ID of the volume, text.
note() {
  [ "$1" = method ] || printf 'backup: %s: %s\n' "$2" "$3" >&2
  jq -nc --arg kind "$1" --arg key "$2" --arg value "$3" '{$kind, $key, $value}' >>"$work/results" || exit 1
}

note_group() { for member in $(get "$group" '.volumes[].id'); do note "$1" "$member" "$2"; done; }

# KIND [BACKUP]: prints a request to $node about $source. serve_volume.sh has the kinds.
print_request() {
  line="sloth-$1 $node $(date +%s) $source${2:+ $2}"
  echo "$line"
  [ "$address" = self ] || { echo "$line" | openssl dgst -sha256 -sign "$own/sign.pem" | base64 -w0 && echo; }
}

# The arguments are options of socat.
connect() { socat -b 262144 "$@" - "TCP4:$address:@PORT@,bind=@ADDRESS@,connect-timeout=20,keepalive,keepidle=60"; }

# SECONDS KIND [BACKUP]: prints the answer to that request.
ask() {
  print_request "$2" "${3-}" | if [ "$address" = self ]; then sh "$here/serve" --local; else connect -t "$1"; fi
}

read_trailer() { tail -c 512 | tr -c ' -~' ' '; }

# Copies stdin to stdout and to descriptor 3, but its last 512 bytes to descriptor 4. It gives up after 600 GiB. 1031 is F_SETPIPE_SZ.
split_answer() {
  perl -e '
    open my $crc, ">&=3" and open my $end, ">&=4" or exit 1;
    fcntl $_, 1031, 1 << 20 for *STDIN, *STDOUT, $crc;
    my ($bytes, $total) = ("", 0);
    while (sysread(STDIN, $bytes, 1 << 19, length $bytes) // exit 1) {
      (my $count = length($bytes) - 512) > 0 or next;
      ($total += $count) <= 600 << 30 or exit 1;
      syswrite($_, $bytes, $count) == $count or exit 1 for *STDOUT, $crc;
      $bytes = substr $bytes, $count;
    }
    print $end $bytes =~ tr/ -~/ /cr'
}

# REASON: sends the remaining copies of $node through this node.
choose_relay() {
  echo "$node" >>"$work/relayed-nodes"
  printf '%s\n' "warning: $node cannot upload to the bucket, so its copies pass through this node: $1" >&2
}

# Sets $url to the URL of $file, in base64. Fails unless $node can upload to that URL.
find_direct_route() {
  [ "$address" != self ] && ! grep -qsxF "$node" "$work/relayed-nodes" || return
  url=$(sh "$here/send" --locate "$file" </dev/null | base64 -w0) && [ -n "$url" ] || return
  read -r _ is_refused _ obstacle <<END
$(ask 60 "route,$url" | head -c 512 | read_trailer)
END
  [ "$is_refused" != 1 ] || choose_relay "$obstacle"
  [ "$is_refused" = 0 ]
}

# Like `transfer`, but the node uploads the parts to URLs that the sender signs.
transfer_directly() {
  # shellcheck disable=SC2094  # a named pipe
  connect -T "$max_silence" <"$work/to-node" |
    { print_request "$1,$url" "${2-}" && exec sh "$here/send" --collect "$file" "$work"; } >"$work/to-node"
  stored=$?
  [ ! -e "$work/relayed" ] || { rm "$work/relayed"; choose_relay 'its uploads of parts failed'; }
  [ "$stored" = 0 ] && echo "- $(cat "$work/size")" >"$work/crc"
}

# KIND [BACKUP]: stores the node's answer as $file, and leaves its last 512 bytes, its CRC and its size in $work.
transfer() (
  trap 'exit 1' HUP INT TERM # waits for the sender, which needs $work to abort its upload
  if find_direct_route; then
    transfer_directly "$@"
    exit
  fi
  cksum <"$work/to-crc" >"$work/crc" &
  ask "$max_silence" "$@" | split_answer 3>"$work/to-crc" 4>"$work/end" | sh "$here/send" --stream "$file" "$work" >&2
  stored=$?
  wait
  exit "$stored"
)

# FILE SIZE: tells whether nothing speaks against a base. Most keys of nodes cannot ask the bucket.
is_usable() {
  [ ! -e "$here/usable" ] || grep -qxF "$1 $2" "$here/usable" || return
  ! sh "$here/send" --lacks "$1" "$work" </dev/null >/dev/null 2>&1
}

# Sets $order to the `LIST.NEW.BASE` of a request for $volume, and $base to that base's entry for the manifest.
choose_base() {
  order=-.-.- base=null
  [ -n "${BASES-}" ] && [ -z "$database" ] || return 0
  list=$(get "$volume" '[.volume, .claim]' | sha256sum | cut -c1-32)
  read -r _ _ base_id base <<END
$(grep -s "^$list $CONTEXT " "$BASES")
END
  [ -n "$base" ] && is_usable "$(get "$base" .file)" "$(get "$base" .size)" || base_id=- base=null
  order=$list.$(openssl rand -hex 8).$base_id
}

# LOG,SEGMENT,TIME: prints the manifest's fields for the log that continues a base backup, if it is the one that this node would ship.
describe_log() {
  jq -nc --arg said "$1" --arg wanted "${log_order%% *}" '($said | capture("^(?<log>[-0-9a-z]+-[0-9]{8}T[0-9]{6}Z[.](?<ending>[-0-9a-z]+)),(?<log_after>[0-9A-F]{24}),(?<time>[0-9]{10})$")
    | select(.ending == ($wanted | split(".")[1])) | {log, log_after, log_since: (.time | tonumber)}) // {}'
}

# KIND [BACKUP]: stores a copy of $volume, and notes the result.
store_copy() {
  number=$((number + 1))
  # The ending is that of the first format: the policies of existing buckets allow no other.
  file=$name.volume-$number.tar.gz.cms
  echo "$node $address $source copy $id" >"$work/current"
  transfer "$@" || { note missing "$id" 'it could not be brought to the place of the backups'; return; }
  read -r mark status digest said <"$work/end"
  [ "$mark" = sloth-end ] || { note missing "$id" "$node did not answer on port @PORT@, or its answer was cut off or timed out"; return; }
  case $status in 0 | 3 | 4 | 5) ;; *) note missing "$id" "$node: $said"; return ;; esac
  [ "$status" != 3 ] || [ -z "$database" ] || { note missing "$id" 'the files of the database changed while they were read'; return; }
  # The program of an earlier release sends neither a role nor a CRC.
  read -r _ _ _ unpacked role sent_crc reason <"$work/end"
  if ! read -r crc size <"$work/crc" || [ "${sent_crc:-$crc}" != "$crc" ] || ! printf '%s\n' "$digest" | grep -qxE '[0-9a-f]{64}'; then
    note missing "$id" "it changed on its way from $node"
    return
  fi
  [ "$role" != difference ] || [ "$base" != null ] || { note missing "$id" "$node sent a difference without a base"; return; }
  log_fields=$(describe_log "$role")
  [ "$order" != -.-.- ] || role=full
  entry=$(printf '%s\n' "$volume" | jq -c --arg file "$file" --arg sha256 "$digest" --argjson size "$size" --arg role "$role" \
    --arg node "$node" --argjson taken "$taken" --argjson status "$status" --arg unpacked "$unpacked" --argjson base "$base" \
    --argjson log "$log_fields" '
    (if $unpacked | test("^[0-9]{1,15}$") then $unpacked | tonumber else 0 end) as $unpacked
    | {volume, claim, $node, path, mounted, $file, $size, $unpacked, $sha256, $taken, in_use: ($status == 3), empty: ($status == 4)}
    + (if $status == 5 then {paused: true} else {} end) + ({base: {is_base: true}, difference: {$base}}[$role] // {}) + $log') || exit 1
  get "$entry" '{kind: "copy", value: .}' >>"$work/results" || exit 1
  # A hook's dump is consistent, whatever else changes.
  [ "$status" != 3 ] || [ "$method" = command ] ||
    note problem "$id" "files changed while they were read: ${reason:-${obstacle:-its pods were not paused}}"
  [ "$role" != base ] ||
    printf '%s\n' "${order%%.*} $CONTEXT $(echo "$order" | cut -d. -f2) $(get "$entry" '{file, size, sha256, unpacked}')" >>"$new_bases"
}

# Lets the node pack $volume onto its own disk. Fails if it has no room.
stage_copy() {
  echo "$node" >>"$work/visited"
  echo "$node $address $source pack $id" >"$work/current"
  case $(ask $((max_hold + max_silence)) stage "$name.$order" | head -c 512 | read_trailer) in
  'sloth-end 0 '*) printf '%s\n' "$id $node $address $source $taken $order $base $volume" >>"$work/staged" ;;
  *) echo "warning: $node could not pack $id onto its disk, so its workload waits for the upload" >&2; return 1 ;;
  esac
}

# Sets $node and $source to a pod's mount of the claim $id.
open_mount() {
  mount_token=${token:-${mount_token:-$(openssl rand -hex 8)}} # the release of a hold deletes the pods with its token
  homes=$(awk -v id="$id" '$1 == id {print $2}' "$work/homes" | xargs)
  if ! found=$(MOUNT_NODES=$homes sh "$here/mount" open "$mount_token" "$id" 2>"$work/said" </dev/null); then
    note missing "$id" "$(tail -n 1 "$work/said")"
    return 1
  fi
  node=${found% *}
  source=$(printf '%s %s' "${found#* }" "$(get "$volume" .volume)" | base64 -w0)
}

close_mount() {
  [ -n "$mount_token" ] || return 0
  closing=$mount_token mount_token=''
  sh "$here/mount" close "$closing" >&2 </dev/null
}

copy_volume() {
  address=$(address_of "$node")
  [ -n "$address" ] || { note missing "$id" "its node $node does not answer"; return; }
  taken=$(date +%s)
  choose_base
  [ ! -e "$here/chosen" ] || { store_copy whole "$name.$order"; return; }
  # A database does not wait for the upload, so it needs no packed copy on its node.
  if [ -n "$database" ] && [ "$method" = command ]; then
    store_copy wal "base $token"
  elif [ "$(get "$group" .hook.replicated)" = true ]; then
    note missing "$id" 'its pod is not running, and its volume does not have the data of the replicas'
  elif [ -z "$token" ] || [ -n "$database" ] || ! stage_copy; then
    store_copy volume "$name.$order"
  fi
}

list_members() {
  get "$group" '.volumes[] | "\(.id) \(if .mounted then "- -" else "\(.node) \(.path | @base64)" end) \(.)"' >"$work/members" || exit 1
}

copy_group() {
  list_members
  while read -r id node source volume <&6; do
    if [ "$node" != - ] || open_mount; then copy_volume; fi
    close_mount || note problem "$id" 'the pod that had it mounted for the copy could not be deleted'
  done 6<"$work/members"
}

# Splits $group into sets of volumes that share a writing pod, one a line. A set has these `pods`, or the `obstacle` to a pause.
# Its largest volume comes first, because the other volumes need room on the node's disk.
find_sets() {
  namespace=$(get "$group" '.volumes[0].claim | split("/")[0] // ""')
  if [ -z "$namespace" ]; then
    echo '{"items": []}' >"$work/pods"
  else
    @KUBECTL@ --request-timeout=60s -n "$namespace" get pods -o json >"$work/pods" </dev/null || return
  fi
  printf '%s\n' "$group" | jq -c --slurpfile listed "$work/pods" '
    def bytes: (capture("^(?<number>[0-9.]+)(?<unit>[kKMGTP]?)")
      | (.number | tonumber) * pow(1024; {k: 1, K: 1, M: 2, G: 3, T: 4, P: 5}[.unit] // 0)) // 0;
    [ $listed[0].items[]? | select(.spec.nodeName and (.status.phase | IN("Succeeded", "Failed") | not))
      | [(.spec.containers[], .spec.initContainers[]?).volumeMounts[]? | select(.readOnly | not).name] as $written
      | { uid: .metadata.uid, node: .spec.nodeName,
          claims: [.spec.volumes[]? | select(.name | IN($written[])).persistentVolumeClaim | select(.readOnly | not).claimName // empty] }
    ] as $writers
    | reduce .volumes[] as $volume ([];
        [$writers[] | select(any(.claims[]; . == ($volume.claim | split("/")[1])))] as $pods
        | def is_joined: any(.pods[]?; .uid | IN($pods[].uid));
          if ($pods | unique_by(.node) | length) > 1 then . + [{volumes: [$volume], obstacle: "pods on several nodes write to it"}]
          else map(select(is_joined | not)) + [map(select(is_joined))
            | {volumes: (map(.volumes[]) + [$volume] | sort_by(.capacity // "" | -bytes)), pods: (map(.pods[]) + $pods | unique)}] end)
    | .[]'
}

# Copies the volumes of the set $group as of one moment. The request for the first volume also stages the others.
copy_set() {
  list_members
  : >"$work/opened"
  while read -r id node source volume <&6; do
    [ "$node" != - ] || open_mount || continue
    address=$(address_of "$node")
    [ -n "$address" ] || { note missing "$id" "its node $node does not answer"; continue; }
    choose_base
    printf '%s\n' "$node $source $order $id $address $base $volume" >>"$work/opened"
  done 6<"$work/members"
  plan=$({ get "$group" '.pods | map(.uid) | join(" ")'; tail -n +2 "$work/opened" | cut -d' ' -f2,3; } | base64 -w0)
  [ "$({ get "$group" '.pods[].node'; cut -d' ' -f1 "$work/opened"; } | sort -u | wc -l)" = 1 ] ||
    plan='' obstacle='it was read on another node than that of its pods'
  while read -r node source order member address base volume <&6; do
    echo "$node" >>"$work/visited"
    id=$member taken=$(date +%s)
    store_copy volume "$name${plan:+,$plan}.$order"
    plan=''
  done 6<"$work/opened"
  close_mount || note problem "$id" 'the pod that had it mounted for the copy could not be deleted'
}

copy_live_group() {
  find_sets >"$work/sets" || get "$group" '{volumes, obstacle: "its pods could not be listed"}' >"$work/sets" || exit 1
  while read -r group <&8; do
    obstacle=$(get "$group" '.obstacle // ""')
    if [ -z "$obstacle" ]; then copy_set; else copy_group; fi
  done 8<"$work/sets"
}

end_hold() {
  [ -n "$token" ] || return 0
  kill "$renewer" 2>/dev/null
  ending=$token token=''
  sh "$own/hold" end "$ending" 2>"$work/said"
}

# No workload is held for a claim whose node is away: its hook would fail, or wait for a pod that never ends.
drop_unreachable() {
  for node in $(get "$group" '[.volumes[].node] | unique[]'); do
    address=$(address_of "$node")
    [ -z "$address" ] || ! timeout 30 socat -u /dev/null "TCP4:$address:@PORT@,bind=@ADDRESS@,connect-timeout=20" 2>/dev/null || continue
    for member in $(printf '%s\n' "$group" | jq -r --arg node "$node" '.volumes[] | select(.node == $node).id'); do
      note missing "$member" "its node $node does not answer"
    done
    group=$(printf '%s\n' "$group" | jq -c --arg node "$node" '.volumes |= map(select(.node != $node))')
  done
}

# The workload runs again before the copies that fit on their nodes' disks are sent.
copy_held_group() {
  drop_unreachable
  [ "$(get "$group" '.volumes | length')" -gt 0 ] || return 0
  # After a stop, nothing else says which nodes may see a claim's data.
  for id in $(get "$group" '.volumes[] | select(.mounted).id'); do sh "$here/mount" nodes - "$id" >>"$work/homes"; done
  max_hold=$(get "$group" .hook.max_hold)
  token=$(openssl rand -hex 8)
  { while sleep 20 && kill -0 $$; do sh "$own/hold" renew "$token"; done; } >/dev/null 2>&1 7>&- &
  renewer=$!
  [ -z "$database" ] || [ ! -e "$own/ship" ] || log_order=$(sh "$own/ship" name "$(get "$group" '.volumes[0].volume')" "$name")
  request='.hook + {claims: [.volumes[].claim]} | if .database then (.before, .after) += [$token] | .before += ($log / " ") else . end'
  if ! method=$(printf '%s\n' "$group" | jq -c --arg token "$token" --arg log "$log_order" "$request" | sh "$own/hold" begin "$token" 2>"$work/said"); then
    note_group unheld "$(tail -n 1 "$work/said")"
    end_hold
    return
  fi
  : >"$work/staged"
  copy_group
  if end_hold; then note_group method "$method"; else note_group lapsed "$(tail -n 1 "$work/said")"; fi
  while read -r id node address source taken order base volume <&6; do store_copy staged "$name.$order"; done 6<"$work/staged"
}

clean_up() {
  close_mount
  end_hold
  rm -f "$work/current"
  sort -u "$work/visited" | while read -r node; do
    address=$(address_of "$node") source=-
    ask 20 'done' "$name" | head -c 512 >/dev/null
  done
}

if [ "$1" = request ]; then
  node=$2 address=$3 source=$4
  ask 120 "$5" "$6"
  exit
fi
if [ "$1" = progress ]; then
  read -r node address source title <"$3/volumes/current" || exit
  ask 5 progress | head -c 512 | read_trailer | awk -v title="$title" '$2 == "0" {print $4, $5, title}'
  exit
fi
until selected=$(select_volumes); do
  [ "$(cut -d. -f1 /proc/uptime)" -lt "${BOOT_SECONDS:-0}" ] || exit 1
  sleep 5
done
case $1 in
plan) printf '%s\n' "$selected"; exit ;;
list) get "$selected" '(.groups[].volumes[] | select(.claim != "") | "\(.volume) \(.claim)"), "- \(.absent[], (.skipped | keys[]))"'; exit ;;
esac

name=$2 work=$3/volumes new_bases=$3/bases number=0 token='' mount_token=''
mkdir "$work" && mkfifo "$work/to-crc" "$work/to-node" && touch "$work/results" "$work/homes" "$work/visited" || exit 1
# A manual backup names the nodes that serve it, as lines of `NODE ADDRESS`.
if [ -e "$here/nodes" ]; then
  addresses=$(cat "$here/nodes")
  cut -d' ' -f1 "$here/nodes" >"$work/visited"
else
  addresses=$(get "$selected" '.nodes[] | "\(.name) \(.address)"')
fi
trap clean_up EXIT
trap 'exit 1' HUP INT TERM
for id in $(get "$selected" '.absent[]'); do note missing "$id" @ABSENT@; done
get "$selected" '.skipped // {} | to_entries[] | "\(.key) \(.value)"' | while read -r id reason; do note missing "$id" "$reason"; done
get "$selected" '.groups[] | "\(.hook != null) \(.)"' >"$work/groups" || exit 1
while read -r has_hook group <&5; do
  database=$(get "$group" '.hook.database // ""') log_order='' method=live obstacle=''
  if [ "$has_hook" = true ]; then copy_held_group; elif [ -e "$here/chosen" ]; then copy_group; else copy_live_group; fi
done 5<"$work/groups"
jq -sac 'def of(kinds): map(select(.kind | IN(kinds)));
  { volumes: (of("copy") | map(.value)),
    missing_volumes: (of("missing", "unheld") | map(.key)),
    failed_hooks: (of("unheld", "lapsed") | map(.key)),
    volume_problems: (of("problem", "lapsed") + of("missing", "unheld") | from_entries),
    volume_methods: (of("method") | from_entries) }' "$work/results"
