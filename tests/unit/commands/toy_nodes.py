"""What a toy host understands of kubectl and of reboots, for the verbs about single nodes; its API is in `toy_api`.

Kubernetes' own memory (who is cordoned, which pods and budgets there are) is in the facts of the host that is asked.
"""

from __future__ import annotations

import re

from tests.unit.health.views import system_answer

KUBECTL = "toy kubectl"
_K = re.escape(KUBECTL)
_GET = rf"{_K} get node (?P<name>\S+) -o jsonpath="


def _nodes(host):
    return host.facts.setdefault("nodes", {})


def node(host, name):
    """What Kubernetes, as that host knows it, keeps of a node."""
    return _nodes(host).setdefault(name, {"unschedulable": False, "held": ""})


def _uncordon(host, match):
    for name in match["name"].split():
        node(host, name).update(held="", unschedulable=False)


def _cordons(host, match):
    nodes = {name: node(host, name) for name in match["names"].split()}
    return "\n".join(f"{name} {'true' if x['unschedulable'] else '<none>'} {x['held'] or '<none>'}" for name, x in nodes.items())


def _held(host, match):
    return 1 if node(host, match["name"])["held"] == "reboot" else 0


def _seen(host, match):
    return f"{match['name']} True" if match["name"] in host.members() else ""


def _boot(host, _match):
    return f"boot-{host.facts.get('boots', 0)}\n1"


def _reboot(host, _match):
    host.facts["boots"] = host.facts.get("boots", 0) + 1


def _other_boot(host, match):
    return 0 if _boot(host, match) != match["before"] else 1


def _ready(host, match):
    return 0 if match["name"] in host.members() else 1


def _listed(host, _match):
    """The nodes, as `sloth status` asks for them."""
    return "\n".join(
        f"{name}\tv1.36.3\t{'true' if node(host, name)['unschedulable'] else ''}\tReady=True" for name in host.members()
    )


def _overview(host, _match):
    rows = [f"{name}\tv1.36.3\tTrue\t\t" for name in host.members()]
    return "\n".join(["= nodes", *rows, "= servers", "= budgets", "= workloads"])


BOOT_ID = (re.compile("cat /proc/sys/kernel/random/boot_id"), lambda host, _: f"boot-{host.facts.get('boots', 0)}")
HANDLERS = [
    (rf"{_K} rollout status daemonset/kube-proxy .*", lambda *_: 1),  # there is none, as with K3s
    (rf"{_K} get --raw /version >/dev/null 2>&1 && (.*)", lambda host, match: host._shell("", match[1])),
    (rf"{_K} get nodes -o jsonpath=.*", _listed),
    (r"\[ -z .* k8s-app=kube-dns .*", lambda *_: None),  # no node has all DNS pods
    (rf"{_K} get deployments,daemonsets,statefulsets,services,apiservices -n kube-system .*", lambda *_: system_answer()),
    (r"\{ printf since= .*", lambda *_: 'since=\n{"items": []}'),
    (rf"{_K} get persistentvolumes .*", lambda *_: "end"),
    (rf"{_K} get \S+ -A -l sloth.dev/backup-hold .*", lambda *_: "end"),
    (rf"{_K} get namespaces -o jsonpath=.*sloth.\.dev/restoring.*", lambda *_: ""),
    (rf"{_K} get pods -n kube-system .*", lambda host, _: f"toy\tDaemonSet\ttoy\t{host.name}\tRunning\tTrue\t"),
    (rf'\[ "\$\({_K} get --raw /readyz 2>/dev/null\)" = ok \]', lambda host, _: 0 if host.members() else 1),
    (rf"held=\$\({_GET}'\{{\.metadata\.annotations\.[^']*'\) && \[ \"\$held\" != reboot \]", _held),
    (rf"held=\$\({_GET}.* \|\| \{{ {_K} uncordon .*", _uncordon),
    (rf"{_K} get nodes (?P<names>.*?) --no-headers -o custom-columns='NAME:\.metadata\.name,CORDONED.*", _cordons),
    (rf"{_K} uncordon (?P<name>.*?) >/dev/null && .*", _uncordon),
    (rf"{_K} get node (?P<name>\S+) --ignore-not-found -o .*", _seen),
    (r"curl -sk -m 3 -o /dev/null https://\S+:10250/healthz", lambda *_: None),
    (r"cat /proc/sys/kernel/random/boot_id; cut [^)]* /proc/1/stat", _boot),
    (r"\[ \"\$\(cat /proc\S+; cut .*\)\" != '(?P<before>[^']*)' \](?: && curl .*)?", _other_boot),
    (r".*APT::Update::Error-Mode=any update.*", lambda *_: None),
    (r"command timeout .*updates\.state.*", lambda *_: "updates.state=read"),
    (r"echo '= nodes'.*\|\| exit", _overview),
    (r"date -u \+%FT%TZ", lambda *_: "2030-01-01T10:00:00Z"),
    (rf"set -- .* until {_K} get nodes,pods .*", lambda *_: None),  # toy nodes report at once
    (r"systemd-run .* systemctl reboot", _reboot),
    (rf"(?s).*{_K} get nodes --field-selector metadata.name=(?P<name>\S+) --watch .*", _ready),
    (r"\(eval hostname\)\n.*", lambda host, _: f"{host.name}\n\nsloth-exit 0"),
    (r"\(eval (?P<text>.*)\)\ncode=.*", lambda host, match: f"\nsloth-exit {3 if host.name in match['text'] else 0}"),
]
