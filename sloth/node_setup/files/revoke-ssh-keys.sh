# shellcheck shell=sh
# Makes sshd refuse a list of keys for every account, also if cloud-init writes one back from the machine's user-data.
list=@LIST@
setting=/etc/ssh/sshd_config.d/zz-sloth-revoked-keys.conf
sshd=$(command -v sshd || echo /usr/sbin/sshd)

mkdir -p /run/sshd "${setting%/*}" || exit
settings=$("$sshd" -T) || exit
# sshd reads only one list, so ours would lift the revocations of the machine's owner.
case $(printf '%s\n' "$settings" | sed -n 's/^revokedkeys //ip') in
'' | none | "$list") ;;
*) exit 0 ;;
esac
# Without its list, sshd refuses every key. So the list is on the disk before the setting is.
echo "RevokedKeys $list" >"$setting.new" && sync "$list" "${list%/*}" "$setting.new" && mv "$setting.new" "$setting" || exit
systemctl reload ssh 2>/dev/null || systemctl reload sshd
