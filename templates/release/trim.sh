#!/bin/sh
# Delete from the container image's libraries what sloth never loads: trim.sh FOLDER
set -eu
cd "$1"/lib/python3*/site-packages
# The SDK of AWS has 250 MB for all services. It imports them lazily, but wants to find each one's package.
used=$(cat sloth/providers/aws/*.py | grep -oE '\baws\.[a-z0-9]+' | cut -d. -f2 | sort -u)
for service in pulumi_aws/*/; do
    printf '%s\n' $used config | grep -qx "$(basename "$service")" || find "$service" -type f ! -name __init__.py -delete
done
# Most of the rest is documentation.
"$1/bin/python" -OO -m compileall -q -b pulumi_aws pulumi_hcloud
find pulumi_aws pulumi_hcloud -name '*.py' -delete
# Of botocore's descriptions of all services, sloth needs load balancers, keys and the ways to log in.
for service in botocore/data/*/; do
    case $(basename "$service") in elbv2 | kms | signin | sso | sso-oidc | sts) ;; *) rm -r "$service" ;; esac
done
# Pulumi starts its debugger only for programs that are not inline.
rm -rf debugpy debugpy-*
# Byte code is enough. sloth keeps its source, for tracebacks.
for library in */; do
    [ "$library" = sloth/ ] || find "$library" -name '*.py'
done > /tmp/sources
"$1/bin/python" -m compileall -q -b -i /tmp/sources
xargs rm < /tmp/sources
find . -name __pycache__ -prune -exec rm -r {} +
find . \( -name '*.pyi' -o -name '*.pyx' -o -name '*.cpp' \) -delete
find . -name '*.so' -exec strip --strip-unneeded {} +
