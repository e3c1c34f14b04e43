"""The routes behind an application's graphs, variables and data, and what they refuse before any command runs."""

import pytest

from sloth.errors import UsageError
from sloth.fleet.plans.allowed_operations import read_request
from sloth.fleet.plans.app_restore import check_restore, describe_restore
from sloth.fleet.plans.app_settings import SettingsChange, build_configure_operation, describe_settings, find_settings_change
from sloth.fleet.plans.identify_app_workloads import AppWorkload
from sloth.fleet.plans.planned_change import Command
from sloth.kube import Client
from sloth.kube.strategic_merge import strategic_merge
from sloth.model.change import RunOperation
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.operations.addons.parse_set_flags import parse_settings
from tests.web.history import read_lines
from tests.web.site import code_of

COVERS = (
    "sloth/web/routes/app_graphs_variables_data.py",
    "sloth/web/objects/read_application_variables.py",
    "sloth/fleet/plans/app_settings.py",
    "sloth/fleet/plans/app_restore.py",
)

STORE = "/clusters/demo/applications/store"
ENV = {"LEVEL": "info", "DB_HOST": {"database": "host"}, "API_TOKEN": "hunter2hunter2"}
SHOP = AddonSpec(
    name="shop", use="app", namespace="shop", values={"port": 80, "database": "main", "env": ENV, "workers": {"mail": "mail"}}
)
CONTAINER = {"name": "app", "image": "shop:1", "env": [{"name": "A", "value": "1"}], "resources": {"requests": {"memory": "1Gi"}}}


def describe(**change):
    return describe_settings(SHOP, read_request(build_configure_operation("shop", SettingsChange(**change))), {"MAIL"})


def wrap(container):
    return {"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"template": {"spec": {"containers": [container]}}}}


@pytest.mark.parametrize("text", ["true", "010", "null", "a, b=c", "1\n2\n", "${A}", "{file: /etc/hostname}", "", '"\\ 🦥\t'])
def test_value_reaches_the_command_as_text(text):
    request = read_request(build_configure_operation("shop", SettingsChange(worker="mail", variables={"a.b": text})))
    settings = [word.removeprefix("--set=") for word in request.build_command() if word.startswith("--set=")]
    assert parse_settings(settings, {}) == {("workers", "mail", "env", "a.b"): text.replace("$", "$$")}


@pytest.mark.parametrize(
    "setting", ["env.A={file: x}", 'env.A.from="bank-db"', 'env.A="x"\nb: "y"', "envFile=/etc/x", 'image="a"', "cpu={env: A}"]
)
def test_operation_sets_nothing_but_text_and_amounts(setting):
    with pytest.raises(UsageError, match="invalid value"):
        read_request(RunOperation(verb="app-configure", values={"name": "shop", "settings": [setting]}))


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"variables": {"DB_PASSWORD": "hunter3hunter3"}}, "looks like a secret"),
        ({"variables": {"BROKER": "amqp://shop:hunter3hunter3@broker"}}, "looks like a secret"),
        ({"variables": {"A": "***"}}, "placeholder"),
        ({"variables": {"A": "\0"}}, "control character"),
        ({"variables": {"A": "\x85"}}, "control character"),
        ({"variables": {"A=hunter3": ""}}, "name of a variable"),
        ({"variables": {"MAIL": "x"}, "worker": "mail"}, "is a secret variable"),
        ({"variables": {"DB_HOST": "x"}, "worker": "mail"}, "comes from the database"),
        ({"variables": {"DATABASE_URL": "x"}}, "comes from the database"),
        ({"variables": {"PORT": "81"}}, "comes from the value `port`"),
        ({"variables": {"LEVEL": None}, "worker": "mail"}, "cannot be removed"),
        ({"resources": {"cpu": "1"}, "worker": "other"}, "has no worker"),
    ],
)
def test_refusals_quote_no_value(change, words):
    with pytest.raises(UsageError, match=words) as caught:
        describe(**change)
    assert "hunter" not in str(caught.value.as_dict())


def test_plan_shows_old_and_new_values_but_no_secret():
    assert describe(variables={"LEVEL": "debug", "API_TOKEN": None}, resources={"memory": "1Gi"}) == [
        'memory of shop: (none) → "1Gi"',
        'LEVEL of shop: "info" → "debug"',
        "API_TOKEN of shop: *** → (none)",
    ]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"env": [{"name": "B", "value": "2", "valueFrom": None}]}, {"variables": {"B": "2"}}),
        ({"env": [{"name": "A", "$patch": "delete"}]}, {"variables": {"A": None}}),
        ({"resources": {"limits": {"memory": "2Gi"}}}, {"resources": {"memoryLimit": "2Gi"}}),
        ({"resources": {"limits": {"cpu": "1", "memory": "2Gi"}}}, None),
        ({"env": [{"name": "B", "valueFrom": {"secretKeyRef": {"name": "bank", "key": "url"}}}]}, None),
        ({"env": [{"name": "B", "value": "2"}], "args": ["other"]}, None),
    ],
)
def test_only_a_patch_that_the_entry_can_express_is_widened(fields, expected):
    after = strategic_merge(wrap(CONTAINER), {"spec": wrap({"name": "app", **fields})["spec"]})
    found = find_settings_change(AppWorkload("shop", "worker", "mail"), wrap(CONTAINER), after)
    assert found == (expected and SettingsChange(worker="mail", **expected))


