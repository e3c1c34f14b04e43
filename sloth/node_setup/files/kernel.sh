#!/bin/sh
# Usage: kernel apply|state. What Kubernetes needs of the kernel. `apply` runs before each start of the kubelet, so that neither
# swap units nor other sysctl files decide after a boot; `state` prints a `drift.` line for each difference.
set -u
settings=@SETTINGS@
swap_allowed=@SWAP@
case "$1" in
apply)
  [ -e /proc/sys/net/bridge/bridge-nf-call-iptables ] || modprobe br_netfilter
  sysctl -q -p "$settings"
  [ "$swap_allowed" = yes ] || swapoff -a
  ;;
state)
  [ -e /proc/sys/net/bridge/bridge-nf-call-iptables ] || echo drift.module=br_netfilter
  [ ! -e "$settings" ] || while read -r key _ wanted; do
    file=/proc/sys/$(echo "$key" | tr . /)
    [ -e "$file" ] && value=$(cat "$file") && [ "$value" != "$wanted" ] || continue
    by=$(grep -lsE "^[ -]*$key *= *$value *$" /etc/sysctl.conf /etc/sysctl.d/*.conf /run/sysctl.d/*.conf /usr/lib/sysctl.d/*.conf)
    echo "drift.sysctl.$key=$value $wanted" $by
  done <"$settings"
  [ "$swap_allowed" = yes ] || sed -n '2s/^\([^ ]*\).*/drift.swap=\1/p' /proc/swaps
  ;;
esac
