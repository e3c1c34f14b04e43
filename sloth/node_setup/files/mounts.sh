# FOLDER: prints the mount points below it, the deepest first. `rm -r` would go through them
# into the data of volumes. The kernel knows only real paths, and findmnt escapes blanks and other bytes.
mounts_below() {
  top=$(realpath -e "$1" 2>/dev/null) || return 0
  findmnt -rn -o TARGET | sort -r | while read -r point; do
    case $point in *\\*) point=$(env printf %b "$point") ;; esac
    case $point in "$top"/*) printf '%s\n' "$point" ;; esac
  done
}
