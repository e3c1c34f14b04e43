"""The client takes what programs written for other clients pass, and its waits and watches end."""

import asyncio
import socket
import threading
from dataclasses import replace

import pytest
import yaml

from sloth.errors import ConnectError, KubernetesError, UsageError
from sloth.kube import ApiError, AsyncClient, Client, Connection, view
from tests.kube.test_contract import config, deployment
from tests.kube.world import kubeconfig


def labelled(name, **labels):
    return {"metadata": {"name": name, "labels": labels}}


def test_strings_for_paths_and_tokens(fake, tmp_path):
    (tmp_path / "config").write_text(yaml.safe_dump(kubeconfig(fake)))
    (tmp_path / "app.yaml").write_text(yaml.safe_dump(config("app")))
    with Client.from_kubeconfig(str(tmp_path / "config")) as client:
        assert [each.entry.name for each in client.manifests.plan(str(tmp_path / "app.yaml")).changes] == ["app"]
    connection = Connection(server=fake.url, token=fake.connection.token.reveal())
    assert connection.token == fake.connection.token


def test_selectors_as_mappings(fake_client):
    workload = fake_client.create(deployment("web"))
    fake_client.create(labelled("mine", **workload["spec"]["selector"]["matchLabels"]), kind="configmaps")
    fake_client.create(labelled("other", app="other"), kind="configmaps")
    assert [each["metadata"]["name"] for each in fake_client.list("cm", labels=view(workload).selector)] == ["mine"]
    with pytest.raises(UsageError, match="empty selector"):
        fake_client.delete_matching("cm", labels={})
    assert fake_client.delete_matching("cm", labels={"app": "other"}) == ["other"]


def test_unknown_kind_is_an_api_error_too(fake_client):
    with pytest.raises(ApiError) as refused:
        fake_client.list("nothings")
    assert (refused.value.status, refused.value.exit, isinstance(refused.value, UsageError)) == (404, 2, True)


def test_default_patch_warns_when_it_replaces_containers(fake, caplog):
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "web", "image": "web:2"}]}}}}
    with Client(fake.connection) as client:
        client.create(deployment("web"))
        client.patch("deploy", "web", patch, how="merge")
        assert client.patch("deploy", "web", [{"op": "add", "path": "/spec/paused", "value": True}])["spec"]["paused"]
        assert not caplog.text
        client.patch("deploy", "web", patch)
    assert "replaces all of spec.template.spec.containers" in caplog.text


def test_wait_for_a_job_that_has_failed(fake_client):
    fake_client.create({"metadata": {"name": "once"}, "spec": {}}, kind="jobs")
    fake_client.patch("jobs", "once", {"status": {"conditions": [{"type": "Failed", "status": "True"}]}}, subresource="status")
    assert fake_client.wait("jobs", "once", until=["Complete", "Failed"])
    with pytest.raises(KubernetesError, match="a Job has failed"):
        fake_client.wait("jobs", "once", until="Complete", seconds=3600)


def test_quiet_watch_ends_by_stop_and_by_time(fake, fake_client):
    stop = threading.Event()
    threading.Timer(0.2, stop.set).start()
    assert list(fake_client.watch("cm", stop=stop)) == []
    assert list(fake_client.watch("cm", seconds=0.2)) == []

    async def watch():
        async with AsyncClient(fake.connection) as client:
            return [event async for event in client.watch("cm", seconds=0.2)]

    assert asyncio.run(watch()) == []


def test_watch_from_a_version(fake_client):
    version = fake_client.create(config("app"))["metadata"]["resourceVersion"]
    fake_client.patch("cm", "app", {"data": {"a": "2"}})
    events = fake_client.watch("cm", version=version)
    assert next(events).type == "MODIFIED"
    events.close()


def test_time_limit_of_one_call(fake):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        connection = replace(fake.connection, server=f"http://127.0.0.1:{silent.getsockname()[1]}")
        with Client(connection) as client, pytest.raises(ConnectError):
            client.with_timeout(0.1).list("cm")


@pytest.mark.kube
def test_schema_and_validation(real_server):
    with Client(real_server.connection) as client:
        schema = client.schema("deploy")
        assert schema.resolved(schema.root["properties"]["spec"])["properties"]["replicas"]["type"] == "integer"
        [finding] = client.manifests.validate({**config("app"), "dta": {}}).findings
    assert "did you mean `data`" in finding
