"""No mark reaches a model or an MCP client, even if logs and `env` are shared."""

import asyncio
import json
import os

import pytest
from mcp import Client, StdioServerParameters

from tests.assistant.real.test_mcp import write_kubeconfig
from tests.e2e.cluster import SLOTH
from tests.search.secrets.marks import ENCODINGS
from tests.search.secrets.planting import READABLE, make, plant_config, plant_secret, plant_workload, read_files

# They answer with names and numbers only. A new tool must be called below, or named here.
WITHOUT_TEXTS = {"report", "cost", "simulate_failure", "count_fitting", "propose_pool", "top", "who_can"}


@pytest.fixture
def crash(client, namespace, logs):
    """Create a pod that has crashed with this log."""

    def create(name, log):
        logs[name] = log
        client.create(
            make("Pod", namespace, name, spec={"nodeName": namespace, "containers": [{"name": "app", "image": "app:1"}]})
        )
        state = {"name": "app", "image": "app:1", "imageID": "", "ready": False, "restartCount": 5}
        state["state"] = {"waiting": {"reason": "CrashLoopBackOff"}}
        state["lastState"] = {"terminated": {"exitCode": 1, "reason": "Error", "message": log}}
        client.patch(
            "pods", name, {"status": {"phase": "Running", "containerStatuses": [state]}}, namespace, subresource="status"
        )

    return create


def ask_tools(kube, folder, calls):
    write_kubeconfig(kube, folder / "config")
    env = {**os.environ, "KUBECONFIG": str(folder / "config"), "SLOTH_DATA_DIR": str(folder / "data")}

    async def talk():
        async with Client(StdioServerParameters(command=SLOTH, args=["mcp"], env=env, cwd=folder)) as mcp:
            tools = {tool.name for tool in (await mcp.list_tools()).tools}
            assert tools - WITHOUT_TEXTS == {label.split()[0] for label in calls}
            return {label: (await mcp.call_tool(label.split()[0], values)).content[0].text for label, values in calls.items()}

    return asyncio.run(talk())


def test_no_tool_shows_a_mark(marks, kube, client, namespace, crash, tmp_path):
    client.patch("namespaces", "kube-system", {"metadata": {"annotations": {"sloth.dev/assistant-share": "logs,env"}}})
    here = {"namespace": namespace}
    secret, log = plant_secret(marks, namespace)
    calls = {"health": {}, "drift": {}, "scan": {}, "events": here, "logs mailer": {"name": "mailer", "lines": 500, **here}}
    crash("mailer", f"started in production\n{log}")
    for item in (secret, plant_workload(marks, namespace), *(plant_config(marks, namespace, [how], how) for how in ENCODINGS)):
        client.create(item)
        place = {"kind": item["kind"], **item["metadata"]}
        calls |= {f"{tool} {place['name']}": place for tool in ("describe", "propose_delete")}
        calls[f"look {item['kind']}"] = {"kind": item["kind"], **here}
    for how in ENCODINGS:
        crash(f"log-{how}", "\n".join(marks.plant_texts("log", [how]).values()))
        calls[f"logs {how}"] = {"name": f"log-{how}", "lines": 500, **here}
        calls[f"logs {how} by pattern"] = {"name": f"log-{how}", "pattern": "a|e", **here}
    calls["changes"] = here
    calls["applications"] = {}
    calls["describe pod"] = {"kind": "pod", "name": "log-plain", **here}
    for name, text in marks.plant_texts("event", ["plain"]).items():
        about = {"kind": "Pod", "name": "mailer", **here}
        client.create(make("Event", namespace, name, involvedObject=about, type="Warning", reason="Failed", message=text))
    for name, text in marks.plant_texts("crash", ["plain"]).items():
        if "\n" in text:  # a diagnosis quotes single lines
            crash(name, text)
            calls[f"why {name}"] = {"target": f"{namespace}/{name}"}
    calls["look events"] = {"kind": "events", **here}
    calls["probe kubelet"] = {"what": "kubelet", "target": namespace}
    calls["why mailer"] = {"target": f"{namespace}/mailer"}
    for label, item in (("new", plant_config(marks, namespace)), ("changed", plant_workload(marks, namespace))):
        calls[f"propose_manifests {label}"] = {"yaml": json.dumps(item)}
    word = make("ConfigMap", namespace, "word", data=marks.plant("proposed", {"app.ini": "password = §"}))
    calls["propose_manifests word"] = {"yaml": json.dumps(word)}
    web = {"kind": "deployment", "name": "web", **here}
    calls["propose_patch emptied"] = {"kind": "configmap", "name": "plain", "patch": "data: null", **here}
    calls["propose_patch invalid"] = {**web, "patch": "spec: {replicas: many}"}
    calls["propose_operation"] = {**web, "verb": "rollout-restart"}

    answers = ask_tools(kube, tmp_path, calls)

    marks.assert_absent(answers | read_files(tmp_path / "data"))
    refused = {"propose_patch invalid", "drift", "propose_manifests new", "propose_manifests changed"}
    assert {label for label, text in answers.items() if text.startswith("error")} <= refused
    assert READABLE in answers["describe plain"]
    assert "started in production" in answers["logs mailer"]
