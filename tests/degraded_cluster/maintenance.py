"""A toy cluster with rounds: a webhook on loopback, a clock for the rounds, and services, certificates and reboots."""

import json
import threading
import time
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace

from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.model.cron_to_systemd_calendar import find_next_run
from sloth.operations.maintenance import actions, run_window_jobs, schedule_window_jobs
from sloth.operations.maintenance import run as round_module
from sloth.runtime import gather_health_facts
from tests.degraded_cluster import toy
from tests.unit.commands import toy_nodes
from tests.unit.commands.toy_update import override
from tests.unit.health.views import NOW, certificate

NOTIFY = "notify: {url: {env: NOTIFY_URL}, heartbeat: {env: HEARTBEAT_URL}}"
TOPIC = "topic-8f3a1c9e77"


class Webhook(BaseHTTPRequestHandler):
    """Refuses what Slack or Discord would: other types, no text, over 2,000 characters, urllib's own name."""

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        is_valid = self.headers["Content-Type"] == "application/json" and body["text"] and 0 < len(body["content"]) <= 2000
        status = self.server.status if is_valid and "urllib" not in self.headers["User-Agent"] else 400
        if status == 204:
            self.server.bodies.append(body)
        self.send_response(status)
        self.end_headers()

    def do_GET(self):
        self.server.beats += 1
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


@contextmanager
def serve_webhook(monkeypatch):
    with HTTPServer(("127.0.0.1", 0), Webhook) as server:
        server.status, server.bodies, server.beats = 204, [], 0
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        monkeypatch.setenv("NOTIFY_URL", f"http://127.0.0.1:{server.server_port}/{TOPIC}")
        monkeypatch.setenv("HEARTBEAT_URL", f"http://127.0.0.1:{server.server_port}/beat")
        yield server
        server.shutdown()


class Rounds:
    """Rounds are five minutes apart. The daily window opens about twelve hours after the first."""

    def __init__(self, world, webhook):
        self.world, self.webhook, self.now = world, webhook, time.time()
        self.window = f"0 {(time.gmtime().tm_hour + 12) % 24} * * *"
        self.reboots, self.defragmented = [], []
        for module in (actions, run_window_jobs, schedule_window_jobs, round_module, gather_health_facts):
            world.monkeypatch.setattr(module, "time", SimpleNamespace(time=lambda: self.now))
        world.monkeypatch.setattr(toy.Able, "certificates", lambda _: [CertificateFile(name="api", path="/api.crt")])
        for host in world.living().values():
            self.equip(host)

    def equip(self, host):
        """Teach a host the commands of maintenance."""
        override(host, r"uname -s -r -m.*cat toy-probe.*", _inspect)
        override(host, r"systemctl reset-failed .*", _start)
        override(host, r"command timeout .*updates\.state.*", _list_updates)
        override(host, r"systemd-run .*--on-active=(\d+)s .* systemctl reboot", self._reboot)
        override(host, r"test .*df -Pk .*/member/snap/db.*", lambda *_: None)
        override(host, r"etcdctl defrag .*", lambda host, _: self.defragmented.append(host.name))

    def apply(self, *fields, notify=NOTIFY):
        """Apply these fields, and forget what the first rounds tell of the toys' own gaps."""
        self.world.edit("  pools:", "".join(f"  {field}\n" for field in (*fields, notify)) + "  pools:")
        self.world.must("up")
        self.run(2)

    def open_window(self):
        self.now = find_next_run(self.window, self.now)

    def run(self, count=1, on="cp-1"):
        """Return the messages of so many rounds. Only the nodes' copies of round.json carry over between nodes."""
        self.webhook.bodies.clear()
        self.webhook.beats = 0
        with self.world.monkeypatch.context() as patch:
            patch.setenv("SLOTH_NODE", on)
            for _ in range(count):
                self.now += 300
                self.last = self.world.sloth("maintain")
                if on:
                    gather_health_facts.get_maintenance_state_path(self.world.options, "shop").unlink(missing_ok=True)
        return [body["content"] for body in self.webhook.bodies]

    def having(self, fact):
        return sorted(name for name, host in self.world.living().items() if host.facts.get(fact))

    def _reboot(self, host, match):
        if not toy_nodes.node(host, host.name)["unschedulable"]:
            return 9
        self.reboots.append((host.name, int(match[1])))
        host.facts["boots"] = host.facts.get("boots", 0) + 1
        if host.facts.get("never boots"):
            self.world.off.add(host.name)
        return None


def _inspect(host, match):
    days = 365 if host.facts.get("certificates") == "new" else host.facts.get("days", 200)
    lines = [f"unit.toy={'failed' if host.facts.get('stopped') else 'active'}"]
    if "/api.crt" in match[0]:
        lines.append(f"cert./api.crt={certificate(days + (time.time() - NOW) / 86400)}")
    return "\n".join([*lines, toy._inspect(host, match)])


def _start(host, _match):
    host.facts.update(stopped=False, starts=host.facts.get("starts", 0) + 1)
    return "active"


def _list_updates(host, match):
    """An updated host asks for a reboot for good, as one does whose boot loader ignores the new kernel."""
    return toy._list_updates(host, match).replace("reboot=", "reboot=kernel" if host.facts.get("updated") else "reboot=")


def open_window(rounds, updates, *fields):
    rounds.apply(f'maintenance: {{window: "{rounds.window}", updates: [{updates}]}}', *fields)
    rounds.open_window()
