#!/bin/sh
# Run an OpenSSH program with $HOME as its home directory, for any user ID. The container image links ssh, scp and the others to this script.
# OpenSSH takes the home directory from /etc/passwd, and refuses to run for a user ID that is not listed there. nss_wrapper shows it
# another file. This is not done in the entry point, because CI systems and `docker exec` bypass the entry point.
set -eu
program=/usr/bin/${0##*/}
uid=$(id -u)
account=$(getent passwd "$uid") || account=
account_home=$(printf '%s\n' "$account" | cut -d: -f6)
home=${HOME:-${account_home:-/home/sloth}}
[ "$home" != "$account_home" ] || exec "$program" "$@"

# The name is the default for logins, so it is the same as that of `local_user` in sloth/contracts/read_user_ssh_config.py.
name=${account%%:*}
entry="${name:-${LOGNAME:-${USER:-root}}}:x:$uid:$(id -g)::$home:/bin/sh"
# The file must outlive this script. Equal entries share a file, so that files do not accumulate.
file=.passwd-$(printf '%s' "$entry" | sha256sum | cut -c1-16)
# /dev/shm is writable even if the root file system is read-only.
for directory in /dev/shm "${TMPDIR:-/tmp}" "$home"; do
    draft=$(mktemp "$directory/$file.XXXXXX" 2> /dev/null) || continue
    # Always replace the file: another user could have created it.
    if printf '%s\n' "$entry" > "$draft" && mv -fT "$draft" "$directory/$file"; then
        export LD_PRELOAD="libnss_wrapper.so${LD_PRELOAD:+ $LD_PRELOAD}" NSS_WRAPPER_PASSWD="$directory/$file" NSS_WRAPPER_GROUP=/etc/group
        exec "$program" "$@"
    fi
    rm -f "$draft"
done
echo "${0##*/}: user $uid needs a writable /dev/shm, ${TMPDIR:-/tmp} or $home" >&2
exit 255
