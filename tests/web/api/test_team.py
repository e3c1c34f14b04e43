"""Which clusters a team gets, and which provider, from records and files."""

import json

import pytest

from sloth.config.load import load
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import ConfigError, UsageError
from sloth.fleet import ClusterInfo
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.load_spec_and_state import state_of
from sloth.runtime.spec_location import remember_spec_location
from sloth.web.find_permitted_namespaces import _identify_rbac_subject
from sloth.web.login.configure_team_mode import configure_team

OIDC = {"issuer": "https://login.example.com", "clientId": "sloth"}
CONTEXT = ClusterInfo("context", "context")


@pytest.fixture
def options(tmp_path):
    return Options(state_dir=tmp_path / "data")


@pytest.fixture
def record(options, tmp_path):
    """Leaves what `sloth up` does of a cluster with this provider."""

    def record(name, oidc=None):
        files = [tmp_path / f"{name}.yaml", tmp_path / f"{name}-access.yaml"]
        files[0].write_text(render_starter_spec(name))
        files[1].write_text(json.dumps({"spec": {"access": {"oidc": oidc} if oidc else {}}}))
        state = state_of(options, name)
        state.lock("up")
        state.save(Record(cluster=name, document=load(files).raw))
        state.unlock()
        remember_spec_location(options.state_dir, name, [str(each) for each in files])
        return ClusterInfo(name, "record")

    return record


def test_records_are_shared_and_name_the_provider(options, record, tmp_path):
    (tmp_path / "secret").write_text("next to the spec")
    known = [record("shop", {**OIDC, "clientSecret": {"file": "secret"}}), record("plain"), CONTEXT]
    team = configure_team(options, known, (), None)
    assert (team.clusters, team.trusting) == ({"shop", "plain"}, {"shop"})
    assert team.provider.spec.client_secret.value.reveal() == "next to the spec"
    assert configure_team(options, known, ("shop", "context"), None).trusting == {"shop"}


def test_one_server_has_one_provider(options, record):
    known = [record("shop", OIDC), record("other", {**OIDC, "clientId": "other"})]
    with pytest.raises(UsageError, match="different providers"):
        configure_team(options, known, (), None)
    assert configure_team(options, known, ("other",), None).provider.spec.client_id == "other"


def test_file_counts_for_clusters_without_a_record(options, record, tmp_path):
    (file := tmp_path / "oidc.yaml").write_text(json.dumps(OIDC), "utf-16")
    assert configure_team(options, [record("plain"), CONTEXT], ("plain", "context"), file).trusting == {"context"}


@pytest.mark.parametrize("text", ["", "null", "[]", "issuer: https://login.example.com", "oidc: {}"])
def test_wrong_file_is_refused(options, tmp_path, text):
    (file := tmp_path / "oidc.yaml").write_text(text)
    with pytest.raises(ConfigError):
        configure_team(options, [CONTEXT], ("context",), file)


def test_bound_service_account_is_found_by_its_user_name():
    binding, account = {"metadata": {"namespace": "shop"}}, {"kind": "ServiceAccount", "name": "ci"}
    assert _identify_rbac_subject(account, binding) == ("User", "system:serviceaccount:shop:ci")
    assert _identify_rbac_subject({**account, "namespace": "tools"}, binding) == ("User", "system:serviceaccount:tools:ci")
    assert _identify_rbac_subject({"kind": "Group", "name": "ci"}, binding) == ("Group", "ci")
