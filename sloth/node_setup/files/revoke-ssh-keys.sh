# shellcheck shell=sh
# Makes sshd refuse a list of keys for every account, also if cloud-init writes one back from the machine's user-data.
list=@LIST@
keys=@KEYS@
setting=/etc/ssh/sshd_config.d/zz-sloth-revoked-keys.conf
sshd=$(command -v sshd || echo /usr/sbin/sshd)

# Arguments: a file and its text. After a power cut, it has all of the old text or all of the new.
write_whole() {
  printf '%s\n' "$2" >"$1.new" && chmod 644 "$1.new" && sync "$1.new" && mv -fT "$1.new" "$1" && sync "${1%/*}"
}

# Prints the list that sshd would use. Arguments: options of sshd.
read_list() {
  settings=$("$sshd" -T "$@") && printf '%s\n' "$settings" | sed -n 's/^revokedkeys //ip'
}

# The first value counts, and the file may end in a Match block. A copy replaces the file once sshd has accepted it.
prepend_setting() {
  config=$(readlink -f /etc/ssh/sshd_config) || return
  copy=$config.sloth-new
  cp -aT --remove-destination "$config" "$copy" &&
    { echo "RevokedKeys $list" && cat "$config"; } >"$copy" &&
    [ "$(read_list -f "$copy")" = "$list" ] &&
    sync "$copy" && mv -fT "$copy" "$config" && sync "${config%/*}"
}

# If its list is missing or damaged, sshd refuses every key. So the list is on the disk before the setting is.
write_whole "$list" "$keys" || exit
mkdir -p /run/sshd "${setting%/*}" || exit
present=$(read_list) || exit
# sshd reads only one list, so ours would lift the revocations of the machine's owner.
case $present in
'' | none | "$list") ;;
*) exit 0 ;;
esac
write_whole "$setting" "RevokedKeys $list" || exit
# Not every sshd_config includes that folder.
[ "$(read_list)" = "$list" ] || prepend_setting
if [ "$(read_list)" != "$list" ]; then
  echo "sshd does not use the list: add 'RevokedKeys $list' as the first line of its configuration" >&2
  exit 1
fi
@RELOAD@
