#!/bin/sh
# Keeps backups on this node's own disk, without filling it. Written by sloth: docs/reference/backup.md.
# As the sender of a schedule it has the options of send_folder.sh, and these:
#   --prepare KIB   deletes old backups to make room for a new one, and fails if a snapshot of that size would fill the disk
#   --watch         deletes backups whenever the kubelet is about to evict pods
set -u
umask 077
export LC_ALL=C PATH=/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin
to=/var/lib/sloth/backup/stored
eviction_percent=@PERCENT@ eviction_kib=@KIB@ # of the spec
default_percent=@DEFAULT@ large_kib=@LARGE@ # this share and the margins count only so much of a disk
mkdir -p "$to" || exit 1

# PERCENT: prints the KiB that can be written before the disk is so many percent from the kubelet's threshold.
measure_margin() {
  df -Pk "$to" | awk -v percent="$eviction_percent" -v kib="$eviction_kib" -v margin="$1" -v least="$default_percent" -v large="$large_kib" '
    function max(a, b) { return a > b ? a : b }
    NR == 2 { one = ($2 < large ? $2 : large) / 100; printf "%.0f\n", $4 - max(max(kib, $2 * percent / 100), least * one) - margin * one }'
}
# PERCENT: the same, within the backups' share of the disk.
measure_room() {
  share=$(($(df -Pk "$to" | awk 'NR == 2 {print $2}') / 5 - $(du -sk "$to" | cut -f1))) margin=$(measure_margin "$1")
  echo $((share < margin ? share : margin))
}
list_files() { find "$to" -name '*-????????T??????Z.*' -printf '%f %k\n'; }
list_backups() { list_files | cut -d. -f1 | sort -u; }
delete_backup() { echo "backup: deleting $1 to free disk space" >&2; rm -f "$to/$1.json" "$to/$1".*; }

# Prints the backups that have data which no newer backup has. These are the newest complete backup, or else the newest, and
# from the last seven days the newest copy and the newest consistent copy of each volume, and its last copy before it shrank.
find_best() {
  for name in $(list_backups); do head -q -n 1 "$to/$name.json" 2>/dev/null; done | jq -rs '
    (map(.taken) | max) as $newest
    | (max_by([(.volume_problems // {}) == {}, .taken]).name // empty),
      ([.[] | select(.taken > $newest - 7 * 86400) | {name, taken} as $backup | .volumes[]? | . + $backup]
        | group_by(.volume)[] | sort_by(-.taken) | .[0].size as $size
        | (.[0], map(select(.in_use | not))[:1][], map(select(.size > 4 * $size))[:1][]).name)' | sort -u
}
list_others() { list_backups | grep -vxF "$1"; }
# NAMES: succeeds if deleting these backups would free less than a hundredth of the disk, which prevents no eviction.
are_negligible() {
  list_files | awk -v names="$1" -v total="$(df -Pk "$to" | awk 'NR == 2 {print $2}')" \
    '{ sub(/[.].*/, "", $1) } index(names, $1) { sum += $2 } END { exit !(sum < total / 100) }'
}

case ${1-} in
'' | --probe | --locate | --tidy) ;;
--lacks) ;; # so that no backup is differential, and each can be deleted by itself
--list) [ ! -d "$to/$2" ] || ls "$to/$2" ;;
--delete) rm -f "$to/$2" ;;
--prepare)
  largest=$(list_files | awk '{ sub(/[.].*/, "", $1); sum[$1] += $2; if (sum[$1] > most) most = sum[$1] } END { print most + 0 }')
  best=$(find_best) || exit 1
  for name in $(list_others "$best"); do # old backups must not cause the warning of `sloth health`
    [ "$(measure_room 10)" -ge $((largest + largest / 4 + $2)) ] || delete_backup "$name"
  done
  [ "$(measure_margin 5)" -ge "$2" ] || { echo 'backup: the disk is too full for a backup; set spec.backup.to' >&2; exit 1; }
  ;;
--watch)
  while :; do
    if [ "$(measure_margin 3)" -lt 0 ]; then
      best=$(find_best)
      for name in $(list_others "$best"; are_negligible "$(echo "$best" | xargs)" || echo "$best"); do
        [ "$(measure_margin 3)" -ge 0 ] || delete_backup "$name"
      done
    fi
    sleep 5 || exit 0
  done
  ;;
--stream)
  trap 'rm -f "$part"' EXIT
  trap 'exit 1' HUP INT TERM
  part=$to/$2.part limit=$(($(measure_room 5) * 1024))
  head -c $((limit > 0 ? limit : 1)) >"$part" && sync "$part" || exit 1
  [ -s "$part" ] || exit 0
  [ "$(stat -c %s "$part")" -lt "$limit" ] || { echo "backup: no room for $2 on the control plane; set spec.backup.to" >&2; exit 1; }
  mv "$part" "$to/$2"
  ;;
*) ln "$2/$1.tar.gz.cms" "$to" && ln "$2/$1.json" "$to" && sync "$to" ;; # a link takes no more room
esac
