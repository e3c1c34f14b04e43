#!/bin/sh
# Makes the live copies of a set of volumes consistent: freezes their pods, and stages the files that have changed.
# Written by sloth: docs/reference/backup.md#consistent-copies.
#   join WORK          for pack_volume.sh, after its live copy. Succeeds if all volumes of $SET were copied as of one moment
#   freeze SET UID..   freezes these pods, and waits for as long as SET/lock is held
#   thaw SET UID..     lets these pods continue
# The directory $SET has the file `pods` with the UIDs of the writers, and the file `requests` for the set's other volumes.
# The last line on stderr says why the copies are not consistent.
set -u
export LC_ALL=C
own=${0%/*}
unit=sloth-backup-pause.service
max_seconds=$((10 * ${SLOTH_TIMEOUT_FACTOR:-1})) # a liveness probe tolerates 20 s by default
max_mib=2048                                     # more could not be copied in that time
die() { echo "$*" >&2; exit 1; }

# UID: prints the pod's cgroup. The kubelet's systemd driver writes the dashes of a UID as underscores.
find_cgroup() {
  root=$({ findmnt -n -o TARGET -t cgroup -O freezer; findmnt -n -o TARGET -t cgroup2; } | head -n 1)
  find "$root" -type d -name '*pod????????[-_]*' -prune \
    \( -name "pod$1" -o -name "*-pod$(echo "$1" | tr - _).slice" \) -print -quit 2>/dev/null
}

# CGROUP: succeeds once all processes have stopped. With cgroup v1, the request must be repeated until then.
request_freeze() {
  if [ -e "$1/freezer.state" ]; then
    echo FROZEN >"$1/freezer.state" && grep -qx FROZEN "$1/freezer.state"
  else
    echo 1 >"$1/cgroup.freeze" && grep -qx 'frozen 1' "$1/cgroup.events"
  fi
}

# Writes the file `frozen`, which is empty unless all pods were found.
freeze() {
  has_all=yes
  for uid; do
    cgroup=$(find_cgroup "$uid")
    until [ -d "$cgroup" ] && request_freeze "$cgroup"; do
      [ -d "$cgroup" ] || { has_all=''; break; }
      sleep 0.01
    done
  done
  printf %s "$has_all" >"$SET/frozen.new" && mv "$SET/frozen.new" "$SET/frozen" && flock "$SET/lock" true
}

thaw() {
  rm -f "$SET/frozen"
  for uid; do
    cgroup=$(find_cgroup "$uid")
    if [ -e "$cgroup/freezer.state" ]; then
      echo THAWED >"$cgroup/freezer.state"
    elif [ -d "$cgroup" ]; then
      echo 0 >"$cgroup/cgroup.freeze"
    fi
  done
}

# The freeze is a service of its own, so systemd thaws the pods whichever process of the backup is killed.
# The pause ends with the calling shell.
begin_pause() {
  # Of two backups, the first would thaw the pods that the second needs frozen.
  exec 8<"$own" 9>"$SET/lock"
  flock -w $((12 * max_seconds)) 8 && flock 9 || return
  # shellcheck disable=SC2086  # $pods are several
  systemd-run --quiet --collect --unit $unit --description 'Pause of pods for a backup' \
    -p "RuntimeMaxSec=$max_seconds" -p TimeoutStopSec=10 -p "ExecStopPost=/bin/sh $own/pause thaw $SET $pods" \
    /bin/sh "$own/pause" freeze "$SET" $pods 8<&- 9>&- || return
  trap 'systemctl stop $unit 2>/dev/null' EXIT
  until IS_FROZEN=$(cat "$SET/frozen" 2>/dev/null); do
    systemctl is-active -q $unit || return
    sleep 0.01
  done
}

# A disk that has less than the reserve still lends a twentieth of its free space, which is enough for a small database.
measure_room_kib() {
  df -Pk "${SCRATCH%/*}" | awk -v reserve="$RESERVE" 'NR == 2 { room = $4 - ($2 < 104857600 ? $2 : 104857600) * reserve / 100
    printf "%.0f\n", (room > $4 / 20 ? room : $4 / 20) }'
}

# FUNCTION NICENESS: runs that step of pack_volume.sh for each volume that is still being packed.
# The timer's service has the I/O class `idle`, in which a busy disk could use up the whole pause.
run_step() {
  while read -r member; do
    [ -d "$member" ] || continue
    ROOM=$(measure_room_kib) IS_FROZEN=$IS_FROZEN ionice -c best-effort nice -n "$2" sh "$own/pack" --step "$1" "$member" \
      </dev/null 8<&- 9>&- 2>/dev/null || return
  done <"$SET/members"
}

make_consistent() (
  IS_FROZEN='' pods=$(cat "$SET/pods")
  sizes=$(run_step measure_changes 0) || die 'its files could not be listed: there are too many, or the disk of the node is full'
  [ -n "$sizes" ] || exit 0
  kib=$(echo "$sizes" | awk '{ kib += $1 } END { printf "%.0f\n", kib }')
  [ "$kib" -le $((max_mib * 1024)) ] || die "$((kib / 1024)) MiB have changed, and a pause can copy at most $max_mib MiB"
  [ "$kib" -lt "$(measure_room_kib)" ] || die "the node's disk has no room to stage $((kib / 1024 + 1)) MiB of changed files"
  [ -z "$pods" ] || begin_pause || die 'its pods could not be paused'
  problem=''
  # Backups have a low priority, but now the pods are waiting.
  run_step stage_changes -20 || problem='the changed files could not be staged on the node'
  run_step confirm_changes -20 || problem=${problem:+"$problem, or "}'it has a writer that was not paused'
  [ -z "$pods" ] || [ -e "$SET/frozen" ] || problem="the changed files could not be copied within a pause of $max_seconds s"
  [ -z "$problem" ] || die "$problem"
)

# Each volume starts the live copy of the next volume, which joins in turn. The last volume pauses the pods for all.
join() {
  echo "$1" >>"$SET/members" || exit 1
  unset LIST NEW BASE
  number=0
  while read -r node request; do
    number=$((number + 1))
    mkdir "$SET/started-$number" 2>/dev/null || continue
    echo "sloth-stage $node $(date +%s) $request" | sh "$own/serve" --local >/dev/null
  done <"$SET/requests"
  if [ ! -e "$SET/problem" ]; then make_consistent 2>"$SET/problem" && touch "$SET/consistent"; fi
  [ -e "$SET/consistent" ] || die "$(tail -n 1 "$SET/problem")"
}

verb=${1-}
case $verb in
join) join "$2" ;;
freeze | thaw) SET=$2 && shift 2 && "$verb" "$@" ;;
*) die 'usage: pause join WORK, or pause freeze|thaw SET UID..' ;;
esac
