# shellcheck shell=sh
# Starts the PostgreSQL server of the template `postgres`. The arguments are options for the server.
# The image's entry point is not used: it mistakes a half-created database for a complete one, and sets the password only once.
set -eu
umask 077
volume=${PGDATA%/*/*} home=${PGDATA%/*}
major=${home##*/} spool=$volume/.sloth-backup-wal replay=$volume/.sloth-replay
die() { echo "$*" >&2; exit 1; }
# FOLDER DATABASE OPTION..: runs each line of stdin without a server, after a recovery if one is due. No setting makes it log the text.
run_sql() {
  folder=$1 database=$2
  shift 2
  postgres --single -D "$folder" --exit-on-error=on --default-transaction-read-only=off --log-statement=none \
    --log-min-error-statement=panic --log-min-duration-statement=-1 --log-min-duration-sample=-1 \
    --log-transaction-sample-rate=0 --pg_stat_statements.track=none "$@" "$database" >/dev/null
}

installed=$(postgres --version | sed 's/^[^0-9]*\([0-9]*\).*/\1/')
[ "$installed" = "$major" ] || die "the image has PostgreSQL $installed, but the version is $major"
# postmaster.pid cannot tell whether another pod has the data, as after a forced deletion.
exec 9>>"$volume/.lock"
flock -n 9 || die "another server still uses this volume"
rm -rf "$PGDATA/postmaster.pid" "$PGHOST"/.s.PGSQL.*
rm -rf "$volume"/.sloth-backup-[0-9a-f]* # of backups that lost their pod
escaped=$(printf %s "$POSTGRES_PASSWORD" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g')
unset POSTGRES_PASSWORD
[ ! -d "$volume/replicated" ] || die "CloudNativePG has the data of this database: apply the spec with \`replicas: 3\` first"
[ -n "${SLOTH_SEED-}" ] || rm -f "$volume/.sloth-seed" # a copy of the seed would lack the writes that follow

# Data that comes from CloudNativePG has the operator's settings. replicated.sh has saved those of a single server.
for data in "$PGDATA" "$home/restoring"; do
  [ -e "$data/custom.conf" ] && [ -d "$data/sloth-single" ] || continue
  chmod u+w "$data"/*.conf && cp "$data"/sloth-single/*.conf "$data" && sync "$data"/*.conf
  rm -f "$data/override.conf" "$data/custom.conf"
done

if [ -d "$replay" ]; then
  rm -rf "$spool" # the restored database must not add to the WAL archive of another history
  sh "${SLOTH_WAL%/*}/replay" run
fi

if [ ! -e "$PGDATA/PG_VERSION" ]; then
  for other in "$volume"/PG_VERSION "$volume"/*/PG_VERSION "$volume"/*/*/PG_VERSION; do
    [ ! -e "$other" ] || die "${other%/*} has data of PostgreSQL $(cat "$other"), so no database is created in $PGDATA"
  done
  rm -rf "$home/.new"
  initdb -D "$home/.new" --username=sloth_admin --encoding=UTF8 --data-checksums \
    --auth-local=trust --auth-host=scram-sha-256 --no-instructions
  echo 'host all all all scram-sha-256' >>"$home/.new/pg_hba.conf"
  # The application is always `postgres`, so every Secret fits every volume. In data without this file, that role is the superuser.
  echo sloth_admin >"$home/.new/sloth-superuser"
  # From PostgreSQL 15 on, the owner of a database owns this schema anyway. A dump is loaded into a copy of template0.
  for template in template0 template1; do
    [ "$major" != 14 ] || echo 'alter schema public owner to pg_database_owner' | run_sql "$home/.new" $template
  done
  printf '%s\n' 'create role postgres login createdb' 'create database app owner postgres' | run_sql "$home/.new" template1
  # The application may own the function of an event trigger, which would run with the permissions of the session.
  [ "$major" -lt 17 ] || echo 'alter role sloth_admin set event_triggers = off' | run_sql "$home/.new" template1
  sync "$home/.new/pg_hba.conf" "$home/.new/sloth-superuser"
  rm -rf "$spool" && mkdir "$spool" # an empty database waits for its first backup
  mv -T "$home/.new" "$PGDATA"
  sync "$home" "$volume"
fi

chmod 00700 "$PGDATA" # fsGroup opens it to the group, which the server refuses

own=$(for name in archive_mode archive_command archive_library wal_level; do postgres -C $name 2>/dev/null || true; done)
if echo "$own" | grep -Evqx '(off|replica|logical)?'; then
  rm -rf "$spool" # the owner's settings win
else
  sh "$SLOTH_WAL" prepare
  # The run without a server needs them too: its recovery would delete segments that wait for the archiver.
  set -- "$@" --archive-mode=on --archive-command="sh $SLOTH_WAL archive %p"
fi
{
  # Undoes what replicated.sh has done to the roles and databases. A replay may have brought that, so no file can tell.
  echo "do \$\$ begin if exists (select from pg_roles where rolname = 'sloth_app' and rolcanlogin) then" \
    "if 'postgres'::regrole::oid = 10 then alter role sloth_app nologin password null; else" \
    "alter role postgres nologin; alter role postgres rename to sloth_operator; alter role sloth_app rename to postgres; end if;" \
    "alter role sloth_admin password null; update pg_database set datallowconn = true where not datistemplate; end if; end \$\$"
  printf "alter role postgres password E'%s'\n" "$escaped"
  # Restored data may lack the role as which the programs in this pod connect. Without a password, it opens only the local socket.
  echo "do 'begin if to_regrole(''$PGUSER'') is null then create role $PGUSER login superuser; end if; end'"
} | run_sql "$PGDATA" template1 "$@"
extensions=${SLOTH_WAL%/*}/extensions
[ ! -e "$extensions" ] || run_sql "$PGDATA" app "$@" <"$extensions" || echo 'sloth: the server starts without some extensions' >&2
# The subshell ends at once, because the server would take the end of an unknown child process for a crash.
(sh "$SLOTH_WAL" watch $$ </dev/null >/dev/null 2>&1 9>&- &)
exec postgres -k "$PGHOST" "$@"
