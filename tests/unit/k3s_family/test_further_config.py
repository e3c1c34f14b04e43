"""`spec.kubernetes.config`: what is refused, which nodes get a key, and when agents restart."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from sloth.errors import ConfigError
from sloth.k3s_family.extra_config import KEYS, find_config_problems
from sloth.model.node_inspection_facts import Facts, Untouched
from sloth.model.node_step_types import Put
from sloth.model.secret import Secret, mask
from sloth.model.spec import ClusterSpec, KubernetesSpec
from sloth.testing import rehearse
from tests.unit.k3s_family.clusters import BOTH, K3S, NAMES, files
from tests.unit.node_setup.test_kube_proxy import cluster_of, config_of

both = pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
OTHERS = (
    "t",
    "s",
    "d",
    "c",
    "i",
    "o",
    "token",
    "server",
    "kube-controller-arg",
    "enable-pprof",
    "tls-san-security",
    "etcd-s3-insecure",
)


@both
def test_own_and_weakening_keys_are_refused_in_every_spelling(plugin, tmp_path):
    made = cluster_of(tmp_path, plugin, network={"cni": "cilium", "kubeProxy": {"enabled": False}})
    made = replace(made, record=replace(made.record, hardening="cis"))
    own = {key for node in made.nodes for key in config_of(plugin, made, node)}
    for key in (*own, *OTHERS):
        for spelling in (key, f"{key}+", f"--{key}", f"{key}=x", key.upper(), f" {key}"):
            spec = ClusterSpec(name="demo", kubernetes=KubernetesSpec(options={"config": {spelling: "x"}}))
            assert [error.code for error in find_config_problems(spec, plugin.name)] == ["kubernetes/config-key"], spelling
    assert own.isdisjoint(KEYS)


@pytest.mark.parametrize(
    ("config", "words"),
    [
        ({"tls-san+": ["a"]}, "extraSANs"),
        ({"write-kubeconfig-mode": "0644"}, "hardening"),
        ({"embeded-registry": True}, "did you mean `embedded-registry`"),
        ({"debug+": True}, "write `debug`"),
        ({"control-plane-resource-limits": []}, "not a supported key of k3s"),
        ({"debug": "false"}, "true or false"),
        ({"v": True}, "a number"),
        ({"egress-selector-mode": "off"}, "disabled"),
        ({"etcd-s3-secret-key": "hunter2hunter2"}, "reference"),
        ({"token": "hunter2hunter2"}, "token"),
        ({"etcd-s3-secret-key": {"nev": "A"}}, "env"),
    ],
)
def test_a_refusal_says_what_to_write_and_shows_no_value(config, words, tmp_path):
    with pytest.raises(ConfigError) as caught:
        cluster_of(tmp_path, K3S, kubernetes={"config": config})
    said = f"{caught.value.summary} {caught.value.detail} {caught.value.hint}"
    assert words in said
    assert "hunter2" not in said


@both
def test_workers_get_only_their_keys_and_all_share_images(plugin, tmp_path):
    given = {"embedded-registry": True, "nonroot-devices": False, "etcd-snapshot-retention": 0}
    made = cluster_of(tmp_path, plugin, kubernetes={"config": given})
    server, worker = (config_of(plugin, made, node) for node in made.nodes)
    assert given.items() <= server.items()
    assert given.keys() & worker.keys() == {"nonroot-devices"}
    for node in made.nodes:
        assert "*" in yaml.safe_load(files(plugin, made, node)[f"{plugin.variant.etc}/registries.yaml"])["mirrors"]


@both
def test_a_secret_next_to_the_spec_reaches_only_the_servers_file(plugin, tmp_path):
    password = "s3-key: $(of) the bucket"
    (tmp_path / "key").write_text(password)
    made = cluster_of(tmp_path, plugin, kubernetes={"config": {"etcd-s3": True, "etcd-s3-secret-key": {"file": "key"}}})
    server, worker = (plugin.prepare(node, made) for node in made.nodes)
    (config,) = (step for step in server if isinstance(step, Put) and step.path == plugin.variant.config)
    assert isinstance(config.content, Secret) and config.mode == 0o600
    assert yaml.safe_load(config.content.reveal())["etcd-s3-secret-key"] == password
    assert password not in repr([server, worker, made.spec]) + mask(password)
    assert "etcd-s3" not in repr(config_of(plugin, made, made.nodes[1]))
    assert "--etcd-s3=false" in repr(rehearse(plugin.restore(made.nodes[0], made, "/snapshot")))


@both
def test_a_running_agent_restarts_once_when_a_fetched_setting_comes_or_goes(plugin, tmp_path):
    plain = cluster_of(tmp_path, plugin)
    shared = cluster_of(tmp_path, plugin, kubernetes={"config": {"embedded-registry": True}})
    worker = plain.nodes[1]

    def steps(made, mark, state="joined"):
        facts = Facts(values={"kube.state": state, "stamp.server-settings": mark})
        return plugin.refresh_worker(worker, replace(made, facts={worker.name: facts}))

    _, restart, marking = steps(shared, "")
    assert restart.run == f"systemctl restart {plugin.variant.agent_unit}"
    mark = marking.run.partition("echo ")[2].split()[0] + " ok"
    assert not steps(shared, mark) and not steps(plain, "") and not steps(shared, "", "none")
    assert restart in steps(plain, mark) and restart in steps(plain, "unknown ok")


def test_an_agent_is_not_current_while_a_server_is_left_out(tmp_path):
    made = cluster_of(tmp_path, K3S, kubernetes={"config": {"embedded-registry": True}})
    server, worker = made.nodes
    facts = {server.name: Untouched(values={}), worker.name: Facts(values={"kube.state": "joined"})}
    marking, _ = K3S.refresh_worker(worker, replace(made, facts=facts))
    assert "echo unknown " in marking.run


def test_the_guide_lists_every_key():
    guide = (Path(__file__).parents[3] / "docs/reference/distributions.md").read_text()
    assert [key for key in KEYS if f"`{key}`" not in guide] == []
