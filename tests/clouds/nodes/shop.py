"""A cluster at the fake of Hetzner, which can be taken back to an earlier state."""

import json
import shutil
from copy import deepcopy

import yaml

from tests.clouds.runs.bed import NAME
from tests.unit.commands.toy import VERSION

SERVERS = "servers.json"  # what the cloud has now; each has a toy host
FIREWALL = "firewall.json"  # the sources that it admits to SSH
HERE = ["198.51.100.7/32"]


class Shop:
    """`changes` has the servers that were created and deleted, in order: `+work-3 cx33 fsn1`, `-work-1`."""

    def __init__(self, bed):
        self.bed, self.fake = bed, bed.fakes["hcloud"]
        self.changes = []
        self._servers = {}
        self._states = {}
        self.fake.on_server, self.fake.on_gone = self._created, self._deleted
        self._update, self.fake.update = self.fake.update, self._updated
        self._publish()

    def write(self, servers=1, access=None, **workers):
        """Write the spec, with that many control-plane nodes and these fields of the workers' pool."""
        control = {"name": "control", "role": "control-plane", "provider": "hcloud", "count": servers}
        spec = {
            "access": {"ssh": HERE, "api": HERE} if access is None else access,
            "kubernetes": {"version": VERSION},
            "providers": {"hcloud": {"size": ["cx33", "cx23"], "location": ["fsn1", "nbg1", "hel1"]}},
            "pools": [control, {"name": "work", "role": "worker", "provider": "hcloud", "count": 2, **workers}],
        }
        document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": NAME}, "spec": spec}
        self.bed.write(yaml.safe_dump(document, sort_keys=False))

    def run(self, line, **how):
        return self.bed.run(*line.split(), **how)

    def refusal(self, line, **env):
        done = self.run(f"{line} -o json", code=None, **env)
        assert done.code, done.text
        (error,) = done.answer["errors"]
        return error

    @property
    def workers(self):
        """Name -> location."""
        return {item.name: item["location"] for item in self.fake.all("Server") if not item.name.startswith("control")}

    @property
    def sources(self):
        """TCP port -> what the firewall admits."""
        # While the fake answers a call, `all` also has strangers' firewalls.
        rules = [rule for item in self.fake.own.values() if item.name == "firewall" for rule in item["rules"]]
        return {rule["port"]: rule["sourceIps"] for rule in rules if rule["protocol"] == "tcp"}

    def find(self, name):
        return next(item for item in self.fake.all("Server") if item.name == name)

    def set_address(self, name, address):
        """Give a server an address of its own. All other servers share 127.0.0.1."""
        server = self.find(name)
        server.outputs["ipv4Address"] = self._servers[server.id]["address"] = address
        self._publish()

    def lose(self, name):
        """Delete a server in the cloud's console."""
        server = self.find(name)
        self.fake.forget([item for item in self.fake.items.values() if item.name in (name, f"{name}-network")])
        self.fake._deleted.clear()  # a while ago: no list shows it any more
        self._deleted(server)
        self.changes.clear()

    def reset(self, count=2):
        """Go back to a new cluster with that many workers. It is created only once."""
        if not self._states:
            self._keep(0)
        self._restore(count if count in self._states else 0)
        if count not in self._states:
            self.write(count=count)
            self.run("up --yes")
            self._keep(count)
        self.changes.clear()

    def _keep(self, count):
        folder = shutil.copytree(self.bed.folder, self.bed.folder.with_name(f"with-{count}"), symlinks=True)
        self._states[count] = folder, deepcopy((self.fake.own, self.fake.faults, self._servers))

    def _restore(self, count):
        folder, cloud = self._states[count]
        shutil.rmtree(self.bed.folder)
        shutil.copytree(folder, self.bed.folder, symlinks=True)
        items, self.fake.faults, self._servers = deepcopy(cloud)
        self.fake.items = items
        self.fake._deleted.clear()

    def _created(self, item, _user_data):
        with self.fake.lock:
            self.changes.append(f"+{item.name} {item['serverType']} {item['location']}")
            is_kept = any(net.get("ipv4") for net in item.outputs.get("publicNets") or ())
            address = item["ipv4Address"] if is_kept else "127.0.0.1"
            self._servers[item.id] = {"name": item.name, "id": item.id, "address": address, "location": item["location"]}
            self._publish()
        return address

    def _deleted(self, item):
        with self.fake.lock:
            self.changes.append(f"-{item.name}")
            self._servers.pop(item.id, None)
            self._publish()

    def _updated(self, *arguments, **named):
        item = self._update(*arguments, **named)
        with self.fake.lock:
            self._publish()
        return item

    def _publish(self):
        for name, content in ((SERVERS, list(self._servers.values())), (FIREWALL, self.sources.get("22", []))):
            staged = self.bed.folder / f"{name}.new"
            staged.write_text(json.dumps(content))
            staged.replace(self.bed.folder / name)
