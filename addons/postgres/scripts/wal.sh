# shellcheck shell=sh
# Keeps finished WAL segments in the volume until sloth/backup/wal/serve_log.sh has passed them on to the backup location.
#   prepare           runs before the server starts
#   begin NAME SIZE   runs before a base backup, and starts the WAL archive NAME unless one for the same volume and key exists
#   watch PID         runs beside the server with that process ID
#   archive FILE      is the server's archive_command. It drops the waiting WAL instead of failing, which would fill the disk
# Backups omit the directories `.sloth-backup-*`, and the start script of sloth 0.3.0 deletes them, so both end the archive.
set -eu
umask 077
spool=${PGDATA%/*/*}/.sloth-backup-wal
log=$spool/log
reload() { pg_ctl reload --silent || true; }
make_spool() { [ -d "$spool" ] || { mkdir "$spool" && touch "$spool/lacks-base"; }; }

prepare() {
  make_spool
  # Each forced switch writes a whole segment, so archive_timeout is set only while a log is under way.
  line="include_if_exists = '../../${spool##*/}/log/server.conf'"
  grep -qxF "$line" "$PGDATA/postgresql.conf" || printf '\n%s\n' "$line" >>"$PGDATA/postgresql.conf"
}

# After a start or a crash, the checkpointer ignores archive_timeout until something wakes it, for up to checkpoint_timeout.
# The server rewrites postmaster.pid whenever it becomes ready, and a reload wakes the checkpointer.
watch() {
  seen=''
  while sleep 2 && kill -0 "$1"; do
    written=$(stat -c %y "$PGDATA/postmaster.pid") || continue
    if [ "$written" != "$seen" ] && grep -q '^ready' "$PGDATA/postmaster.pid"; then
      seen=$written
      reload
    fi
  done
}

begin() {
  [ -d "$spool" ] || return 0
  exec 9<"$spool"
  flock 9
  if ! ls "$log"/name-*".volume-${1##*.volume-}" >/dev/null 2>&1; then
    rm -rf "$log"
    mkdir "$log"
    echo 'archive_timeout = 20' >"$log/server.conf"
  fi
  numfmt --from=auto --to-unit=4096 "$2" >"$log/limit.new" 2>/dev/null || echo 2621440 >"$log/limit.new"
  mv "$log/limit.new" "$log/limit"
  ls "$log"/name-* >/dev/null 2>&1 || touch "$log/name-$1"
  sync "$log"/server.conf "$log/limit" "$log" "$spool"
  reload
}

# The log may take a quarter of the claim's size, and half of the room above 15 % or 15 GiB, where a kubelet may evict pods.
# On a disk that is fuller, it gets a tenth of the room, up to 128 MiB.
has_room() {
  df -Pk "$log" | {
    read -r _ && read -r _ size _ free _
    used=$(du -sk "$log" 2>/dev/null | cut -f1)
    room=$((free + used))
    [ "$used" -le "$(cat "$log/limit")" ] || exit 1
    [ "$used" -le $(((room - (size < 104857600 ? size : 104857600) * 15 / 100) / 2)) ] || [ "$used" -le $((room < 1310720 ? room / 10 : 131072)) ]
  }
}

# The time of the copy is that of the segment's last write.
keep() { cp --sparse=always --preserve=timestamps "$1" "$log/part" && sync "$log/part" && mv "$log/part" "$log/${1##*/}" && sync "$log"; }

archive() {
  case $1 in *.*) return 0 ;; esac # a base backup has the history files
  make_spool || return 0
  exec 9<"$spool"
  flock 9
  ls "$log"/name-* >/dev/null 2>&1 || return 0
  if keep "$1" && has_room; then return 0; fi
  rm -f "$log"/name-*
  rm -rf "$log"
  touch "$spool/lacks-base" "$spool/dropped"
  sync "$spool"
  echo 'sloth: the write-ahead log that waited for the backup location has passed its limit, and was dropped' >&2
  reload
}

"$@"
