"""Which broker a deploy or a chart brings, and what may delete its claim. The API server and Helm are real; no pod runs."""

import re
import subprocess

import pytest

from sloth.artifacts.build_container_image import write_layer
from tests import tools
from tests.kube.addons.helm import helm
from tests.micro.real import test_deploy
from tests.micro.real.test_deploy import JWT, list_variables, publish_base
from tests.micro.real.test_rollout import ISSUING, create

client, kube, registry, shop = test_deploy.client, test_deploy.kube, test_deploy.registry, test_deploy.shop


def read_url(client, shop):
    return list_variables(client.get("deployments", "orders", shop.name))["SLOTH_BROKER"]


def has_claim(client, shop):
    return any("deletionTimestamp" not in each["metadata"] for each in client.list("pvc", shop.name))


def bind_claim(client, shop):
    name, size = f"jetstream-{shop.name}", {"storage": "1Gi"}
    volume = {"capacity": size, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/events"}}
    create(client, "persistentvolumes", name, spec={**volume, "persistentVolumeReclaimPolicy": "Delete"})
    client.patch("pvc", name, {"spec": {"volumeName": name}}, shop.name)
    client.patch("pvc", name, {"status": {"phase": "Bound", "capacity": size}}, shop.name, subresource="status")


def test_without_a_storage_class_nothing_changes_and_each_way_out_works(shop, client):
    client.patch("storageclasses", "disks", {"metadata": {"annotations": None}})
    error = shop.deploy(code=10)
    assert (error["code"], 'jetstream_class = "disks"' in error["hint"]) == ("micro/no-storage", True)
    shop.write('deploy.jetstream_class = "discs"')
    assert shop.deploy(code=10)["code"] == "micro/no-storage"
    shop.write('deploy.jetstream_class = "disks"')
    assert shop.deploy("--dry-run")["broker"] == "jetstream"
    client.delete("storageclasses", "disks")
    assert "jetstream = false" in shop.deploy(code=10)["hint"]
    assert len(client.list("deployments", shop.name)) == 0
    shop.write("deploy.jetstream = false")
    assert shop.deploy()["broker"] == "plain"


@pytest.mark.parametrize(
    "change", [{"more": "deploy.jetstream = false"}, {"more": 'deploy.broker = "none"'}, {"services": ["Users"]}]
)
def test_yes_alone_does_not_delete_the_claim(shop, client, change):
    shop.deploy()
    bind_claim(client, shop)
    assert shop.deploy()["changes"] == []
    assert "is lost" in shop.json("undeploy", code=2)["detail"]
    shop.write(**change)
    error = shop.deploy("--yes", code=2)
    assert (error["code"], "is lost" in error["detail"]) == ("micro/events-lost", True)
    assert has_claim(client, shop)
    assert read_url(client, shop).endswith("?jetstream=true")
    shop.deploy("--allow-data-loss")
    assert not has_claim(client, shop)


def test_a_rename_stops_unless_it_keeps_the_group(shop, client):
    shop.deploy()
    code = shop.folder / "shop.py"
    code.write_text(code.read_text().replace("def paid", "def book_payment"))
    assert shop.deploy("--yes", code=2)["code"] == "micro/stranded-events"
    code.write_text(code.read_text().replace("on(Paid)", 'on(Paid, group="orders.paid")'))
    shop.deploy()
    variables = list_variables(client.get("deployments", "users", shop.name))
    assert variables["SLOTH_HANDLERS"] == "orders.paid:Paid" and "SLOTH_OWNS_PREFIX" not in variables


def test_a_rollback_strands_no_events_without_consent_and_keeps_the_claim(shop, client):
    shop.write(services=["Users"])
    shop.deploy()
    shop.write()
    shop.deploy()
    assert shop.json("rollback", "--wait", "0", "--yes", code=2)["code"] == "micro/stranded-events"
    shop.json("rollback", "--wait", "0", "--allow-data-loss")
    assert has_claim(client, shop)


def test_the_store_grows_only_after_its_volume(shop, client):
    def read_limit():
        shop.deploy()
        return int(list_variables(client.get("statefulsets", name, shop.name))["STORE_BYTES"]) / 2**30

    name = f"jetstream-{shop.name}"
    shop.deploy()
    bind_claim(client, shop)
    for size, reason in (("4Gi", "disks cannot expand"), ("500Mi", "less than")):
        shop.write(f'deploy.jetstream_size = "{size}"')
        error = shop.deploy("--allow-data-loss", code=10)
        assert error["code"] == "micro/no-storage" and reason in error["detail"] and '"1Gi"' in error["hint"]
    client.patch("storageclasses", "disks", {"allowVolumeExpansion": True})
    shop.write('deploy.jetstream_size = "4Gi"')
    assert read_limit() == 0.75
    client.patch("pvc", name, {"status": {"capacity": {"storage": "4Gi"}}}, shop.name, subresource="status")
    shop.write()
    assert read_limit() == 3
    shop.write('deploy.jetstream_class = "other"')
    assert "immutable" in shop.deploy("--allow-data-loss", code=10)["summary"]
    assert has_claim(client, shop)


def test_the_old_server_stays_untouched_until_its_last_pod_is_gone(shop, client):
    old, mover = f"nats-{shop.name}", f"event-mover-{shop.name}"
    shop.write("deploy.jetstream = false")
    shop.deploy()
    pod = client.get("deployments", "orders", shop.name)["spec"]["template"]
    shop.write()
    assert shop.deploy("--registry", f"{shop.registry}/other")["broker"] == "moving"
    assert shop.deploy()["broker"] == "moving"
    assert client.get("deployments", old, shop.name)["metadata"]["generation"] == 1

    create(client, "pods", "old", shop.name, pod["metadata"]["labels"], spec=pod["spec"])
    ready = dict.fromkeys(("replicas", "readyReplicas", "updatedReplicas", "availableReplicas", "observedGeneration"), 2)
    ready["conditions"] = [
        {"type": kind, "status": "True", "reason": "NewReplicaSetAvailable"} for kind in ("Available", "Progressing")
    ]
    client.patch("deployments", mover, {"status": ready}, shop.name, subresource="status")
    assert shop.deploy()["broker"] == "moving"
    client.delete("pods", "old", shop.name)
    assert {each["name"] for each in shop.deploy()["changes"] if each["action"] == "delete"} == {old, mover}
    assert shop.deploy()["changes"] == []


def test_a_chart_cannot_skip_the_move_and_helm_never_deletes_the_claim(shop, client):
    def run_helm(*words):
        done = subprocess.run([f"{helm()}/helm", *words, "--namespace", shop.name], capture_output=True, text=True, check=False)
        return done.stderr if done.returncode else ""

    def install(setting):
        shop.write(JWT + setting)
        shop.run("deploy", "--chart", "chart")
        return run_helm("upgrade", "--install", "shop", "chart", "--create-namespace")

    assert install("deploy.jetstream = false") == ""
    shop.write(JWT)
    assert shop.json("deploy", "--chart", "chart", code=10)["code"] == "micro/export-undecided"
    assert 'jetstream = "move"' in install("deploy.jetstream = true")
    assert not has_claim(client, shop)
    assert install('deploy.jetstream = "move"') == install("deploy.jetstream = true") == install("") == ""
    assert read_url(client, shop).endswith("?jetstream=true")
    assert run_helm("rollback", "shop", "1") == install('deploy.jetstream = "move"') == run_helm("uninstall", "shop") == ""
    assert has_claim(client, shop)


def test_leaving_an_external_jetstream_is_announced(shop, client):
    words = "deploy", "--registry", f"{shop.registry}/team", "--dry-run"
    shop.write('deploy.broker = "nats://events:4222?jetstream=true"')
    shop.deploy()
    assert "changes its broker" not in shop.run(*words).output
    shop.write()
    assert "changes its broker" in shop.run(*words).output


def test_a_chart_announces_what_it_leaves_and_tells_its_pods_which_subscriptions_are_theirs(shop):
    def export(setting, owner):
        shop.write(JWT + setting)
        said = " ".join(shop.run("deploy", "--chart", "chart").output.split())
        assert re.search(rf"SUBSCRIPTION_OWNER\s+value: .?{owner}", (shop.folder / "chart/templates/services.yaml").read_text())
        return [text for text in ("moves none", "changes its broker", "lacks the handler orders.paid") if text in said]

    external = 'deploy.broker = "nats://events:4222?jetstream=true"'
    assert [export(external, shop.name) for _ in range(2)] == [["moves none"], []]
    code = shop.folder / "shop.py"
    code.write_text(code.read_text().replace("def paid", "def book_payment"))
    assert export("deploy.jetstream = true", "[*]") == ["changes its broker", "lacks the handler orders.paid"]


def test_each_suggested_command_names_the_chosen_cluster(shop, client):
    def list_commands(*words):
        said = shop.run("deploy", "--registry", f"{shop.registry}/team", "--wait", "0", *words).output
        return re.findall(r"sloth (?:kube|micro deploy) .*", said)

    (shop.folder / "shop.py").write_text(ISSUING)
    shop.write("deploy.jetstream = false")
    shop.deploy()
    shop.write(test_deploy.EXPORTABLE)
    commands = list_commands("--context", "real")
    assert "event-mover" in str(commands) and all("--context real" in each for each in commands)
    for flag in ("--context", "--cluster", "--kubeconfig"):
        commands = list_commands("--render", "--login-key", "a.key", "-n", "blue", flag, "other")
        assert [f"{flag} other" in each and "--namespace blue" in each for each in commands] == [True, True]


@pytest.mark.parametrize("words", [["--dry-run"], ["--render"]])
def test_a_server_that_cannot_flush_is_announced_before_it_runs(shop, client, tmp_path, words):
    program = tools.debian("nats-server") / "usr/sbin/nats-server"
    is_old = "v2.9." in subprocess.check_output([program, "--version"], text=True)
    write_layer(tmp_path / "layer", {"usr/sbin/nats-server": program})
    publish_base(tmp_path, shop.registry, "debian-nats", (tmp_path / "layer").read_bytes())
    shop.write(JWT + test_deploy.EXPORTABLE)
    settings = shop.folder / "pyproject.toml"
    settings.write_text(settings.read_text().replace("/nats:1", "/debian-nats:1"))
    assert ("NATS 2.9" in shop.run("deploy", "--registry", f"{shop.registry}/team", *words).output) == is_old
