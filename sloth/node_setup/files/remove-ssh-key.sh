# shellcheck shell=sh
# Removes a public key from the authorized_keys of every account: clouds also give it to root, or to a user of the image.
key=@KEY@

# Arguments: the user who edits, and the file. A copy replaces it, so neither a full disk nor a power cut can empty it.
remove_key() {
  [ -f "$2" ] && runuser -u "$1" -- grep -qsF "$key" "$2" || return 0
  file=$(readlink -f "$2") || return
  copy=$file.sloth-new
  runuser -u "$1" -- cp -aT --remove-destination "$file" "$copy" &&
    runuser -u "$1" -- sed -i "\\|$key|d" "$copy" &&
    runuser -u "$1" -- sync "$copy" &&
    runuser -u "$1" -- mv -fT "$copy" "$file" &&
    sync "${file%/*}"
}

remove_key root "$(getent passwd "${SUDO_USER:-root}" | cut -d: -f6)/.ssh/authorized_keys" || exit
# The others edit their own files: root must not follow their links.
while IFS=: read -r user _ _ _ _ home _; do
  remove_key "$user" "$home/.ssh/authorized_keys" </dev/null || exit
done </etc/passwd
