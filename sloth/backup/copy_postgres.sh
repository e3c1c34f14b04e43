# shellcheck shell=sh
# Runs in the pod of a database of the template `postgres`. Written by sloth: docs/reference/backup-databases.md.
#   create TOKEN [LOG SIZE]   offers a base backup in a named pipe in the volume's folder .sloth-backup-TOKEN, and returns.
#                             With LOG, the server also keeps its write-ahead log from now on. SIZE is that of the claim
#   delete TOKEN              deletes that folder, which also ends the base backup
# wal/serve_log.sh reads the pipe.
set -eu
umask 077
volume=${PGDATA%/*/*} home=${PGDATA%/*}
token=$2
[ ! -e "$PGDATA/sloth-superuser" ] || PGUSER=$(cat "$PGDATA/sloth-superuser") # the pod may be older than its data
export PGUSER PGOPTIONS='-c idle_session_timeout=0 -c search_path=pg_catalog' # in PostgreSQL 14, everybody may write to `public`
copy=$volume/.sloth-backup-$token
reserve=15 # percent of the disk, or of 100 GiB if it is larger; with less, a kubelet may evict pods
patience=1800 # seconds for the node to open the pipe

measure_kib() { df -k --output="$1" "$volume" | tail -n 1 | tr -d ' '; }

# Deletes the folder $1. Opening its pipe first frees a writer that still waits for a reader.
discard() (
  [ ! -p "$1/${home##*/}" ] || exec 3<>"$1/${home##*/}"
  rm -rf "$1"
)

# AppArmor can deny all signals between the processes of `kubectl exec`, even `kill -0`. The server then ends the sessions.
is_copying() { [ -d "/proc/$copier" ]; }
end_sessions() {
  kill -KILL "-$copier" 2>/dev/null || ! is_copying ||
    psql -X -d postgres -c "select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'sloth_$token'"
}

# Deletes the folders of backups whose node was lost. No hold lasts longer than a day.
delete_abandoned() {
  for other in "$volume"/.sloth-backup-[0-9a-f]*; do
    changed=$(stat -c %Y "$other" 2>/dev/null) || continue
    [ $(($(date +%s) - changed)) -le 86400 ] || discard "$other"
  done
}

# The server keeps its log for the slot until the base backup has read it at its end. The slot ends with psql's session.
# The pipe stays open until the file `complete` exists.
offer() {
  floor=$(measure_kib size)
  floor=$(((floor < 104857600 ? floor : 104857600) * reserve / 100))
  half=$(($(measure_kib avail) / 2))
  floor=$((floor < half ? floor : half))
  backup='pg_basebackup -D - --format=tar --wal-method=fetch --checkpoint=fast --no-manifest --no-password'
  deadline=$(($(date +%s) + patience))
  PGAPPNAME=sloth_$token setsid psql -X -d postgres -v ON_ERROR_STOP=1 \
    -c "select pg_create_physical_replication_slot('sloth_$token', true, true)" \
    -c "\\! exec >${home##*/} && touch opened && $backup && touch complete" &
  copier=$!
  trap end_sessions EXIT
  while is_copying && [ -d "$copy" ]; do
    [ "$(measure_kib avail)" -ge "$floor" ] || { echo "its volume has less than $floor KiB free" >&2; return; }
    [ -e opened ] || [ "$(date +%s)" -lt "$deadline" ] || { discard "$copy"; return; } # the backup's node was lost
    sleep 0.5
  done
}

create() {
  # With `replicas`, PGHOST is the primary. Until that has the volume's data, neither of them is the database.
  case $PGHOST in /*) ;; *) [ -d "$volume/replicated" ] || { echo 'the operator is still copying the database' >&2; exit 1; } ;; esac
  delete_abandoned
  for _ in $(seq 60); do # the server may be starting
    if pg_isready -q; then break; fi
    sleep 1
  done
  pg_isready
  # A pod of sloth 0.3.0 has no such program.
  [ $# = 0 ] || [ -z "${SLOTH_WAL-}" ] || sh "$SLOTH_WAL" begin "$@"
  mkdir "$copy"
  cd "$copy"
  mkfifo "${home##*/}"
  (exec </dev/null >/dev/null 2>said && offer) & # the caller waits for every copy of its descriptors
}

case $1 in
create) shift 2 && create "$@" ;;
delete) discard "$copy" ;;
esac
