#!/bin/sh
# Makes one sealed backup of this control plane and, with --send, brings it to its place. Written by sloth: docs/guide/backup.md.
# Holds nothing that could open a backup: it is sealed for a certificate whose private key is in sloth's record only.
# Prints the backup's name. Exit codes: 1 failed or partial, 75 another one is at work. With --if-leader it does nothing on other members.
# With --manual it adds the volumes to the snapshot that manual_backup.sh has adopted, and sends that; a partial one is no failure.
set -u
umask 077
export LC_ALL=C PATH=/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin
own=/etc/sloth/backup
run=/var/lib/sloth/backup
spool=$run/spool
work=$run/work
send='' leader='' manual='' bare=''
for word in "$@"; do
  case $word in
  --send) send=yes ;;
  --if-leader) leader=yes ;;
  --manual) manual=yes ;;
  --no-volumes) bare=yes ;;
  *) echo "unknown option: $word" >&2; exit 2 ;;
  esac
done
die() { echo "backup: $*" >&2; exit 1; }
etcd() { etcdctl @ETCD@ "$@"; }
field() { sed -n "s/^\"$1\" : \"\{0,1\}\([^\"]*\)\"\{0,1\}\$/\1/p"; }
number() { sed -n "s/.*\"$1\": *\(-\{0,1\}[0-9][0-9]*\).*/\1/p"; }
digest() { sha256sum <"$1" | cut -d' ' -f1; }
size() { stat -c %s "$1"; }
prune() { [ ! -e "$own/prune" ] || sh "$own/prune" "$@" >&2; }

# FOLDER FIELDS: stores the volumes that the settings in that folder select, and adds them and these fields to $line.
add_volumes() {
  export REACHED="$work/reached" # see send_s3.sh
  # A base serves for one place, key, lineage and week. Weeks begin on Monday for all volumes, so no backup needs an earlier week's.
  week=$((($(echo "$line" | number taken) - 345600) / 604800))
  context=$({ echo "$week"; echo "$line" | grep -oE '"(lineage|sealed_for)": "[^"]*"'; cat "$1/send"; } | sha256sum | cut -c1-32)
  # Whatever happens to the volumes, the snapshot is stored.
  volumes=$(BASES=$run/bases CONTEXT=$context sh "$1/volumes" copy "$name" "$work") && [ -n "$volumes" ] ||
    volumes='{"missing_volumes":["*"],"volume_problems":{"*":"they could not be listed or copied; see '$log' on '@NODE@'"}}'
  # An earlier sloth would take a copy in age's format for damaged, and note that for everybody.
  # It would also restore a difference as if it were the volume, and prune a base, and take a paused volume's outdated files for its data.
  case $volumes in
  *'"paused":true'*) line="{\"schema\": 4,${line#*,}" ;;
  *'"is_base":true'* | *'"base":{'*) line="{\"schema\": 3,${line#*,}" ;;
  *'"unpacked"'*) line="{\"schema\": 2,${line#*,}" ;;
  esac
  line="${line%?}, $2, ${volumes#?}"
}

# Lets later copies name the bases of this backup, which must be stored by now.
remember_bases() {
  # For wal/ship_log.sh: these logs have a base.
  if [ -d "$run/wal" ]; then
    { jq -r '.volumes[]?.log // empty' "$work/line"; cat "$run/wal/based" 2>/dev/null; } | awk '!seen[$0]++' | head -n 1000 >"$work/based"
    mv "$work/based" "$run/wal/based"
  fi
  [ -s "$work/bases" ] || return 0
  cat "$work/bases" "$run/bases" 2>/dev/null | awk '!seen[$1]++' | head -n 5000 >"$work/all-bases" && mv "$work/all-bases" "$run/bases"
}

# Stores a snapshot without volumes every four hours, until $work is gone. The timer starts no backup while this one runs.
keep_snapshots_coming() {
  pause=10 pauses=0
  while sleep $pause && [ -e "$work/$name" ] && kill -0 $$; do
    pauses=$((pauses + 1))
    [ $((pauses % 1440)) != 0 ] || sh "$own/backup" --send --no-volumes
  done
}

# Writes $line with its signature to $work/manifest.
sign_line() {
  printf '%s\n' "$line" >"$work/line" || exit 1
  signature=$(openssl dgst -sha256 -sign "$own/sign.pem" "$work/line" | base64 -w0) && [ -n "$signature" ] || die 'could not sign'
  { cat "$work/line" && printf '%s\n' "$signature"; } >"$work/manifest" || exit 1
}

trap 'exit 1' HUP INT TERM
log='journalctl -u sloth-backup'
if [ -n "$manual" ]; then
  job=$run/manual
  work=$job/work spool=$job/spool log=$job/log
  trap 'rm -rf "$work"' EXIT
  name=$(cat "$job/name") && line=$(head -n 1 "$spool/$name.json") && mkdir "$work" || exit 1
  add_volumes "$job" "$(cat "$job/fields")"
  sign_line
  prune note manual "$work/line" || die 'could not protect its full backups from pruning'
  mv "$work/manifest" "$spool/$name.json" && sh "$job/send" "$name" "$spool" || die "$name could not be brought to its place"
  remember_bases
  exit 0
