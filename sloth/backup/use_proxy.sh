# The node's proxy, read when it is needed, so that this file holds no password. For http, curl reads only the name in lower case.
[ ! -e /etc/sloth/proxy.env ] || while read -r line; do export "${line#CONTAINERD_}"; done </etc/sloth/proxy.env
export http_proxy="${HTTP_PROXY:-}"