def test_restore_takes_only_its_claims_and_names_the_users_of_a_shared_database():
    def request(**values):
        return read_request(RunOperation(verb="app-restore", values={"name": "shop", "claims": ["shop/main"], **values}))

    spec, at = ClusterSpec(name="demo", addons=(SHOP,)), "2027-01-31T14:05:00Z"
    assert request(at=at).build_command() == ["volumes", "restore", "--yes", f"--at={at}", "--", "shop/main"]
    assert "shared database" in check_restore(spec, SHOP, request(at=at))[-1]
    for values in ({}, {"at": at, "backup": "a"}, {"at": at, "claims": ["shop/wiki-data"]}, {"at": at, "claims": ["bank/main"]}):
        with pytest.raises(UsageError):
            check_restore(spec, SHOP, request(**values))
    dry_run = {"lines": ["  main: data of 12:00 (5 min old, 4.0 MiB)"], "refusal": None}
    part = describe_restore(request(at=at), dry_run, Command(words=[]), [])
    assert (part.lines, part.typed_name) == (["main: data of 12:00 (4.0 MiB)"], "shop")
    with pytest.raises(UsageError, match="a replaced key"):
        describe_restore(
            request(at=at), {"refusal": {"code": "a/b", "summary": "a replaced key", "detail": ""}}, part.command, []
        )


@pytest.mark.parametrize(
    ("values", "is_named"),
    [
        ({"database": "shop-db"}, True),
        ({"env": {"SHOP": {"database": "url", "from": "shop-db"}}}, True),
        ({"workers": {"sum": {"command": "sum", "env": {"SHOP": {"database": "host", "from": "shop-db"}}}}}, True),
        ({"database": "postgres", "env": {"HOST": {"database": "host"}, "NAME": "shop-db"}}, False),
    ],
)
def test_restore_names_the_other_users_of_an_own_database(values, is_named):
    shop = AddonSpec(name="shop", use="app", namespace="shop", values={"database": "postgres"})
    spec = ClusterSpec(name="demo", addons=(shop, AddonSpec(name="admin", use="app", namespace="shop", values=values)))
    operation = RunOperation(verb="app-restore", values={"name": "shop", "claims": ["shop/shop-db"], "backup": "old"})
    assert check_restore(spec, shop, read_request(operation))[-1].endswith("including shop, admin") == is_named


def test_demo_shows_all_three_and_changes_nothing(demo, demo_kube):
    graphs = demo.http.get(f"{STORE}/graphs").json()
    assert [chart["title"] for chart in graphs["charts"]] == ["Requests", "5xx responses", "Response time", "CPU", "Memory"]
    assert all(read_lines(graphs, "Requests")["Requests"]) and any(read_lines(graphs, "5xx responses", 13)["Failed"])
    assert "deployed" in graphs["marks"][0]["text"]
    data = demo.http.get(f"{STORE}/data").json()
    assert [each["claims"] for each in data["backups"]] == [["store/store-db"]] * 3 and len(data["ranges"]) == 1
    assert code_of(demo.http.post(f"{STORE}/settings", json={"variables": {"A": "1"}})) == (409, "web/no-record")

    with Client(demo_kube.connection) as client:
        env = [{"name": "API_TOKEN", "value": "hunter2hunter2"}, {"name": "PRICE", "value": "$$5"}]
        client.patch("deployments", "store", {"spec": wrap({"name": "app", "env": env})["spec"]}, "store", how="strategic")
        client.patch("ingresses", "store", {"spec": {"ingressClassName": "nginx"}}, "store")
    answer = demo.http.get(f"{STORE}/settings")
    shown = {each["name"]: (each["source"], each["value"]) for each in answer.json()["processes"][0]["variables"]}
    assert (shown["PRICE"], shown["API_TOKEN"], shown["DATABASE_URL"][0]) == (("text", "$5"), ("hidden", ""), "reference")
    graphs = demo.http.get(f"{STORE}/graphs").json()
    assert [chart["title"] for chart in graphs["charts"]] == ["CPU", "Memory"] and "only behind Traefik" in graphs["notes"][-1]
