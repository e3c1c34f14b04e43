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

# If its list is missing or damaged, sshd refuses every key. So the list is on the disk before the setting is.
write_whole "$list" "$keys" || exit
mkdir -p /run/sshd "${setting%/*}" || exit
settings=$("$sshd" -T) || exit
# sshd reads only one list, so ours would lift the revocations of the machine's owner.
case $(printf '%s\n' "$settings" | sed -n 's/^revokedkeys //ip') in
'' | none | "$list") ;;
*) exit 0 ;;
esac
write_whole "$setting" "RevokedKeys $list" || exit
@RELOAD@
