# shellcheck shell=sh disable=SC3012  # dash can compare strings
# Runs in the StatefulSet of a database with `replicas`, whose servers belong to CloudNativePG: docs/decisions/0179-replicas.md.
#   run               If the volume has data, it is the seed, which the operator copies. Afterwards the pod receives the WAL
#   state             prints the origin of the seed once it can be copied, or `archiving`
#   renew [ORIGIN]    invalidates all copies of the seed, and fails if there is no seed
#   take-back [empty] leaves the database's data in the volume, for a single server. `empty` says that the operator has no data
# Whoever gives the data away first closes its databases, and whoever has taken it over opens them. So only one side takes writes.
# The file .sloth-seed has `ORIGIN RANDOM`, and each copy repeats that text. The origin of a seed is one of these:
#   single     a single server has left it       restored   it comes from a backup
#   returned   it is a copy of the primary       new        it has nothing worth keeping
set -eu
umask 077
export LC_COLLATE=C PGDATABASE=postgres PGCONNECT_TIMEOUT=5 PGAPPNAME=sloth_archive PGOPTIONS='-c search_path=pg_catalog'
volume=${PGDATA%/*/*} home=${PGDATA%/*} scripts=${SLOTH_WAL%/*}
token=$volume/.sloth-seed spool=$volume/.sloth-backup-wal
log=$spool/log incoming=$spool/incoming
moved=$volume/replicated # with it, no release of the start script creates an empty database
: "${SLOTH_SOCKETS:=/var/run/postgresql}" "${SLOTH_LISTEN:=*}"
ready=$SLOTH_SOCKETS/ready offered=$SLOTH_SOCKETS/offered rules=$SLOTH_SOCKETS/pg_hba.conf
child=''

say() { echo "sloth: $*" >&2; }
die() { say "$@"; exit 1; }
pause() { sleep "$1" & wait $!; }
is_running() { [ -n "$child" ] && [ -d "/proc/$child" ] && ! grep -q '^State:.Z' "/proc/$child/status"; }
stop_child() { ! is_running || { kill "$child" && wait "$child"; } || true; child=''; }
locked() { (flock 8 && "$@") 8>>"$volume/.move-lock"; }

# Reads its statements from stdin, which keeps passwords out of the list of processes. No setting makes the server log them.
quietly() {
  psql -XqAt -v ON_ERROR_STOP=1 -v VERBOSITY=terse -c 'set log_statement = none; set log_min_error_statement = panic;
    set log_min_duration_statement = -1; set log_min_duration_sample = -1; set log_transaction_sample_rate = 0;
    set pg_stat_statements.track = none' -f - "$@"
}
ask_seed() { quietly -h "$SLOTH_SOCKETS"; }
ask_primary() { quietly -d 'keepalives_idle=5 keepalives_interval=2 keepalives_count=3 tcp_user_timeout=10000'; }
escape() { printf %s "$1" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g'; }

allow_connections() {
  echo "select format('alter database %I allow_connections $1', datname) from pg_database"
  printf '%s\n' "where datallowconn <> $1 and not datistemplate and datname <> 'postgres' \\gexec"
}

read_origin() { cut -d' ' -f1 "$token"; }

write_token() {
  echo "$1 $(od -An -N16 -tx1 /dev/urandom | tr -d ' ')" >"$token.new"
  sync "$token.new" && mv "$token.new" "$token" && sync "$volume"
}

# The operator needs `postgres` as its superuser, so the application's role gets another name. The start script undoes that.
rename_roles() {
  cat <<END
do \$\$ begin
  if 'postgres'::regrole::oid = 10 then -- the application of release 0.5.0 is the superuser
    if to_regrole('sloth_app') is null then create role sloth_app superuser; end if;
  else
    alter role postgres rename to sloth_app;
    if to_regrole('sloth_operator') is null then create role sloth_operator superuser; end if;
    alter role sloth_operator rename to postgres;
  end if;
  alter role postgres login password null;
  alter role sloth_app login;
end \$\$;
alter role $PGUSER password E'$(escape "$PGPASSWORD")';
END
}

# The operator replaces these files, and a single server needs them again.
save_settings() {
  mkdir -p "$PGDATA/sloth-single"
  cp "$PGDATA/postgresql.conf" "$PGDATA/pg_hba.conf" "$PGDATA/pg_ident.conf" "$PGDATA/sloth-single"
  cp "$token" "$PGDATA/sloth-single/seed"
}

start_seed() {
  if [ -e "$token" ]; then :
  elif [ -d "$volume/.sloth-replay" ] || [ -e "$PGDATA/backup_label" ]; then write_token restored
  elif [ -e "$PGDATA" ]; then write_token single
  else write_token new; fi
  echo 'local all all trust' >"$rules"
  SLOTH_SEED=yes PGHOST=$SLOTH_SOCKETS PGOPTIONS='' sh "$scripts/start" --listen-addresses="$SLOTH_LISTEN" --hba-file="$rules" &
  child=$!
  until pg_isready -q -h "$SLOTH_SOCKETS"; do
    is_running || die 'the seed does not start'
    pause 1
  done
  { echo 'begin;' && rename_roles && allow_connections false && echo 'commit;'; } | ask_seed
  # The copies inherit the results of ALTER SYSTEM, which override the operator's settings. These would let a failover lose commits.
  printf 'alter system reset %s;\n' synchronous_commit synchronous_standby_names fsync full_page_writes | ask_seed
  locked save_settings
  echo "host replication $PGUSER all scram-sha-256" >>"$rules"
  pg_ctl reload --silent
  touch "$offered"
}

# Prints the seed of the primary, if the primary has a synchronous replica.
read_copied_token() {
  echo "select pg_read_file('sloth-single/seed') from pg_stat_replication where sync_state = 'quorum' limit 1" | ask_primary 2>/dev/null
}

# Notes that the operator has the data, if that is so. From then on, the data in the volume no longer counts.
give_away() {
  copied=$(read_copied_token) && [ -n "$copied" ] || return 1
  [ "$copied" = "$(cat "$token")" ] || [ "$(read_origin)" = new ] || return 1
  # An empty database waits for its first backup, which would otherwise hide the backups of an earlier cluster.
  mark_moved "$([ "$(read_origin)" = new ] && [ "$copied" = "$(cat "$token")" ] || echo lacks-base)"
}

mark_moved() {
  rm -rf "$moved.new" && mkdir -p "$moved.new/by-operator" && echo "${home##*/}" >"$moved.new/by-operator/PG_VERSION" &&
    touch "$moved.new/${1:-is-empty}" && sync -f "$moved.new" && mv -T "$moved.new" "$moved" && sync "$volume"
}

