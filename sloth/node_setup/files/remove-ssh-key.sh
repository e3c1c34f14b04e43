# shellcheck shell=sh
# Removes a public key from the authorized_keys of every account: clouds also give it to root, or to a user of the image.
key=@KEY@

# Arguments: the user who edits, and the file. sed replaces it whole, so a full disk cannot empty it.
remove_key() {
  [ -f "$2" ] && runuser -u "$1" -- grep -qsF "$key" "$2" || return 0
  runuser -u "$1" -- sed -i --follow-symlinks "\\|$key|d" "$2" && sync "$2"
}

remove_key root "$(getent passwd "${SUDO_USER:-root}" | cut -d: -f6)/.ssh/authorized_keys" || exit
# The others edit their own files: root must not follow their links.
while IFS=: read -r user _ _ _ _ home _; do
  remove_key "$user" "$home/.ssh/authorized_keys" </dev/null || exit
done </etc/passwd
