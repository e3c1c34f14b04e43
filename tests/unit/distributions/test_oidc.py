"""`spec.access.oidc` in every distribution. tests/web has a real API server read the file."""

from dataclasses import replace

import pytest
import yaml

from sloth.config.load import load
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import ConfigError
from sloth.k3s_family.prepare_host_steps import build_supervisor_unit
from sloth.model.node_step_types import Put
from sloth.model.spec import AccessSpec, OidcSpec
from sloth.node_setup.file_templates import HOSTING
from tests.unit.distributions.kubeadm.clusters import KUBEADM
from tests.unit.distributions.kubeadm.clusters import cluster as kubeadm_cluster
from tests.unit.distributions.kubeadm.test_settings import manifests, seen, stale
from tests.unit.k3s_family.clusters import BOTH, NAMES, cluster

FILE = "/etc/sloth/apiserver/authentication.yaml"
OIDC = OidcSpec(issuer="https://login.example.com", client_id="sloth")
FIELDS = {"issuer": OIDC.issuer, "clientId": "sloth"}


def make_cluster(plugin, oidc):
    spec = {"access": AccessSpec(oidc=oidc)}
    return kubeadm_cluster(3, 1, spec=spec) if plugin is KUBEADM else cluster(plugin, 3, 1, spec=spec)


def read_files(plugin, oidc):
    """The file of each node, as `up`, a join, an upgrade and a restore prepare it."""
    made = make_cluster(plugin, oidc)
    steps = [plugin.prepare(node, made) for node in made.nodes]
    return [next((step.content for step in each if isinstance(step, Put) and step.path == FILE), None) for each in steps]


@pytest.mark.parametrize("plugin", [KUBEADM, *BOTH], ids=["kubeadm", *NAMES])
def test_every_control_plane_node_gets_the_provider(plugin):
    plain = HOSTING.text("authentication.yaml")
    assert read_files(plugin, None) == [plain, plain, plain, None]
    *servers, worker = read_files(plugin, OIDC)
    (document,) = map(yaml.safe_load, set(servers))
    assert worker is None and document["anonymous"] == yaml.safe_load(plain)["anonymous"]
    assert document["jwt"][0]["issuer"] == {"url": OIDC.issuer, "audiences": ["sloth"]}


@pytest.mark.parametrize(("before", "after"), [(None, OIDC), (OIDC, replace(OIDC, groups_claim="")), (OIDC, None)])
def test_change_restarts_only_the_api_servers_of_kubeadm(before, after, tmp_path):
    manifests(make_cluster(KUBEADM, before), tmp_path)
    assert KUBEADM.settings_applied(seen(tmp_path), make_cluster(KUBEADM, before))
    assert not KUBEADM.settings_applied(seen(tmp_path), make_cluster(KUBEADM, after))
    assert stale(make_cluster(KUBEADM, after), tmp_path) == ["kube-apiserver"]


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
def test_change_restarts_the_servers_of_the_k3s_family(plugin):
    made = make_cluster(plugin, OIDC)
    assert [FILE in build_supervisor_unit(node, made, plugin.variant).reads for node in made.nodes] == [True, True, True, False]


def test_settings_of_the_ui_change_no_node():
    assert read_files(KUBEADM, replace(OIDC, scopes=("email",))) == read_files(KUBEADM, OIDC)


def load_with(folder, oidc, **more):
    (folder / "sloth.yaml").write_text(render_starter_spec("test"))
    (folder / "over.yaml").write_text(yaml.safe_dump({"spec": {"access": {"oidc": oidc}, **more}}))
    return load([folder / "sloth.yaml", folder / "over.yaml"]).spec


def test_defaults_are_those_of_the_model_and_files_are_next_to_the_spec(tmp_path):
    assert load_with(tmp_path, FIELDS).access.oidc == OIDC
    (tmp_path / "secret").write_text("of the client\n")
    assert (
        load_with(tmp_path, {**FIELDS, "clientSecret": {"file": "secret"}}).access.oidc.client_secret.value.reveal()
        == "of the client"
    )


@pytest.mark.parametrize(
    "wrong",
    [
        {"issuer": "http://login.example.com"},
        {"issuer": "https://login.example.com?tenant=1"},
        {"issuer": "https://login.example.com\n"},
        {"issuer": "https://kubernetes.default.svc.cluster.local"},
        {"clientId": ""},
        {"clientSecret": "written out"},
        {"certificateAuthority": "no PEM"},
        {"usernameClaim": ""},
        {"groupsPrefix": "system:"},
    ],
    ids=str,
)
def test_what_would_stop_an_api_server_is_refused(tmp_path, wrong):
    with pytest.raises(ConfigError, match=next(iter(wrong))):
        load_with(tmp_path, {**FIELDS, **wrong})


def test_own_authentication_flags_are_refused(tmp_path):
    with pytest.raises(ConfigError, match="cannot be used with"):
        load_with(tmp_path, FIELDS, kubernetes={"apiServer": {"args": {"oidc-issuer-url": OIDC.issuer}}})
