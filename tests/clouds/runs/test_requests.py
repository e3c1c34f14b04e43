"""`sloth reconcile` leaves three quarters of Hetzner's hourly requests to the cluster's drivers and to people."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import replace

import pytest

from sloth.errors import MachinesError
from sloth.gitops.reconcile_loop import reconcile_repeatedly
from sloth.gitops.throttle_cloud_reads import ReconcileThrottle
from sloth.model.common_command_options import Options, Outcome
from sloth.model.secret import Secret
from tests.assistant.repository import git, isolate
from tests.clouds.fakes import rest
from tests.clouds.runs.bed import bed

SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: shop}
spec:
  access: {ssh: [198.51.100.7/32], api: [0.0.0.0/0]}
  kubernetes: {version: 1.37.2, api: {loadBalancer: provider}}
  providers: {hcloud: {size: cx23, location: fsn1}}
  pools:
    - {name: control, role: control-plane, provider: hcloud, count: 3}
    - {name: work, role: worker, provider: hcloud, count: 47VOLUMES}
"""
KUBECONFIG = """{"current-context": "shop", "contexts": [{"name": "shop", "context": {"cluster": "shop", "user": "shop"}}],
"clusters": [{"name": "shop", "cluster": {"server": "https://127.0.0.1:1"}}],
"users": [{"name": "shop", "user": {"token": "any"}}]}"""
QUARTER = 900  # of 3,600 requests an hour: docs.hetzner.cloud, Rate Limiting
PAGE = 25  # items, the API's default: docs.hetzner.cloud, Pagination
# terraform-provider-hcloud 1.68, internal/*/resource*.go: a read is one request, but for these. Check and Diff send none.
READS = {"hcloud:index/volumeAttachment:VolumeAttachment": 2}


class Meter:
    """Counts the requests that the real provider would send for the fake's calls, and those that sloth sends itself."""

    def __init__(self, fake, monkeypatch):
        self._fake = fake
        self._pages = []
        invoke, get = fake.invoke, rest._Handler.do_GET

        def list_pages(token, args):
            answer = invoke(token, args)
            longest = max((len(value) for value in answer.values() if isinstance(value, list)), default=0)
            self._pages.append(max(1, math.ceil(longest / PAGE)))
            return answer

        def count_get(handler):
            self._pages.append(1)
            get(handler)

        monkeypatch.setattr(fake, "invoke", list_pages)
        monkeypatch.setattr(rest._Handler, "do_GET", count_get)

    def count(self, run):
        self._fake.calls.clear()
        self._pages.clear()
        run()
        reads = Counter(call.token for call in self._fake.calls if call.method == "Read")
        return sum(self._pages) + sum(READS.get(token, 1) * number for token, number in reads.items())


def commit(user):
    git(user.folder, "add", "sloth.yaml")
    git(user.folder, "commit", "--quiet", "--allow-empty", "--message", "Change it")
    git(user.folder, "push", "--quiet", "origin", "HEAD")


def found(user):
    """Create the machines, and give the record what nodes would have added."""
    user.run("up")
    record = user.record()
    record = record.with_nodes({lease.name: {"joined": True} for lease in record.leases})
    user.state().save(replace(record, kubeconfig=Secret(KUBECONFIG)))
    bare = user.folder.with_name("clusters.git")
    git(user.folder, "init", "--quiet", "--bare", "--initial-branch=main", bare)
    git(user.folder, "init", "--quiet", "--initial-branch=main")
    git(user.folder, "remote", "add", "origin", bare)
    commit(user)


def count_rounds(user, *, fails):
    """Count the rounds in the first hour of `--watch --every 1m`, with a clock of the test's own."""
    now, rounds = 0.0, 0

    def run(_source):
        nonlocal rounds
        rounds += 1
        if fails:
            raise MachinesError("cloud/failed", "it fails every time", hint="sloth up")
        return Outcome("Reconcile", data={"dry_run": False, "spec": [], "objects": []})

    def pause(seconds):
        nonlocal now
        now += seconds
        if now >= 3600:
            raise KeyboardInterrupt

    options = Options(state_dir=user.folder / "data", files=(str(user.spec),))
    reconcile_repeatedly(ReconcileThrottle(options=options, run=run, clock=lambda: now), 60.0, lambda _: None, pause)
    return rounds


@pytest.mark.parametrize("volumes", ["", ", volumes: [{name: data, size: 10Gi}]"], ids=["plain", "volumes"])
def test_fifty_nodes_take_at_most_a_quarter_and_a_commit_does_not_wait(forks, tmp_path, monkeypatch, volumes):
    isolate(monkeypatch)
    with bed(tmp_path / "user", forks, SPEC.replace("VOLUMES", volumes)) as user:
        user.fakes["hcloud"].limit = 100
        found(user)
        meter = Meter(user.fakes["hcloud"], monkeypatch)

        def tick():
            user.run("reconcile", "--repeated")

        first, idle = meter.count(tick), meter.count(tick)
        commit(user)
        assert (first > 50, idle, meter.count(tick)) == (True, 0, first)
        rounds = [count_rounds(user, fails=fails) for fails in (False, True)]
        assert min(rounds) >= 3, "drift is still undone"
        assert max(rounds) * first <= QUARTER
