"""A cluster is never replaced: every field of the spec, changed once, gives an update or a refusal that names it.

The real engine makes every plan that differs from the cluster's. To keep that cheap, sloth runs in this process, and asks its
questions under Pulumi's mocks.
"""

from __future__ import annotations

import copy
import json
import re
from contextlib import ExitStack
from dataclasses import replace

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.config.load import load, load_recorded_spec
from sloth.managed.saved_pool_layout import build_node_pool
from sloth.pulumi import managed_cluster
from sloth.pulumi.install import install_pulumi_cli
from sloth.pulumi.translate_progress_events import Report
from tests.clouds import strict
from tests.contract.test_spec_schema import ELSEWHERE, LEAVES, plugin_fields, put
from tests.managed.services.bed import ServiceBed
from tests.managed.services.samples import HERE, SIZES, ZONES, document, plugins

POOL = ("spec", "pools", 0)
# They mean nothing to the cloud.
LOCAL = (
    r"apiVersion|kind|spec\.(protect|git|assistant|artifacts|addons|isolateApplications|notify|backup\.volumes\.exclude"
    r"|pools\.(price|disruption\.drainTimeout))"
)
# They say who asks, not what is built; tests/clouds has them.
CREDENTIALS = {"profile", "accessKeyId", "secretAccessKey", "sessionToken", "credentials", "project", "clientId", "clientSecret",
               "tenantId", "subscriptionId", "oidcToken"}  # fmt: skip
NEW_POOLS_ONLY = {("gke", "spec.providers.gcp.diskType")}
FAR = {"aks": "westus", "eks": "us-east-1a", "gke": "us-east1-b"}


def changes_of(name, given):
    """Field -> the values to put into the spec."""
    service, cloud = plugins(name)
    provider = ("spec", "providers", cloud.name)
    fields = dict(LEAVES)
    fields |= {("spec", "kubernetes", key): field for key, field in service.options_schema()["properties"].items()}
    for owner, where, field in plugin_fields():
        if owner == cloud.name and (key := where.rpartition(".")[2]) not in CREDENTIALS:
            fields[(*(POOL if "pools" in where else provider), key)] = field
    own = {
        ("metadata", "name"): None,  # another name is another cluster
        ("spec", "state"): None,  # another store has no state of this cluster
        ("spec", "kubernetes", "version"): "1.36",
        ("spec", "access", "api"): ["198.51.100.0/24"],
        ("spec", "addons"): [{"name": "metrics-server", "enabled": False}],
        ("spec", "network", "pods"): "10.52.0.0/16",
        ("spec", "network", "services"): "10.53.0.0/16",
        (*provider, "network"): "10.150.0.0/16",
        (*provider, "region"): "us-east-1",
        (*provider, "size"): SIZES[name][1],
        (*provider, "location"): FAR[name],
        (*POOL, "name"): "other",
        (*POOL, "role"): "control-plane",
        (*POOL, "provider"): "hcloud",
        (*POOL, "count"): 4,
        (*POOL, "size"): SIZES[name][1],
        (*POOL, "location"): ZONES[name][1],
        (*POOL, "taints"): ["batch=yes:PreferNoSchedule"],
    }
    for path, field in fields.items():
        if path[:4] == (*POOL, "autoscale"):
            yield path, {(*POOL, "autoscale"): {"min": 2, "max": 6, **({"resources": {"cpu": 2}} if "resources" in path else {})}}
        elif path[:4] == (*POOL, "hosts"):
            yield (
                path,
                {path[:4]: [{"name": "h", "address": "192.0.2.1", **dict(zip(path[5:], field["examples"], strict=False))}]},
            )
        elif path[-1] == "distribution":  # with what the other one needs
            needs = {(*POOL, "role"): "control-plane", (*POOL, "count"): 3, ("spec", "access", "ssh"): [HERE]}
            yield path, {path: "kubeadm", **needs}
        elif path in own:
            yield from [(path, {path: own[path]})] if own[path] else []
        elif path in ELSEWHERE and path[:2] != POOL[:2]:
            others = {POOL[:2], ("spec", "backup")} - {path[:2]}  # a service would refuse them first
            yield path, {at: value for at, value in ELSEWHERE[path].items() if at[:2] not in others}
        else:
            now = _value(given, path, field.get("default"))
            choices = [*field.get("examples", ()), *field.get("enum", ()), *([not now] if field.get("type") == "boolean" else [])]
            yield from [(path, {path: value}) for value in choices if value != now][:1]


def _value(given, path, default):
    for part in path:
        given = given[part] if isinstance(part, int) else (given or {}).get(part)
    return default if given is None else given