fi

# Volumes can take hours. Such a run has folders and a lock of its own, so that a manual backup waits only for its snapshot.
with_volumes=''
if [ -n "$send" ] && [ -z "$bare" ] && [ -e "$own/volumes" ]; then
  with_volumes=yes spool=$run/scheduled/spool work=$run/scheduled/work
  mkdir -p "$spool" || exit 1
  exec 7>"$run/scheduled/lock"
  flock -n 7 || { echo 'backup: another backup is at work here' >&2; exit 75; }
fi
mkdir -p "$spool" || exit 1
exec 9>"$run/lock"
# A command waits for the timer's snapshot, such as the first one, which `up` starts.
if [ -n "$send" ]; then flock -n 9; else flock -w 600 9; fi || { echo 'backup: another backup is at work here' >&2; exit 75; }
trap 'rm -rf "$work"' EXIT
rm -rf "$work" "$spool"/.*.part && mkdir "$work" || exit 1

# Before the question of the leader, because a node that crashed during an upload has usually lost that role.
[ -z "$send" ] || [ ! -d "$run/uploads" ] || sh "$own/send" --tidy "$work" >&2 9>&-

is_booting() { [ "$(cut -d. -f1 /proc/uptime)" -lt "${BOOT_SECONDS:-0}" ]; }
# etcdctl waits for a dead member as long as for a snapshot, which would hold up the restore that follows.
until status=$(etcd --command-timeout=$((30 * ${SLOTH_TIMEOUT_FACTOR:-1}))s endpoint status -w fields 2>"$work/said"); do
  is_booting || die "etcd on this node does not answer: $(tail -n 3 "$work/said")"
  sleep 5
done
if [ -n "$leader" ] && [ "$(echo "$status" | field MemberID)" != "$(echo "$status" | field Leader)" ]; then
  echo 'not the leader of etcd: another control-plane node makes the backup'
  exit 0
fi
[ ! -e "$own/hold" ] || sh "$own/hold" settle >&2
# The data, the archive and what it is sealed into.
need=$(($(echo "$status" | field DBSize) * 3 / 1024 + 16384))
[ -z "$send" ] || [ -n "$bare" ] || ! cmp -s "$own/send" "$own/room" || sh "$own/room" --prepare "$need" || exit 1
free=$(df -Pk "$run" | awk 'NR == 2 {print $4}')
[ "$free" -ge "$need" ] || die "No space left on device: $run has $free KiB, a backup may need $need KiB"

taken=$(date -u +%s)
name=@CLUSTER@-$(date -u -d "@$taken" +%Y%m%dT%H%M%SZ)
# The member itself is asked for the hash: `etcdutl hashkv` of etcd 3.6 panics where a key has a lease, as Kubernetes' events have.
# It covers what was not compacted, so both sides of the snapshot must have compacted as far.
hashed() { etcd --command-timeout=600s endpoint hashkv "$@" -w json 2>"$work/said" || die "etcd gave no hash: $(tail -n 3 "$work/said")"; }
for try in 1 2 3; do
  before=$(hashed) || exit 1
  before=$(echo "$before" | number compact_revision)
  etcd snapshot save "$work/etcd.db" >/dev/null 2>"$work/said" || die "etcd gave no snapshot: $(tail -n 3 "$work/said")"
  revision=$(etcdutl snapshot status "$work/etcd.db" -w json | number revision)
  keys=$(etcd get '' --prefix --count-only --rev="$revision" -w fields | field Count)
  hash=$(hashed --rev="$revision") || exit 1
  compacted=$(echo "$hash" | number compact_revision)
  [ "$before" != "$compacted" ] || break
