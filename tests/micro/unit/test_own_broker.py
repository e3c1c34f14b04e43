"""The choice of a deployment's broker, and its refusals. With an API server: tests/micro/real/test_broker_stages.py."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from sloth.errors import SlothError
from sloth.model.common_command_options import Options
from sloth.operations.micro.deploy_settings import DeploySettings
from sloth.operations.micro.deployment import check_removed_event_handlers, choose_event_broker
from sloth.operations.micro.deployment.broker_objects import CLAIM, create_broker
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.runtime.terminal_prompts_and_progress import with_terminal_user
from tests.screen import open_screen

IMAGES = {"nats": "nats:1", "services": "shop:1"}
OLD_POD = {"metadata": {"name": "mail"}, "spec": {"containers": [{"env": [{"value": "nats://nats-shop:4222"}]}]}}
PLAIN = {"deployments": [{"metadata": {"name": "nats-shop"}, "spec": {"template": {"spec": {"containers": []}}}}]}
CLASSES = {
    "storageclasses": [{"metadata": {"name": "disks", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}]
}
SPEC = {"storageClassName": "disks", "resources": {"requests": {"storage": "2Gi"}}}
CLAIMED = {"persistentvolumeclaims": [{"metadata": {"name": "jetstream-shop"}, "spec": SPEC}]}
DELETING = {"persistentvolumeclaims": [{"metadata": {"name": "jetstream-shop", "deletionTimestamp": "now"}, "spec": SPEC}]}
RUNNING = {**PLAIN, "pods": [OLD_POD]}


def create_release(**settings):
    warnings = []
    options = Options(user=SimpleNamespace(warn=warnings.append))
    about = {"project": SimpleNamespace(name="shop"), "namespace": "shop", "has_nats": True, "services": ()}
    return SimpleNamespace(**about, settings=DeploySettings(**settings), options=options, warnings=warnings)


def create_target(objects):
    def list_all(kind, *_, **__):
        return objects.get(kind, [])

    def find(kind, name, _):
        return next((each for each in list_all(kind) if each["metadata"]["name"] == name), None)

    return SimpleNamespace(name="lab", find=find, list_all=list_all, client=SimpleNamespace(list=list_all))


@pytest.mark.parametrize(
    ("objects", "setting", "stage", "warnings"),
    [
        (CLASSES, None, "jetstream", 0),
        ({"storageclasses": None}, None, "jetstream", 0),
        (RUNNING | CLASSES, None, "moving", 0),
        (RUNNING, False, "plain", 0),
        (RUNNING | CLASSES, True, "moving", 0),
        (RUNNING | CLAIMED, None, "moving", 0),
        (PLAIN | CLAIMED, None, "jetstream", 0),
        (DELETING, None, "jetstream", 1),
    ],
)
def test_a_deployment_gets_jetstream_unless_it_is_switched_off(objects, setting, stage, warnings):
    release = create_release(jetstream=setting)
    assert (choose_event_broker.choose_broker(release, create_target(objects)).stage, len(release.warnings)) == (stage, warnings)


@pytest.mark.parametrize(("objects", "chosen"), [({}, None), (RUNNING, None), (CLASSES, "other"), (CLAIMED, "other")])
def test_a_class_that_cannot_serve_the_claim_is_refused(objects, chosen):
    with pytest.raises(SlothError) as raised:
        choose_event_broker.choose_broker(create_release(jetstream=True, jetstream_class=chosen), create_target(objects))
    assert raised.value.code == "micro/no-storage"


def test_a_move_does_not_end_while_a_pod_uses_the_old_server():
    with pytest.raises(SlothError) as raised:
        choose_event_broker.wait_for_jetstream_move(create_release(), create_target(RUNNING), -1)
    assert raised.value.detail == "pod mail still uses nats-shop"


def test_the_loss_of_the_claim_needs_the_flag():
    with pytest.raises(SlothError, match="--allow-data-loss"):
        choose_event_broker.refuse_lost_events(create_release(), [{"kind": CLAIM, "losses": [{"text": "all"}]}], is_allowed=False)


@pytest.mark.parametrize(
    ("answers", "refusal"), [(["y"], "--allow-data-loss"), (["shop", "y"], "renames a handler"), (["shop", "shop"], "")]
)
def test_each_loss_of_events_needs_the_name_of_the_project(monkeypatch, answers, refusal):
    monkeypatch.setattr(check_removed_event_handlers, "_list_deployed_handlers", lambda *_: {"mail-send": "mail.send"})
    monkeypatch.setattr(
        check_removed_event_handlers, "_query_broker", lambda *_: SimpleNamespace(waiting=(), problem="broker", detail="down")
    )
    release = create_release()
    with open_screen(answers) as screen, pytest.raises(SlothError, match=refusal) if refusal else nullcontext():
        release.options = with_terminal_user(Options(askable_flags=frozenset({"--allow-data-loss"})))
        choose_event_broker.refuse_lost_events(release, [{"kind": CLAIM, "losses": [{"text": "2Gi are lost"}]}], is_allowed=False)
        check_removed_event_handlers.check_subscriptions(release, create_target({}), is_allowed=False)
    for question, loss in zip(screen.questions, ["2Gi are lost", "mail.send"][: len(answers)], strict=True):
        assert loss in question[-2]


@pytest.mark.parametrize(("setting", "servers"), [(True, 1), ("move", 3)])
def test_an_export_protects_its_claim_and_each_server(setting, servers):
    release = create_release(jetstream=setting)
    home = Home(project="shop", namespace="shop", images=IMAGES, architecture="amd64", pull_policy="Never", gateway_namespace="a")
    objects = create_broker(release, home, choose_event_broker.choose_exported_broker(release))
    [claim] = [each for each in objects if each["kind"] == CLAIM]
    kinds = [each["kind"] for each in objects]
    assert claim["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep"
    assert kinds.count("NetworkPolicy") == kinds.count("Service") == servers
    assert not release.warnings


@pytest.mark.parametrize(
    ("setting", "earlier", "stage"),
    [
        (None, "", "jetstream"),
        (None, "name: orders", "jetstream"),
        (None, "name: jetstream-shop", "jetstream"),
        (None, "name: nats-shop name: jetstream-shop name: event-mover-shop", "moving"),
        (False, None, "plain"),
    ],
)
def test_an_export_has_jetstream_unless_it_is_switched_off(setting, earlier, stage):
    assert choose_event_broker.choose_exported_broker(create_release(jetstream=setting), earlier).stage == stage


@pytest.mark.parametrize("earlier", [None, "name: nats-shop"])
def test_an_export_that_may_replace_a_plain_server_needs_the_setting(earlier):
    with pytest.raises(SlothError) as raised:
        choose_event_broker.choose_exported_broker(create_release(), earlier)
    assert raised.value.code == "micro/export-undecided"
