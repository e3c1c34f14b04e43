"""The Git repository, and the computers of two operators and of a pipeline."""

import re
import subprocess
import time
from itertools import count

from sloth.ssh.keys import generate_key_pair
from tests.degraded_cluster import toy
from tests.search.together.runs import MOST_NODES, POOL

APPS = {"shop": "shop", "blog": "team"}  # name -> namespace; `team` is a tenant
# Lines that people edit are apart, so that Git merges their edits.
SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: shop}}
spec:
  kubernetes:
    version: {version}
  upgrade: {{pause: 1s}}
  access: {{ssh: [198.51.100.7/32], api: [198.51.100.7/32]}}
  host: {{authorizedKeys: ["{key}"]}}
  providers:
    hcloud: {{size: cx23, location: fsn1}}
  pools:
    - {{name: cp, role: control-plane, provider: hcloud, count: 3}}
    - {{name: work, role: worker, provider: hcloud, count: 2}}
    - {{name: {pool}, role: worker, provider: hcloud, autoscale: {{min: 0, max: {most}}}}}
  backup:
    to: file://{place}
    schedule: "0 */6 * * *"
    volumes: {{}}
    keep: {{last: 1, hourly: 0, daily: 0, weekly: 0}}
  maintenance: {{window: "0 {hour} * * *", duration: 20h, updates: [os]}}
  addons:
"""
ENTRY = """    - name: {name}
      namespace: {namespace}
      use: app
      timeout: 2m
      secrets: {{TOKEN: {{env: {name}_TOKEN}}}}
      values:
        image: registry.test/{name}:0
        env: {{EDIT: "0"}} # {name}
        port: 8000
        replicas: 1 # {name}
        user: 1000
        database: postgres
        migrate: bin/migrate
        {more}
"""
# A node has room for three of the shop's pods.
MORE = {"shop": "cpu: 550m\n        workers: {mail: {command: bin/worker, cpu: 550m}}", "blog": "volume: /data"}


def write_token(number):
    return f"token-number-{number}"


class Computer:
    """A home directory with a checkout, an SSH key, and the values of the secrets."""

    def __init__(self, team, name):
        self.name, self._team = name, team
        self.home = team.folder / name
        self.checkout = self.home / "cluster"
        self.tokens = dict(team.tokens)
        (self.home / ".ssh").mkdir(parents=True)
        (self.home / ".ssh/id_ed25519").write_text(team.key.private.reveal())
        subprocess.run(["git", "clone", "-q", team.folder / "origin", self.checkout], check=True, capture_output=True)

    @property
    def environment(self):
        tokens = {f"{app}_TOKEN": write_token(number) for app, number in self.tokens.items()}
        return {"HOME": str(self.home), "USER": self.name, "LOGNAME": self.name, "HCLOUD_TOKEN": "x" * 64, **tokens}

    def git(self, *words):
        person = ["-c", f"user.name={self.name}", "-c", f"user.email={self.name}@example.com"]
        return subprocess.run(["git", *person, *words], cwd=self.checkout, check=True, capture_output=True, text=True).stdout

    def commit(self):
        self.git("add", "--all", "--", "sloth.*")
        if self.git("diff", "--cached", "--name-only"):
            self.git("commit", "-qm", "Edit the cluster")

    def pull(self):
        self.commit()
        self.git("pull", "-q", "--no-rebase", "--no-edit", "-X", "ours", "origin", "main")
        self.tokens = dict(self._team.tokens)

    def push(self):
        """Publish this computer's edits, if it has any."""
        self.commit()
        if self.git("log", "--oneline", "origin/main..HEAD"):
            self.pull()
            self.git("push", "-q", "origin", "HEAD:main")

    def edit(self, app, key, number):
        spec = self.checkout / "sloth.yaml"
        spec.write_text(re.sub(rf"(?<={key})\d+(?=.* # {app}$)", str(number), spec.read_text(), flags=re.MULTILINE))

    def take_advised_version(self, output):
        """Edit the spec if sloth's output says so."""
        if advised := re.search(r'next: set spec.kubernetes.version to ("[^"]+")', output):
            spec = self.checkout / "sloth.yaml"
            spec.write_text(re.sub(r"(?m)(?<=^    version: ).*", advised[1], spec.read_text()))

    def read(self, app, key):
        return int(re.search(rf"{key}(\d+).* # {app}$", (self.checkout / "sloth.yaml").read_text(), re.MULTILINE)[1])


class Team:
    """`tokens` are the newest values of the secrets, as in the team's password manager."""

    def __init__(self, world):
        self.folder, self.key = world.home / "team", generate_key_pair()
        world.world.personal_keys.append(self.key)
        self.tokens = dict.fromkeys(APPS, 0)
        subprocess.run(["git", "init", "-q", "--bare", "-b", "main", self.folder / "origin"], check=True)
        self.alice = Computer(self, "alice")
        values = {"version": toy.OLD, "key": self.key.public, "pool": POOL, "most": MOST_NODES, "place": world.place}
        entries = [ENTRY.format(name=name, namespace=namespace, more=MORE[name]) for name, namespace in APPS.items()]
        (self.alice.checkout / "sloth.yaml").write_text(SPEC.format(hour=time.gmtime().tm_hour, **values) + "".join(entries))
        self.alice.commit()
        self.alice.git("push", "-q", "origin", "HEAD:main")
        self.bob, self.monitor = Computer(self, "bob"), Computer(self, "monitor")
        self._jobs, self._saved = count(), {}

    def save(self):
        self._saved = {holder: dict(holder.tokens) for holder in (self, self.alice, self.bob)}

    def reset(self):
        for holder, tokens in self._saved.items():
            holder.tokens = dict(tokens)

    def start_job(self):
        """Return a runner of the pipeline, which has no state."""
        return Computer(self, f"runner-{next(self._jobs)}")