done
[ "$before" = "$compacted" ] || die 'etcd compacts all the time: no hash fits the snapshot'
[ -n "$revision" ] && [ -n "$keys" ] || die 'the snapshot could not be looked at'
# A restore puts this key into the data. A node that missed the restore has another, or none.
lineage=$(etcd get /sloth/lineage --print-value-only --rev="$revision" 2>"$work/said") || die "etcd gave no lineage: $(tail -n 3 "$work/said")"
lineage=$(printf %s "$lineage" | tr -cd a-z0-9)
[ -n "$lineage" ] || lineage=@LINEAGE@
there=''
for path in @FILES@; do [ ! -e "/$path" ] || there="$there $path"; done
# shellcheck disable=SC2086  # a list of paths without blanks
tar -C / -cf "$work/files.tar" $there || die "could not pack$there"
# A run may replace the copy of the state meanwhile. Its files arrive before the state that names them, so they are read after it.
mkdir "$work/state-copy" || exit 1
state_run='' state_saves=0
if [ -e @STATE@/state ]; then
  cp @STATE@/state "$work/state-copy" || die 'could not pack the copy of the state'
  for file in @STATE@/files.*; do
    cp "$file" "$work/state-copy" 2>/dev/null || [ ! -e "$file" ] || die "could not pack $file"
  done
  head=$(head -n 1 "$work/state-copy/state" | grep -aoE '^[0-9a-f]+ (0|[1-9][0-9]*)') && state_run=${head% *} state_saves=${head#* }
fi
# This node may have been off during a rotation. It asks after it has read its data, so a replaced key gets nothing newer.
sealed_for=$(openssl x509 -in "$own/certificate.pem" -outform DER | sha256sum | cut -d' ' -f1)
replaced=$(etcd get "@REPLACED@$sealed_for" --print-value-only 2>"$work/said") || die "etcd did not say whether the backup key is valid: $(tail -n 3 "$work/said")"
[ -z "$replaced" ] || die 'the backup key of this node was replaced, so no backup was made; with the newest record, run: sloth up'

line=$(printf '{"schema": 1, "name": "%s", "cluster": "%s", "taken": %s, "node": "%s", "distribution": "%s", "kubernetes": "%s"' \
  "$name" @CLUSTER@ "$taken" @NODE@ @DISTRIBUTION@ @KUBERNETES@)
line=$line$(printf ', "etcd": "%s", "revision": %s, "compacted": %s, "hash": %s, "keys": %s' "$(echo "$status" | field Version)" \
  "$revision" "${compacted:-0}" "$(echo "$hash" | number hash)" "$keys")
line="$line, \"lineage\": \"$lineage\"@REPLACES@"
line="$line, \"state_run\": \"$state_run\", \"state_saves\": $state_saves"
line=$line$(printf ', "data_size": %s, "data_sha256": "%s", "files_sha256": "%s"' "$(size "$work/etcd.db")" \
  "$(digest "$work/etcd.db")" "$(digest "$work/files.tar")")

tar -C "$work" -cf - etcd.db files.tar state-copy >"$work/all.tar" && rm -r "$work/etcd.db" "$work/files.tar" "$work/state-copy" ||
  die 'could not pack'
gzip -1 "$work/all.tar" || die 'could not compress'
archive=$spool/$name.tar.gz.cms
part=$spool/.$name.part
openssl cms -encrypt -binary -stream -aes-256-gcm -outform DER -recip "$own/certificate.pem" -keyopt rsa_padding_mode:oaep \
  -keyopt rsa_oaep_md:sha256 -keyopt rsa_mgf1_md:sha256 -in "$work/all.tar.gz" -out "$part" || die 'could not seal'
rm "$work/all.tar.gz"
line=$line$(printf ', "archive_size": %s, "archive_sha256": "%s", "sealed_for": "%s"}' "$(size "$part")" "$(digest "$part")" "$sealed_for")
volumes=''
if [ -n "$with_volumes" ]; then
  [ "$(date +%s)" != "$taken" ] || sleep 1 # the next backup needs another name
  exec 9>&-
  touch "$work/$name"
  (exec 7>&-; keep_snapshots_coming) >/dev/null 2>&1 & # around a function, dash would keep a copy of the lock
  [ -z "${ONLY_CLAIMS-}" ] && scope=spec || scope=chosen # see copy_volumes.sh
  add_volumes "$own" "\"volume_scope\": \"$scope\""
fi
sign_line

# Only the newest stays here; its manifest comes last, for a backup without one does not exist.
find "$spool" -mindepth 1 ! -path "$part" -delete
mv "$part" "$archive" && sync "$archive" || exit 1
mv "$work/manifest" "$spool/$name.json" && sync "$spool/$name.json" || exit 1

[ -z "$send" ] || prune note scheduled "$work/line" || die 'could not protect its full backups from pruning'
[ -z "$send" ] || sh "$own/send" "$name" "$spool" || die "$name was made and is in $spool; it could not be brought to its place"
if [ -n "$send" ]; then
  # `status` misses those of them that the place lacks. What an earlier script has sent may be at another place.
  [ -z "$(find "$own/send" -newer "$run/history" 2>/dev/null)" ] || rm -f "$run/history"
  { tail -n 99 "$run/history" 2>/dev/null; echo "$name $name:$(digest "$work/line")"; } >"$work/history" && mv "$work/history" "$run/history"
  echo "$name:$(sh "$own/send" --probe "$name" "$spool" 2>/dev/null)" >"$run/protection"
  prune run || echo 'backup: old backups stay, because this node could not list or delete them; run: sloth backup prune' >&2
fi
if [ -n "$volumes" ]; then
  remember_bases
  # The time of each volume's newest copy, for the metrics of this node.
  { jq -r '.volumes[]? | "good \(.volume) \(.taken)"' "$work/line"; cat "$run/copied" 2>/dev/null; } |
    awk '!seen[$2]++' >"$work/copied" && mv "$work/copied" "$run/copied"
  jq -e '.volume_problems == {}' "$work/line" >/dev/null || die "$name is stored, but partial: sloth backup show $name"
fi
[ -z "$send" ] || printf '%s %s\n' "$taken" "$name" >"$run/sent"
echo "$name"