def dotted(path):
    return ".".join(part for part in path if isinstance(part, str))


def names(errors, field, lines):
    """Whether an error has the field's path or points at its line; that of its section will do."""
    for error in errors:
        line = re.fullmatch(r"sloth.yaml:(\d+):\d+", error["where"])
        near = lines[int(line[1]) - 2 : int(line[1])] if line else ()  # a section's value begins below its key
        if {text.strip(" -").partition(":")[0] for text in near} & {*field.split(".")} - {"spec", "kubernetes", "pools"}:
            return True
        places = re.findall(r"(?:spec|metadata)\.[\w.]*\w", re.sub(r"\[\w*\]", "", json.dumps(error)))
        if any(
            f"{field}.".startswith(f"{place}.") or place.startswith(f"{field}.") for place in places if place != "spec.kubernetes"
        ):
            return True
    return False


@pytest.fixture
def sloth(name, plane, tmp_path, monkeypatch):
    """The user, and a function that runs a command for them."""
    install_pulumi_cli()
    with ExitStack() as stack:
        shop = ServiceBed(tmp_path / "user", None, stack, plane, name)
        for variable, value in shop.env.items():
            monkeypatch.setenv(variable, value)
        monkeypatch.chdir(shop.folder)
        monkeypatch.setattr(managed_cluster, "query_cloud", lambda engine, question: strict.run(shop.fake, question))
        yield shop, lambda line: json.loads(CliRunner().invoke(app, f"{line} -o json".split(), catch_exceptions=False).stdout)


def test_every_field_gives_an_update_or_a_refusal_that_names_it(sloth, monkeypatch):
    shop, run = sloth
    plans, guarded = [], managed_cluster.PulumiManagedService._guarded
    monkeypatch.setattr(
        managed_cluster.PulumiManagedService,
        "_guarded",
        lambda self, plan, going: plans.append(plan) or guarded(self, plan, going),
    )
    assert not run("up").get("errors")
    built, given = plans[0], copy.deepcopy(shop.document)

    def unless_unchanged(self, plan, going):
        return (
            Report() if vars(plan) | {"running": "", "counts": {}, "observed": {}} == vars(built) else guarded(self, plan, going)
        )

    monkeypatch.setattr(managed_cluster.PulumiManagedService, "_guarded", unless_unchanged)
    wrong, updates, refused = {}, {}, 0
    for path, values in changes_of(shop.name, given):
        shop.document = copy.deepcopy(given)
        for at, value in values.items():
            put(shop.document, at, value)
        shop.save()
        answer, field = run("plan"), dotted(path)
        if errors := answer.get("errors"):
            refused += 1
            wrong |= {} if names(errors, field, shop.spec.read_text().splitlines()) else {field: errors}
            continue
        rows = [(row["action"], row["name"]) for row in answer["data"]["machines"]]
        harm = [row for row in rows if row[0] == "replace" or row == ("delete", "cluster")]
        wrong |= {field: rows} if harm or not (rows or re.match(LOCAL, field) or (shop.name, field) in NEW_POOLS_ONLY) else {}
        updates |= values if rows and {action for action, _ in rows} <= {"update", "create"} else {}
    assert not wrong, json.dumps(wrong, indent=1)
    assert refused > 50
    assert {"metadata.labels", "spec.access.api", "spec.kubernetes.support", "spec.pools.count"} <= {*map(dotted, updates)}

    # The cloud accepts those updates too.
    shop.document = copy.deepcopy(given)
    for at, value in updates.items():
        if at[-1] not in ("count", "channel", "tier"):  # these exclude `autoscale` and `support`
            put(shop.document, at, value)
    shop.save()
    assert not run("up --yes").get("errors")
    assert "cluster" in shop.calls("Update")
    assert shop.calls("Delete") == []


def test_a_pool_has_disks_of_its_own_size(name):
    given = document(name)
    given["spec"]["pools"][0]["disk"] = 500
    spec = load(["sloth.yaml"], texts={"sloth.yaml": json.dumps(given).encode()}).spec
    assert build_node_pool(plugins(name)[1], spec, spec.pools[0], name="work1", version="1.35").disk == 500


def test_a_recorded_default_does_not_count_as_written(name):
    """Else an upgrade, which runs on the recorded spec, would end the extended support that the account's owners chose."""
    path = ("spec", "kubernetes", "support")
    given = document(name)
    given["spec"]["kubernetes"]["support"] = "standard"
    loaded = load(["sloth.yaml"], texts={"sloth.yaml": json.dumps(given).encode()})
    assert loaded.is_written(path)
    assert not replace(load_recorded_spec(loaded.raw), files=loaded.files).is_written(path)
