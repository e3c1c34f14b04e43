# shellcheck shell=sh
# Does the part of serve_volume.sh for a database of the template `postgres`. Written by sloth: docs/reference/backup-databases.md.
# Usage: WORK-FOLDER VOLUME-FOLDER VERB [ARGUMENT..]. Prints encrypted data, if any, and writes one line to WORK-FOLDER/answer.
#   base TOKEN         the base backup that copy_postgres.sh offers. Answer: `BYTES LOG,LAST-SEGMENT,TIME`
#   next LOG SEGMENT   deletes that log up to this segment, and packs the next ones.
#                      Answer: `LOG NEED SAFE FIRST LAST TIME`. All commits up to SAFE are in segments that the server has finished.
#                      NEED says why a base backup is due: `new` or `dropped`. It is `off` if the server does not archive
#   based LOG          notes that a stored backup has a base for that log
#   end LOG            ends that log, so that a base backup is due
# A `-` stands for nothing. The pod can change its volume at any time, so this follows no link, and reads names instead of files.
set -u
export LC_ALL=C
own=${0%/*} work=$1 top=$(realpath "$2") verb=$3
shift 3
segment='[0-9A-F]\{24\}'
max_segments=8 # of a batch
switch=20      # seconds: archive_timeout

die() { echo "$*" >&2; exit 1; }
enter() { cd -P "$top/$1" 2>/dev/null && [ "$(env pwd -P)" = "$top/$1" ]; }
list() { find . -maxdepth 1 -type f -regextype grep -regex "\./$1" -printf '%f\n' | sort; }
answer() { echo "$*" >"$work/answer"; }

# Sets $log to the name of the log that is under way, and enters its folder.
find_log() {
  log=''
  ! enter .sloth-backup-wal/log || log=$(list 'name-[-.0-9a-zTZ]*' | sed -n '1s/^name-//p')
  : "${log:=-}"
}

number_segment() { echo $((0x${1%????????} * 256 + 0x${1#????????????????})); }

# Prints the first waiting segments, up to a gap: the name of a batch promises every segment between its first and its last.
list_batch() {
  list "$segment" | head -n $max_segments | while read -r name; do
    number=$(number_segment "$name")
    [ "$number" = "${expected:-$number}" ] || break
    echo "$name"
    expected=$((number + 1))
  done
}

# An empty directory names the last stored segment, because mkdir follows no link.
list_stored() { find . -maxdepth 1 -type d -regextype grep -regex "\./stored-$segment" -printf '%f\n' | sort; }

# Succeeds if segments are missing before the segment $1, as after pg_resetwal. No replay could get past that gap.
follows_gap() {
  stored=$(list_stored | tail -n 1)
  [ -n "$stored" ] && [ "$(number_segment "$1")" -gt $(($(number_segment "${stored#*-}") + 1)) ]
}

end_log() { mv -T "name-$log" ../lacks-base; }

# COMMAND..: prints its output, compressed and encrypted.
seal() {
  openssl x509 -in "$own/certificate.pem" -pubkey -noout >"$work/key.pem" || exit 1
  ssh-keygen -i -m PKCS8 -f "$work/key.pem" >"$work/recipient" || exit 1
  { "$@" && touch "$work/packed"; } | { zstd -1 -q -c && touch "$work/compressed"; } | age -R "$work/recipient" || exit 1
  [ -e "$work/packed" ] && [ -e "$work/compressed" ] || exit 1
}

# The data of a database with `replicas` is elsewhere, so its pod writes the size into a name.
measure_database() {
  {
    du -sk --exclude=pg_wal --exclude=pgsql_tmp "$top"/[1-9][0-9] 2>/dev/null
    (enter replicated && list 'kib-[0-9]\{1,12\}' | cut -d- -f2)
  } | awk '{sum += $1} END {printf "%.0f", sum * 1024}'
}

read_base() {
  size=$(measure_database)
  perl "$own/read-base" "$work/base" &
  echo "$size $!" >"$work/reader"
  wait $!
}

base() {
  if ! enter ".sloth-backup-$1" || [ -z "$(find . -maxdepth 1 -type p)" ]; then die 'the database has left no copy in its volume'; fi
  seal read_base
  read -r size last <"$work/base"
  find_log
  answer "$size $log,$last,$(($(date +%s) + 1))"
}

next() {
  enter .sloth-backup-wal || { answer '- off - - - -'; return; }
  need=-
  [ ! -e lacks-base ] || need=new
  [ ! -e dropped ] || need=dropped
  # The archiver may lag behind. With `replicas`, the time of the file `secured` says how far.
  safe=$({
    date +%s
    find "$top"/*/docker/pg_wal/archive_status "$top/replicated" \( -name '*.ready' -o -name secured \) -printf '%Ts\n' 2>/dev/null
  } | sort -n | head -n 1)
  find_log
  [ "$log" != - ] || { answer "- $need - - - -"; return; }
  if [ "$log" = "$1" ]; then
    mkdir -m 755 "stored-$2" 2>/dev/null
    list_stored | sed '$d' | xargs -r rmdir
    list "$segment" | awk -v last="$2" '$0 "" <= last ""' | xargs -r rm -f && sync . || exit 1
  fi
  list_batch >"$work/segments"
  [ -s "$work/segments" ] || { answer "$log $need $((safe - switch)) - - -"; return; }
  first=$(head -n 1 "$work/segments") last=$(tail -n 1 "$work/segments")
  if follows_gap "$first"; then end_log && answer '- new - - - -'; return; fi
  time=$(stat -c %Y "$last") || exit 1
  # The label tells a restore how much room the replay needs. tar ignores it when it unpacks.
  seal tar --label="database-bytes=$(measure_database)" --sparse --numeric-owner --no-recursion -cf - -T "$work/segments"
  answer "$log $need - $first $last $time"
}

case $verb in
base) base "$@" ;;
next) next "$@" ;;
based)
  find_log
  if [ "$log" = "$1" ] && enter .sloth-backup-wal; then rm -f lacks-base dropped; fi
  answer - ;;
end)
  find_log
  [ "$log" != "$1" ] || end_log
  answer - ;;
*) die 'the request is of an unknown kind' ;;
esac
