# The copy of the cluster's state on a control-plane node, and the lock between computers.
#
# sloth.node_setup.state_copy puts these before it:
#   actions     the functions to call, in order
#   owner       `COMPUTER DESCRIPTION`, without quotes or backslashes
#   known       the ids of the runs whose copy may be replaced
#   sum, name   the SHA-256 of the input, and the digest of the spec's files
#   borrows     whether the caller is the autoscaler, which may take a lock that another run has reserved
#   kubectl, expiry, patience, evicts, folder, stamps, inventory, lock_file
# shellcheck shell=sh disable=SC2154
export LC_ALL=C PATH="/usr/local/lib/sloth/bin:$PATH:/usr/local/bin"
umask 077
leases=/apis/coordination.k8s.io/v1/namespaces/kube-system/leases

read_head() {
  head=''
  [ ! -e "$folder/state" ] || read -r head <"$folder/state"
}

report() {
  read_head
  echo "head=$head"
  for file in "$folder"/files.*; do [ ! -e "$file" ] || echo "${file##*/}=yes"; done
}

# A lock of the same computer is a dead run's: its store admits one run at a time.
is_other() { [ -n "$1" ] && [ "${1%% *}" != "${owner%% *}" ]; }

# A time far ahead is that of a wrong clock, and must not lock for ever.
is_recent() {
  age=$(($(date +%s) - ${1:-0}))
  [ "${age#-}" -lt "$expiry" ]
}

refuse() {
  echo "holder=${1#* }"
  report
  exit 0
}

read_lock() {
  renewed='' holder=''
  [ ! -e "$1" ] || read -r renewed holder <"$1"
}

look() {
  read_lock "$lock_file.reserved"
  if [ "${holder:-$owner}" != "$owner" ] && is_recent "$renewed"; then
    [ -n "$borrows" ] || refuse "$holder"
    echo reserved=yes
  fi
  read_lock "$lock_file"
  ! { is_other "$holder" && is_recent "$renewed"; } || refuse "$holder"
}

lock() {
  exec 9<"$stamps"
  flock -w "$patience" 9 || exit
  look
  echo "$(date +%s) $owner" >"$lock_file"
  exec 9<&-
}

unlock() {
  read_lock "$lock_file"
  is_other "$holder" || rm -f "$lock_file"
}

reserve() { echo "$(date +%s) $owner" >"$lock_file.new" && mv "$lock_file.new" "$lock_file.reserved"; }

unreserve() {
  read_lock "$lock_file.reserved"
  [ "$holder" != "$owner" ] || rm -f "$lock_file.reserved"
}

# shellcheck disable=SC2086
ask_api() { timeout "$patience" $kubectl "$@"; }

read_lease() {
  found=$(ask_api get lease sloth -n kube-system --ignore-not-found \
    -o 'jsonpath={.metadata.resourceVersion}|{.spec.renewTime}|{.spec.holderIdentity}' 2>/dev/null </dev/null) || return
  version=${found%%|*} found=${found#*|}
  renewed=${found%%|*} holder=${found#*|}
  [ -z "$evicts" ] || holder=''
}

# With the version, the API server lets only one of two writers win.
write_lease() {
  if [ -n "$version" ]; then set -- "$1" replace "$leases/sloth"; else set -- "$1" create "$leases"; fi
  printf '{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "sloth", "resourceVersion": "%s"},
    "spec": {"holderIdentity": "%s", "leaseDurationSeconds": %s, "renewTime": "%s"}}' \
    "$version" "$1" "$expiry" "$(date -u +%FT%T.000000Z)" | ask_api "$2" --raw "$3" -f - >/dev/null 2>&1
}

take_lease() {
  for _ in 1 2; do # whoever loses reads the winner's name
    read_lease || return 0
    ! { is_other "$holder" && is_recent "$(date -d "$renewed" +%s)"; } || refuse "$holder"
    ! write_lease "$owner" || { echo lease=held; return 0; }
  done
}

free_lease() {
  for _ in 1 2; do # a renewal that had timed out may arrive in between
    read_lease || return 0
    if [ -z "$version" ] || is_other "$holder" || write_lease ''; then return 0; fi
  done
}

receive() {
  [ ! -e "$inventory" ] || grep -qx "made $folder" "$inventory" || echo "made $folder" >>"$inventory"
  new=$folder/.new.$$
  mkdir -p "$folder" && cat >"$new" && echo "$sum  $new" | sha256sum -c --status && sync "$new" && mv -fT "$new" "$folder/$1" &&
    sync "$folder" && return
  rm -f "$new"
  echo unstored=yes
  return 1
}

store_files() { receive "files.$name"; }

store() {
  read_head
  case " $known " in *" ${head%% *} "*) ;; *) [ -z "$head" ] || return 0 ;; esac
  receive state || return 0
  [ -e "$folder/files.$name" ] || return 0
  for file in "$folder"/files.*; do [ "$file" = "$folder/files.$name" ] || rm -f "$file"; done
}

# A host that was cleaned or reinstalled knows nothing, and gets no secret.
[ -d "$stamps" ] || {
  case $actions in *unlock*) unlock ;; esac
  exit 0
}
for action in $actions; do "$action"; done
report