offer_seed() {
  start_seed
  say 'waiting until the operator has two copies of the data in this volume'
  until locked give_away; do
    is_running || die 'the seed has stopped'
    pause 1
  done
  rm -f "$offered"
  stop_child
}

# The seed has written its own WAL under the names that the primary uses now.
delete_seed() {
  [ -d "$moved" ] && { [ -e "$token" ] || [ ! -d "$spool" ]; } || return 0
  rm -rf "$spool" "$home" && mkdir "$spool"
  [ ! -e "$moved/lacks-base" ] || touch "$spool/lacks-base"
  touch "$moved/lacks-base"
  sync -f "$volume" && rm -f "$token"
}

end_log() { for name in "$log"/name-*; do [ ! -e "$name" ] || mv -T "$name" "$spool/lacks-base"; done; }
has_log() { ls "$log"/name-* >/dev/null 2>&1; }

# Starts to receive the WAL. If the primary cannot continue where the last stream ended, the WAL archive ends.
start_receiver() {
  if [ "$failures" -ge 3 ] || [ ! -d "$incoming" ]; then
    echo "select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = '$PGAPPNAME'" | ask_primary || return 0
    end_log
    rm -rf "$incoming" && mkdir "$incoming"
    failures=0
  fi
  failures=$((failures + 1))
  pg_receivewal --slot="$PGAPPNAME" --create-slot --if-not-exists --no-password || return 0
  pg_receivewal --slot="$PGAPPNAME" --directory="$incoming" --no-loop --no-password --status-interval=2 \
    --dbname='tcp_user_timeout=10000' 8>&- &
  child=$!
}

# Passes the finished segments on. The newest stays, because the receiver resumes after it.
archive_segments() {
  for file in "$incoming"/????????????????????????; do
    name=${file##*/}
    [ -e "$file" ] || continue
    if [ "$name" \> "$archived" ]; then
      # The nodes see a new timeline as a gap after the last stored segment. Before the first one, they cannot.
      [ "${name%????????????????}" = "${archived%????????????????}" ] || [ -z "$archived" ] || ls "$log"/stored-* >/dev/null 2>&1 || end_log
      (cd "$incoming" && sh "$SLOTH_WAL" archive "$name")
      for older in "$incoming"/????????????????????????*; do [ ! "$older" \< "$file" ] || rm -f "$older"; done
      archived=$name
      echo "$name" >"$incoming/.archived"
    fi
  done
}

# SNAPSHOT MISSING: finishes the primary's segment if it has new commits, and notes up to when all commits are archived.
# Each switch sends 16 MiB to three pods, so switches are rarer than on a single server. They are rarer still while a replica
# is missing, because the primary must keep each segment for that replica.
secure_commits() {
  now=$(date +%s)
  if [ "$1" != "$switched" ] && [ $((now - switched_at)) -ge $(($2 > 0 ? 300 : 60)) ]; then
    awaited=$(echo 'select pg_walfile_name(pg_switch_wal() - 1)' | ask_primary) || return 0
    switched=$1 switched_at=$now
    pause 1
    archive_segments
  fi
  [ ! "$awaited" \> "$archived" ] || return 0
  awaited=''
  [ "$1" = "$switched" ] || now=$switched_at
  touch -d "@$((now + 20))" "$moved/secured" # serve_log.sh subtracts the 20 s after which a single server switches
}

read_primary() {
  cat <<END
$(allow_connections true)
select pg_current_snapshot(), 3 - count(*), substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8),
  coalesce(bool_or(application_name = '$PGAPPNAME'), false) from pg_stat_replication where state = 'streaming'
END
}

