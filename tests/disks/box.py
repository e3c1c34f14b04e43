"""A throw-away host for the steps of a distribution: its own mounts, processes and network, and empty data folders."""

import os
import subprocess
from dataclasses import replace
from functools import cache
from shlex import quote

from sloth.backup.rollback import RollbackPoint, with_rollback_point
from sloth.backup.state_entries import UnfinishedRestore, with_unfinished_restore
from sloth.model.node_step_types import Do, Put
from tests.tools import missing, require
from tests.unit.distributions.kubeadm import clusters as kubeadm
from tests.unit.k3s_family import clusters as rancher

GENERATION = "20260101T000000Z-before-restore"
_UNSHARE = ("--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc")
# `kubeadm` does what cmd/kubeadm/app/cmd/phases/reset/cleanupnode.go and unmount_linux.go do to folders.
_SETUP = r"""set -e
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
for folder in /run /var/lib /var/log /usr/local /usr/libexec /opt /mnt; do mount -t tmpfs root $folder; done
mkdir /run/etc /usr/local/bin /run/etc/alternatives && cp -a /etc/passwd /etc/group /etc/ld.so.cache /run/etc/
cp -a /etc/alternatives/awk /run/etc/alternatives/ && mount --bind /run/etc /etc
cat >/usr/local/bin/kubeadm <<'END'
#!/bin/sh
grep -o " $(realpath /var/lib/kubelet)/[^ ]*" /proc/mounts | xargs -r umount || exit
rm -rf /var/lib/kubelet/* /etc/kubernetes/pki/* /etc/kubernetes/manifests/* /etc/kubernetes/*.conf
END
echo 'echo "$*" >>/run/systemctl' >/usr/local/bin/systemctl
for name in sysctl modprobe swapon; do echo 'exit 1' >/usr/local/bin/$name; done # the kernel is the machine's
chmod +x /usr/local/bin/*
write() { [ -d "${1%/*}" ] || mkdir -p "${1%/*}"; printf %s "$2" >"$1"; }
disk() { # KIND FOLDER
  source=$(mktemp -d '/mnt/my disk.XXXX') && mkdir -p "${2%/*}"
  case $1 in
  mount) mkdir -p "$2" && mount -t tmpfs disk "$2" ;;
  bind) source=$(mktemp -d /var/lib/.bound.XXXX) && mkdir -p "$2" && mount --bind "$source" "$2" ;;
  link) ln -s "$source" "$2" ;;
  none) mkdir -p "$2" ;;
  esac
  mkdir "$2/lost+found" && write "$2/owners-file" mine
}
# Mounts of the machine's own containers vanish from this namespace when they end.
list_mounts() { findmnt -rn -o TARGET | grep -v -e ^/var/lib/docker/ -e ^/run/docker/; }
same() { [ "$1" = "$2" ] || { printf 'expected:\n%s\nfound:\n%s\n' "$1" "$2"; exit 1; }; }
refused() { # WORDS COMMAND..
  words=$1 && shift
  if said=$("$@" 2>&1); then same 'a refusal' "$said"; fi
  case $said in *"$words"*) ;; *) same "$words" "$said" ;; esac
}
"""


class Box:
    """One control-plane node of a distribution, on an existing host, during a restore."""

    def __init__(self, name):
        self.plugin = {"kubeadm": kubeadm.KUBEADM, "k3s": rancher.K3S, "rke2": rancher.RKE2}[name]
        self.idle = kubeadm.cluster(1, 0) if name == "kubeadm" else rancher.cluster(self.plugin, 1, 0)
        back = RollbackPoint(generation=GENERATION, members=(), was_serving=True, joined=())
        record = with_unfinished_restore(self.idle.record, UnfinishedRestore(name="backup", begun=0, node="control-1"))
        self.cluster = replace(self.idle, record=with_rollback_point(record, back))
        node = self.cluster.nodes[0]
        self.node = replace(node, machine=replace(node.machine, existing=True))
        self.state = self.plugin.node_state(self.node, self.cluster)
        self.database = f"{self.state.etcd}/member/snap/db"
        data = f"/var/lib/rancher/{name}"
        if name == "kubeadm":
            self.containerd, parents = "/var/lib/containerd", []
            keys = ["/etc/kubernetes/pki/ca.key", "/etc/kubernetes/manifests/etcd.yaml", "/etc/sloth/apiserver/encryption.json"]
            keys += ["/var/lib/kubelet/config.yaml", "/var/lib/kubelet/pki/kubelet.key"]
        else:
            self.containerd = f"{data}/agent/containerd"
            parents = [data, f"{data}/server", f"{data}/server/db", f"{data}/agent", f"{data}/storage"]
            keys = [f"{data}/server/tls/server-ca.key", f"{data}/server/token", f"{data}/agent/client-kubelet.key"]
            keys += [f"/etc/rancher/{name}/server-token", self.plugin.variant.membership]
        self.files = " ".join([self.database, *keys])
        self.folders = [*parents, self.state.etcd, self.containerd, "/var/lib/kubelet", "/var/lib/kubelet/pods"]

    def run(self, script, **steps):
        """Run a script that ends at its first failure. Each keyword becomes a shell function that runs these steps."""
        if not _can_unshare():
            missing("needs root and mount namespaces")
        functions = f"""
fill() {{ for path in {self.files}; do write $path $1; done; }}
has() {{ same "" "$(grep -Lx $1 {self.files} 2>&1)"; }}
is_empty() {{ same "" "$(ls {self.files} 2>/dev/null)"; }}
add_disks() {{ for folder in {" ".join(self.folders)}; do disk $1 $folder; done; }}
has_disks() {{ for folder in {" ".join(self.folders)}; do ls -d $folder/lost+found $folder/owners-file >/dev/null; done; }}
"""
        functions += "".join(f"{name}() (\nset +e\n{_shell(wanted)})\n" for name, wanted in steps.items())
        text = f"{{\n{_SETUP}{functions}{script}\n}} </dev/null"
        text = text.replace("/usr/bin/containerd", "/usr/bin/no-containerd")  # the machine's is not this host's
        done = subprocess.run(["unshare", *_UNSHARE, "sh"], input=text, text=True, capture_output=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout


def _shell(steps):
    text = ""
    for step in steps:
        if isinstance(step, Put):
            text += f"write {step.path} {quote(step.content)}\n"
        elif isinstance(step, Do):
            text += f"( {step.unless or 'false'}\n) >/dev/null 2>&1 || ( {step.run}\n) || exit\n"
    return text


@cache
def _can_unshare():
    return os.geteuid() == 0 and subprocess.run([require("unshare"), *_UNSHARE, "true"], check=False).returncode == 0
