#!/bin/sh
# Install sloth from this source tree, with its pinned libraries, into a folder of its own: install.sh PYTHON FOLDER [ROOT]
# The Debian package, the PKGBUILD and the Homebrew formula all use it. ROOT is where the files go while a package is made.
# The container image sets PINS, other libraries, and TRIM, a script that deletes some of their files.
set -eu
python=$1 folder=$2 root=${3:-}
place=$root$folder
cd "$(dirname "$0")/../.."
"$python" -m venv --without-pip "$place"
add() {
    "$python" -m pip --python "$place/bin/python" install --quiet --disable-pip-version-check --no-compile "$@"
}
add --require-hashes --only-binary :all: -r "${PINS:-requirements/package.txt}"
add --no-deps .
[ -z "${TRIM:-}" ] || sh "$TRIM" "$place"
# Compiled here, not at each start by users who may not write there; valid whatever times a package gives the files.
"$place/bin/python" -m compileall -q ${root:+-s "$root"} --invalidation-mode unchecked-hash "$place/lib" || true
# Nothing of this machine stays: no path of ROOT, no commands of the libraries.
find "$place" -name direct_url.json -delete
sed -i.old '/^command = /d' "$place/pyvenv.cfg"
find "$place/bin" -type f -delete
rm -rf "$place/pyvenv.cfg.old" "$place/include"
for name in sloth kubectl-sloth; do
    printf '#!%s/bin/python\nfrom sloth.cli.entry import run\n\nrun()\n' "$folder" > "$place/bin/$name"
    chmod 755 "$place/bin/$name"
done
