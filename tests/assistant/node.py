"""A node's /proc, /sys and /var as files in a folder, for the real history script in a real shell."""

import hashlib
import os
import shutil
import subprocess

from sloth.analytics.parse_usage_history import SPAN, parse_histories
from sloth.analytics.resample_usage_for_graphs import Samples, Selection
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.install_metrics_recorder import FOLDER, ask_history, ask_samples

MIB = 1 << 20
START = 20_000 * 86400 + 3600


class Node:
    """Formats: proc(5), and the kernel's cgroup-v2.rst, cgroup-v1/memory.rst and psi.rst. Paths as containerd makes them."""

    def __init__(self, folder, version=2, shell=("sh",)):
        self.root, self.version, self.shell, self.bin = folder / "root", version, shell, folder / "bin"
        self.folder = self.root / "var/lib/sloth/history"
        self.now, self.uptime, self.boot, self.busy, self.containers = START, 1000.0, "first", 0, {}
        self.bin.mkdir()
        (self.bin / "date").write_text('#!/bin/sh\necho "$NOW"\n')
        (self.bin / "date").chmod(0o755)
        (folder / "history").write_text(HOSTING.text("history.sh"))
        self.write("proc/meminfo", "MemTotal:        8000000 kB\nMemFree:          100000 kB\nMemAvailable:    5000000 kB")
        self.write("proc/pressure/cpu", "some avg10=9.00 avg60=8.00 avg300=1.50 total=1\nfull avg10=0 avg60=0 avg300=0 total=0")
        self.write("proc/mounts", "/dev/sda1 / ext4 rw,relatime 0 0")
        self.write("var/lib/kubelet/config.yaml", "")
        self.write("sys/fs/cgroup/cgroup.controllers" if version == 2 else "sys/fs/cgroup/memory/tasks", "")

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(f"{text}\n")

    def run_container(self, name, *, used=100, peak=150, cache=20, cores=0.0):
        """`name` is POD_NAMESPACE_CONTAINER; MiB; the cores that it uses until the next sample."""
        spent = self.containers.get(name, (0, 0))[0]
        self.containers[name] = (spent, cores)
        self.write(f"var/log/containers/{name}-{self.identify(name)}.log", "")
        names = (
            ("current", "peak", "inactive_file")
            if self.version == 2
            else ("usage_in_bytes", "max_usage_in_bytes", "total_inactive_file")
        )
        self.write(f"{self.cgroup(name)}/memory.{names[0]}", used * MIB)
        self.write(f"{self.cgroup(name)}/memory.{names[1]}", peak * MIB)
        self.write(f"{self.cgroup(name)}/memory.stat", f"active_file 1\n{names[2]} {cache * MIB}")

    def run_traefik(self, pod, *arguments, namespace="kube-system", container="traefik"):
        """Add a container whose process has these arguments. Its network is that of the tests. Return its name."""
        name = f"{pod}_{namespace}_{container}"
        self.run_container(name)
        pid = 100 + list(self.containers).index(name)
        self.write(f"{self.cgroup(name)}/cgroup.procs", pid)
        self.write(f"proc/{pid}/cmdline", "\0".join(["traefik", *arguments, ""]))
        (self.bin / "nsenter").write_text('#!/bin/sh\n[ "$1 $3" = "-t -n" ] && export PID="$2" && shift 3 && exec "$@"\n')
        (self.bin / "nsenter").chmod(0o755)
        return name

    def set_counters(self, name, requests, port=8080):
        """Replace curl, and let it print a Traefik's counters. `requests` are by Service and status, and each took 20 ms."""
        lines = []
        for (service, status), count in requests.items():
            protocol = "websocket" if status == 101 else "http"
            labels = f'{{code="{status}",method="GET",protocol="{protocol}",service="{service}@kubernetes"}}'
            amounts = {"s_total": count, "_duration_seconds_count": count, "_duration_seconds_sum": count * 0.02}
            lines += [f"traefik_service_request{suffix}{labels} {amount:.9e}" for suffix, amount in amounts.items()]
        pid = (self.root / self.cgroup(name) / "cgroup.procs").read_text().strip()
        self.write(f"metrics/{pid}:{port}", "\n".join(lines))
        script = f'for url; do :; done; port=${{url#http://127.0.0.1:}}; cat "{self.root}/metrics/$PID:${{port%/metrics}}"'
        (self.bin / "curl").write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / "curl").chmod(0o755)

    def end_container(self, name):
        shutil.rmtree(self.root / self.cgroup(name))
        del self.containers[name]

    def identify(self, name):
        return hashlib.sha256(name.encode()).hexdigest()

    def cgroup(self, name, controller="memory"):
        if self.version == 1:
            return f"sys/fs/cgroup/{controller}/kubepods/burstable/pod12-34/{self.identify(name)}"
        slices = "kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod12_34.slice"
        return f"sys/fs/cgroup/{slices}/cri-containerd-{self.identify(name)}.scope"

    def sample(self, seconds=300, *, cores=1, before=""):
        """Let time pass, then run the script. `before` is shell text, such as a limit."""
        self.now, self.uptime, self.busy = self.now + seconds, self.uptime + seconds, self.busy + 100 * seconds * cores
        self.write("proc/uptime", f"{self.uptime:.2f} 1.00")
        self.write("proc/sys/kernel/random/boot_id", self.boot)
        self.write(
            "proc/stat", f"cpu  {self.busy} 0 0 {round(200 * self.uptime - self.busy)} 0 0 0 0 0 0\ncpu0 1\ncpu1 1\nintr 5"
        )
        for name, (spent, rate) in self.containers.items():
            total = spent + round(rate * seconds * 1e6)
            self.containers[name] = (total, rate)
            file, text = ("cpu.stat", f"usage_usec {total}") if self.version == 2 else ("cpuacct.usage", total * 1000)
            self.write(f"{self.cgroup(name, 'cpuacct')}/{file}", text)
        return self._run(f'{before}\nset -- "{self.root}"; . "{self.root.parent}/history"')

    def read(self, now=None, seconds=SPAN):
        return parse_histories({"node": self.run_reader(ask_history(seconds).run)}, now or self.now)

    def read_samples(self, file, namespace="", span=3600, step=300):
        selection = Selection(file, span, step, namespace)
        return Samples(selection, self.now, {"node": self.run_reader(ask_samples(*selection, most_bytes=8 * MIB).run)}, {})

    def run_reader(self, script):
        done = self._run(script.replace(FOLDER, str(self.folder)))
        assert (done.returncode, done.stderr) == (0, "")
        return done.stdout

    def _run(self, text):
        env = {"PATH": f"{self.bin}:{os.environ['PATH']}", "NOW": str(self.now)}
        return subprocess.run([*self.shell, "-c", text], env=env, capture_output=True, text=True, check=False)
