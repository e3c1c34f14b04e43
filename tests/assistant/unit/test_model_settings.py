"""Which model is used, and what it may see."""

import asyncio

import pytest
import yaml

from sloth.assistant.model import choose_llm_and_shared_data
from sloth.config.load import load_recorded_spec
from sloth.config.starter_specs import render_starter_spec
from sloth.errors import UsageError
from sloth.fleet.cluster_sources import ClusterInfo
from sloth.fleet.request_scope import Scope
from sloth.kube import Client
from sloth.model.common_command_options import Options
from sloth.testing.kube import FakeKube
from tests.assistant.replay import open_test_scope

LOCAL, REMOTE = "http://127.0.0.1:8080/v1", "https://models.example.com/v1"


@pytest.fixture
def find(monkeypatch):
    """For a cluster whose applied spec has this `assistant`."""

    def run(assistant=None, **variables):
        document = yaml.safe_load(render_starter_spec("demo"))
        document["spec"] |= {"assistant": assistant} if assistant else {}
        monkeypatch.setattr(choose_llm_and_shared_data, "load_selected_spec", lambda options: load_recorded_spec(document))
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        return asyncio.run(
            choose_llm_and_shared_data.find_model(Scope(cluster=ClusterInfo("demo", "record"), client=None, options=Options()))
        )

    return run


def test_there_is_no_model_by_default(find):
    assert find() is None


def test_spec_names_model_and_key(find):
    given = {"url": REMOTE, "name": "large", "key": {"env": "KEY"}, "context": 9000, "timeout": 7}
    model = find({"model": given}, KEY="sk-of-the-spec")
    assert (model.url, model.name, model.key.reveal(), model.context, model.timeout) == (
        REMOTE,
        "large",
        "sk-of-the-spec",
        9000,
        7,
    )


def test_key_of_the_spec_never_goes_to_the_address_of_the_environment(find):
    given = {"url": REMOTE, "name": "large", "key": {"env": "KEY"}}
    model = find({"model": given}, KEY="sk-of-the-spec", SLOTH_MODEL_URL=LOCAL, SLOTH_MODEL="small")
    assert (model.url, model.key) == (LOCAL, None)


@pytest.mark.parametrize(
    ("url", "name", "share", "seen"),
    [
        (LOCAL, "small", None, {"logs", "env"}),
        (LOCAL, "gpt-oss:120b-cloud", None, set()),
        (LOCAL, "small", [], set()),
        ("http://10.0.0.5:8000/v1", "large", None, set()),
        (REMOTE, "large", None, set()),
        (REMOTE, "large", ["logs"], {"logs"}),
    ],
)
def test_only_a_local_model_sees_logs_and_env_by_default(find, url, name, share, seen):
    assert find({} if share is None else {"share": share}, SLOTH_MODEL_URL=url, SLOTH_MODEL=name).share == seen


@pytest.mark.parametrize(
    "url", ["http://localhost:11434", "http://localhost:11434/v1/", "http://localhost:11434/v1/chat/completions"]
)
def test_address_may_be_written_as_people_copy_it(find, url):
    model = find(SLOTH_MODEL_URL=url, SLOTH_MODEL="small")
    assert (model.url, model.context) == ("http://localhost:11434/v1", 4096)


@pytest.mark.parametrize(
    "variables",
    [
        {"SLOTH_MODEL": ""},
        {"SLOTH_MODEL_URL": ""},
        {"SLOTH_MODEL_URL": "localhost:11434"},
        {"SLOTH_MODEL_URL": "http://localhost:port/v1"},
        {"SLOTH_MODEL_URL": "https://ana:hunter22@models.example.com/v1"},
        {"SLOTH_MODEL_URL": "http://10.0.0.5/v1", "SLOTH_MODEL_KEY": "sk-hunter22"},
        {"SLOTH_MODEL_CONTEXT": "32k"},
    ],
)
def test_wrong_settings_are_refused_without_their_secrets(find, variables):
    with pytest.raises(UsageError) as caught:
        find(**{"SLOTH_MODEL_URL": LOCAL, "SLOTH_MODEL": "small", **variables})
    assert caught.value.code == "assistant/model-settings"
    assert "hunter22" not in str(caught.value.as_dict())


def test_cluster_without_a_spec_shares_by_an_annotation(tmp_path):
    async def read():
        async with open_test_scope(kube.connection, tmp_path) as scope:
            return await choose_llm_and_shared_data.find_shared_data(scope)

    with FakeKube() as kube, Client(kube.connection) as client:
        assert asyncio.run(read()) == set()
        meta = {"name": "kube-system", "annotations": {choose_llm_and_shared_data.SHARE_ANNOTATION: "logs, env"}}
        client.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": meta})
        assert asyncio.run(read()) == {"logs", "env"}
