"""A server of each stand-in, with the real API server, runs with the flags and files that `hardening: cis` gives it."""

import json
from dataclasses import replace

import pytest
import yaml

from sloth import registry
from sloth.model.node_step_types import Put
from tests.standins.lab import eventually
from tests.unit.k3s_family.clusters import cluster

# RKE2's `profile` is left out: it asks for a user and kernel settings on this machine.
KEYS = ("kube-apiserver-arg", "kube-controller-manager-arg", "pod-security-admission-config-file")


@pytest.mark.parametrize("lab", ["k3s", "rke2"], indirect=True)
def test_pod_security_is_enforced_and_the_audit_log_has_no_secret(lab):
    plugin, server = registry.distribution(lab.distro), lab.machines[0]
    made = cluster(plugin, 1, 0)
    made = replace(made, record=replace(made.record, hardening="cis"))
    files = {step.path: step.content for step in plugin.prepare(made.nodes[0], made) if isinstance(step, Put)}
    (server.root / "etc/sloth/apiserver").mkdir(parents=True)
    for path in filter(lambda path: path.startswith("/etc/sloth/apiserver/"), files):
        (server.root / path[1:]).write_text(files[path])
    text = files[plugin.variant.config].replace("/etc/sloth/", f"{server.root}/etc/sloth/")
    config = yaml.safe_load(text.replace("/var/log/", f"{server.root}/var/log/"))
    server.config(**plugin.founding, **{key: config[key] for key in KEYS if key in config})
    server.start()

    eventually(lambda: server.kubectl("get", "serviceaccount", "default"))
    with pytest.raises(AssertionError, match="violates PodSecurity"):
        server.kubectl("run", "loose", "--image=sloth.test/none:1")
    server.kubectl("create", "secret", "generic", "audited", "--from-literal=password=not-for-the-log")
    log = server.root / plugin.audit_log(made)[1:]

    def recorded():
        events = [json.loads(line) for line in log.read_text().splitlines() if "audited" in line]
        assert [(each["verb"], each["level"]) for each in events if each["verb"] == "create"] == [("create", "Metadata")]

    eventually(recorded)
    assert "not-for-the-log" not in log.read_text() and "bm90LWZvci10aGUtbG9n" not in log.read_text()
