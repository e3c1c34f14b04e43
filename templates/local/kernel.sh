# Run in a container without a network: prints the kernel's features that nodes need, one per line.
# Using a feature makes the kernel load its module, except for br_netfilter.
exec 2>/dev/null

grep -qw overlay /proc/filesystems || mount -t overlay overlay /mnt
grep -qw overlay /proc/filesystems && echo overlay
[ -e /proc/sys/net/bridge/bridge-nf-call-iptables ] && echo br_netfilter

# --check sends the rule to the kernel and takes it back.
accepts() {
    echo "table ip probe { chain out { type nat hook postrouting priority srcnat; $1; }; }" | nft --check --file -
}

if accepts 'fib saddr type local numgen random mod 2 0 masquerade'; then
    printf '%s\n' nft_nat nft_fib_ipv4 nft_numgen
else
    accepts masquerade && echo nft_nat
    accepts 'fib saddr type local' && echo nft_fib_ipv4
    accepts 'numgen random mod 2 0' && echo nft_numgen
    iptables -t nat -A OUTPUT -m addrtype --dst-type LOCAL -m statistic --mode random --probability 0.5 && echo xt_statistic
fi
exit 0
