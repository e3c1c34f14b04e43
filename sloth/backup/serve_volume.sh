#!/bin/sh
# Answers one request of a control-plane node about the encrypted copy of a volume. Written by sloth: docs/guide/backup.md.
# Request: the line `KIND[,URL] NODE UNIX-SECONDS SOURCE [BACKUP[,PLAN][.LIST.NEW.BASE]]`, and a line with its signature.
# SOURCE is base64, of a folder's path or of `POD-UID VOLUME`. LIST, NEW and BASE are for pack_volume.sh; `-` stands for none.
# A PLAN allows a pause. It is base64 of a line with the UIDs of the writing pods, and `SOURCE LIST.NEW.BASE` for each other volume of these
# pods. Those volumes are staged during this request, so that one pause covers all.
#   sloth-volume     packs the source, and sends the copy. It sends the staged copy instead, if there is one
#   sloth-whole      the same for a node that goes: with what restores have set aside there
#   sloth-part       the same for its folder .sloth-backup-BACKUP alone, which a schedule of sloth 0.3.0 has written
#   sloth-wal        sends a database's base backup or log. The words after SOURCE are for wal/serve_log.sh
#   sloth-stage      packs it onto a disk of this node, if one has room
#   sloth-staged     sends that copy, and deletes it
#   sloth-route      says whether this node can upload to the URL
#   sloth-progress   says `DONE TOTAL`, in bytes, of one of these
#   sloth-done       deletes what is left of BACKUP, and ends this service unless a schedule needs it
# Answer: the copy, if any, then 512 bytes `sloth-end EXIT-CODE SHA-256 MESSAGE`. This node needs only public keys for it.
# The message of a complete copy is the volume's size. If the request has a LIST, even `-`, the copy's role and its CRC follow,
# and then the reason why a copy with changed files was not made consistent.
# With a URL, in base64, upload_parts.sh sends the copy to that object, and its messages take the copy's place. The CRC is then `-`.
# With --local, the request is from a job of this node, and needs no signature. Keys and programs are the files beside this one.
set -u
umask 077
export LC_ALL=C PATH=/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin
own=${0%/*}
stages=/var/lib/sloth/backup/staged
lists=/var/lib/sloth/backup/lists
unit=sloth-backup-volumes.service
reserve=20 # percent of a disk that stay free, of at most 100 GiB; a kubelet evicts pods below 5 to 15
max_companion_gib=50 # of a volume that is staged for the pause of another
finish() { printf '%-512.512s' "sloth-end $*"; exit 0; }
refuse() { finish 1 - "$1"; }

find_folder() {
  case $source in
  /*) printf '%s\n' "$source" ;;
  *) sh "$own/find-mount" "${source% *}" "${source#* }" ;;
  esac
}

# The workload can make its folder a link at any time. So this enters it, checks where it is, and uses its name no more.
pack_folder() (
  top=$folder
  if [ "$kind" = sloth-part ]; then
    part=$(realpath "$folder")/.sloth-backup-$backup
    if ! cd -P "$part" 2>/dev/null || [ "$(env pwd -P)" != "$part" ] || [ -z "$(ls)" ]; then
      echo 'the database has left no copy in its volume' >&2
      exit 1
    fi
    top=.
  fi
  if mkdir -p "$lists"; then
    find "$lists" -mindepth 1 -maxdepth 1 -mtime +8 -exec rm -rf {} + # no base is used for so long
    [ "${list:--}" = - ] || export LIST="$lists/$list" NEW="$new" BASE="$base"
  fi
  [ "$kind" != sloth-volume ] || [ ! -e "$stage.since" ] || export SINCE="$stage.since"
  exec sh "$own/pack" "$top" "$(cat "$own/certificate.pem")" "$work/reader"
)

# Prints the copy, and writes its exit code and its message to $work/result.
pack() {
  pack_folder 2>"$work/said" </dev/null
  status=$?
  # What is left of a mount that has ended meanwhile is an empty folder.
  find_folder >/dev/null 2>>"$work/said" || status=1
  case $status in
  0 | 4 | 5) echo "$status $(cat "$work/reader.summary")" ;;
  3) echo "$status $(cat "$work/reader.summary")" && tail -n 1 "$work/said" | grep -v '^tar: ' ;;
  *) printf '1 %s\n' "$(head -n 1 "$work/said")" ;;
  esac >"$work/result"
}

# shellcheck disable=SC2329,SC2086  # `send` calls it; $words are several
read_database() {
  if sh "$own/wal" "$work" "$folder" $words 2>"$work/said" </dev/null; then
    echo "0 $(cat "$work/answer")" >"$work/result"
  else
    printf '1 %s\n' "$(head -n 1 "$work/said")" >"$work/result"
  fi
}

# shellcheck disable=SC2329  # `send` calls it
read_staged() {
  cat "$stage.copy" &
  echo "$(stat -Lc %s "$stage.copy") $!" >"$work/reader"
  wait $! && cp "$stage.result" "$work/result" || echo '1 the packed copy could not be read' >"$work/result"
  delete_staged -path "$stage.copy"
}

# Copies stdin to stdout and to descriptors 3 and 4. tee would move only 8 KiB at a time. 1031 is F_SETPIPE_SZ.
triplicate() {
  perl -e '
    open my $digest, ">&=3" and open my $crc, ">&=4" or exit 1;
    fcntl $_, 1031, 1 << 20 for *STDIN, $digest, $crc;
    while (my $count = sysread(STDIN, my $bytes, 1 << 19) // exit 1) {
      syswrite($_, $bytes) == $count or exit 1 for *STDOUT, $digest, $crc;
    }'
}

# Answers with the output of the function $1. The SHA-256 is the manifest's; the control plane compares only the cheaper CRC.
send() {
  mkfifo "$work/to-digest" "$work/to-crc" || refuse '/dev/shm is full'
  openssl dgst -sha256 -r <"$work/to-digest" >"$work/digest" &
  if [ -n "$url" ]; then
    echo - >"$work/crc" # each part has an MD5
    { "$1" 4<&- | sh "$own/upload" send "$url" "$lists" 3>"$work/to-digest"; } 4<&0 || refuse 'the upload of the copy was interrupted'
  else
    cksum <"$work/to-crc" >"$work/crc" &
    "$1" | triplicate 3>"$work/to-digest" 4>"$work/to-crc" || exit 1
  fi
  wait
  { read -r status said; read -r reason; } <"$work/result"
  { read -r digest _ <"$work/digest" && read -r crc _ <"$work/crc"; } || refuse 'the copy could not be hashed'
  [ "$status" != 1 ] || refuse "$said"
  [ -n "$list" ] || finish "$status" "$digest" "${said%% *}"
  finish "$status" "$digest" "$said" "$crc" "$reason"
}

measure_spare_kib() { df -Pk "$1" | awk -v reserve="$reserve" 'NR == 2 {printf "%.0f\n", $4 - ($2 < 104857600 ? $2 : 104857600) * reserve / 100}'; }

stage() {
  home=$stages
  # Large volumes often have a disk of their own.
  parent=$(dirname "$folder")
  if [ "$folder" = "$source" ] && [ "$(stat -Lc %d "$parent")" != "$(stat -Lc %d "$home")" ]; then
    [ "$(measure_spare_kib "$parent")" -le "$(measure_spare_kib "$home")" ] || home=$parent
  fi
  spare=$(measure_spare_kib "$home")
  [ "$spare" -gt 0 ] && file=$(mktemp -p "$home" .sloth-staged-XXXXXXXX) && ln -sf "$file" "$stage.copy" || return
  # The stream of a set's first volume is silent meanwhile, and times out after an hour.
  [ -z "${SET-}" ] || export MAX_KIB=$((spare < max_companion_gib << 20 ? spare : max_companion_gib << 20))
  # Nobody knows how well it compresses, so it is cut off where the room ends.
  pack | head -c "${spare}K" >"$file" || return
  [ "$(stat -c %s "$file")" -lt $((spare * 1024)) ] && ! grep -q '^1' "$work/result" && cp "$work/result" "$stage.result"
}

name_stage() { echo "$stages/$backup.$(echo "$1" | sha256sum | cut -c1-32)"; }

# Prepares the directory of pause_pods.sh. A volume that finds no room for staging is checked against its file `.since` later.
begin_set() {
  export SET="$work/set" SCRATCH="$lists/$backup.pause" RESERVE="$reserve"
  mkdir "$SET" && echo "$plan" | base64 -d >"$SET/plan" && head -n 1 "$SET/plan" >"$SET/pods" || return
  ! grep -q '[^-0-9a-f ]' "$SET/pods" || return
  tail -n +2 "$SET/plan" | while read -r other order; do
    touch "$(name_stage "$other").since"
    echo "$node $other $backup.$order"
  done >"$SET/requests"
}

# Deletes the staged copies that pass these tests of find(1).
delete_staged() {
  find "$stages" -name '*.copy' "$@" | while read -r link; do rm -f "$(readlink "$link")" "${link%.copy}.result" "$link"; done
}

work=$(mktemp -d -p /dev/shm) || refuse '/dev/shm is full'
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM PIPE
# The connection stays open after a request with a URL, so this reads no more than two lines.
perl -e 'alarm 20; $_ = ""; 1 while tr/\n// < 2 and sysread STDIN, $_, 65536 - length, length; print' >"$work/request"
sed -n 1p "$work/request" >"$work/line"
sed -n 2p "$work/request" | base64 -d >"$work/signature" 2>/dev/null
[ "${1-}" = --local ] ||
  openssl dgst -sha256 -verify "$own/signer.pem" -signature "$work/signature" "$work/line" >/dev/null 2>&1 ||
  refuse 'the request has no valid signature'
read -r kind node time encoded backup <"$work/line"
url=''
case $kind in *,*) url=$(echo "${kind#*,}" | base64 -d) kind=${kind%%,*} ;; esac
[ "$kind" != sloth-wal ] || words=$backup backup=-.-
IFS=. read -r backup list new base <<END
$backup
END
IFS=, read -r backup plan <<END
$backup
END
case $list$new$base in *[!0-9a-f-]*) refuse 'the request is malformed' ;; esac
[ "$node" = @NODE@ ] || refuse 'the request is not for this node'
age=$(($(date +%s) - time))
[ "${age#-}" -le 600 ] || refuse "the clocks of the nodes differ by ${age#-} s"

source=$(echo "$encoded" | base64 -d 2>/dev/null)
stage=$(name_stage "$encoded")
mkdir -p "$stages" ${url:+"$lists"}
[ -z "$plan" ] || begin_set || refuse 'the request is malformed'
[ "$kind" != sloth-volume ] || [ ! -e "$stage.result" ] || kind=sloth-staged
[ "$kind" != sloth-whole ] || { kind=sloth-volume; export WHOLE=yes; }
case $kind in sloth-volume | sloth-part | sloth-stage | sloth-wal) folder=$(find_folder 2>&1) || refuse "$folder" ;; esac
case $kind${words-} in sloth-volume | sloth-part | sloth-stage | sloth-staged | sloth-walbase*) ln -sf "$work/reader" "$stages/reader" ;; esac
case $kind in
sloth-volume | sloth-part) send pack ;;
sloth-staged) send read_staged ;;
sloth-wal) send read_database ;;
sloth-stage)
  delete_staged ! -name "$backup.*" -mmin +1440 # of a backup whose node has died
  stage && finish 0 -
  delete_staged -path "$stage.copy"
  refuse 'the copy could not be packed onto a disk' ;;
sloth-route)
  obstacle=$(sh "$own/upload" check "$url" "$lists" 2>&1) && [ -z "$obstacle" ] && finish 0 -
  refuse "$obstacle" ;;
sloth-progress)
  { read -r total reader <"$stages/reader"; } 2>/dev/null || refuse 'nothing is being read'
  finish 0 - "$(sed -n 's/^wchar: //p' "/proc/$reader/io" 2>/dev/null || echo "$total")" "$total" ;;
sloth-done)
  delete_staged -name "$backup.*"
  rm -rf "$stages/$backup".*.since "$lists/$backup".pause-*
  [ -e "/etc/systemd/system/$unit" ] || systemctl stop --no-block "$unit" 2>/dev/null
  finish 0 - ;;
*) refuse 'the request is of an unknown kind' ;;
esac