# Opens the databases, unless `take-back` is at work. Fails if the primary does not respond.
poll_primary() { (flock -n 8 && [ -d "$moved" ] && read_primary | ask_primary) 8>>"$volume/.move-lock"; }

# The nodes estimate the room for a restore from this name.
note_size() {
  size=$(echo 'select ceil(sum(pg_database_size(oid)) / 1024) from pg_database' | ask_primary) || return 0
  rm -f "$moved"/kib-* && touch "$moved/kib-$size"
}

receive_wal() {
  failures=0 switched='' switched_at=0 awaited='' timeline='' has_password='' sized_at=0
  archived=$(cat "$incoming/.archived" 2>/dev/null || true)
  [ -e "$moved/secured" ] || touch -d @20 "$moved/secured"
  while [ -d "$moved" ]; do
    if ! seen=$(poll_primary); then
      rm -f "$ready"
      pause 1
      continue
    fi
    [ -n "$has_password" ] || { echo "alter role sloth_app password E'$(escape "$POSTGRES_PASSWORD")'" | ask_primary && has_password=yes; } || true
    IFS='|' read -r snapshot missing current is_streaming <<END
$seen
END
    [ "$current" = "$timeline" ] || timeline=$current switched='' switched_at=0 awaited=''
    if ! is_running; then
      start_receiver
      [ -e "$incoming/.archived" ] || archived=''
    fi
    if [ "$is_streaming" != t ] || [ -z "$has_password" ]; then
      rm -f "$ready"
      pause 1
      continue
    fi
    failures=0
    touch "$ready"
    archive_segments
    ! has_log || secure_commits "$snapshot" "$missing"
    [ $(($(date +%s) - sized_at)) -lt 300 ] || { note_size; sized_at=$(date +%s); }
    pause 4
  done
  rm -f "$ready"
  stop_child
}

run() {
  trap exit INT TERM
  trap 'rm -f "$ready" "$offered"; stop_child' EXIT
  rm -f "$ready" "$offered"
  if [ ! -d "$moved" ] && [ ! -e "$home" ] && [ -n "$(read_copied_token)" ]; then mark_moved lacks-base; fi # a replaced volume
  while :; do
    [ -d "$moved" ] || offer_seed
    locked delete_seed
    say "the operator has the data, and this pod receives the WAL from $PGHOST"
    receive_wal
  done
}

state() {
  if [ -d "$moved" ]; then echo archiving; elif [ -e "$offered" ]; then read_origin; fi
}

renew() {
  [ ! -d "$moved" ] && [ -e "$token" ] || die 'the volume has no data'
  write_token "${1:-$(read_origin)}"
  [ ! -e "$offered" ] || save_settings
}

take_back() {
  if [ ! -d "$moved" ]; then
    [ -e "$token" ] || die 'the pod is still starting'
    case $(read_origin):${1-} in single:* | returned:* | *:empty) renew && return ;; esac
    die "the operator has data, and the volume has other data, whose origin is: $(read_origin)"
  fi
  [ ! -e "$token" ] || [ "$(read_origin)" = returned ] || die 'the pod is still starting'
  rm -rf "$home" "$token" && mkdir "$home"
  {
    allow_connections false
    echo "select pg_terminate_backend(pid, 30000) from pg_stat_activity where datname <> 'postgres' and backend_type = 'client backend';"
  } | ask_primary >/dev/null
  # The checkpoint waits for sessions that were about to connect.
  left=$(echo "checkpoint; select count(*) from pg_stat_activity where datname <> 'postgres' and backend_type = 'client backend'" | ask_primary)
  [ "$left" = 0 ] || die "$left sessions have not ended"
  PGAPPNAME=sloth_return pg_basebackup --pgdata="$home/.new" --checkpoint=fast --no-manifest --no-password
  write_token returned
  mv -T "$home/.new" "$PGDATA" && sync "$home"
  rm -rf "$spool/log" && touch "$spool/lacks-base"
  mv -T "$moved" "$moved.new" && sync "$volume" && rm -rf "$moved.new"
}

case $1 in
run) run ;;
state) state ;;
renew) shift && locked renew "$@" ;;
take-back) shift && locked take_back "$@" ;;
esac
