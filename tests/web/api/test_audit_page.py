"""What the page of the audit log shows, and what its filter finds."""

from sloth.kube import Client
from sloth.kube.audit.log import AuditLog
from sloth.kube.audit.reading import is_by
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.operations.audit.actions import show_entries
from sloth.operations.audit.filters import AuditFilter
from tests.web.toys import wait_for

COVERS = ("sloth/web/routes/audit.py", "sloth/operations/audit/actions.py")

C = "/clusters/demo"
COLUMNS = ("by", "action", "kind", "place", "outcome", "title")


def read(demo, **query):
    return demo.http.get(f"{C}/audit", params=query).raise_for_status().json()["items"]


def test_approved_plan_has_its_title_and_every_cell_is_found(demo):
    [plan] = demo.http.post(f"{C}/ask", json={"text": "restart deployment shop/catalog"}).raise_for_status().json()["plans"]
    demo.http.post(f"{C}/proposals/{plan['digest']}/approve").raise_for_status()
    demo.http.delete(f"{C}/objects/configmaps/absent", params={"namespace": "shop"})
    approval, change = read(demo, search=plan["digest"][:8])
    assert (approval["action"], approval["title"]) == ("approve", plan["title"])
    assert (change["place"], change["title"], change["outcome"]) == ("shop/catalog", plan["title"], "Done")
    for entry in read(demo, dry_runs=True):
        for cell in (*(entry[column] for column in COLUMNS), " ".join(entry[column] for column in COLUMNS)):
            assert entry in read(demo, search=cell, dry_runs=True), cell
    assert read(demo, search="shop/checkout") == []
    assert plan["title"] in show_entries(demo.server.clusters.options, AuditFilter(name="shop/catalog", wet=True)).text

    first = demo.http.get(f"{C}/audit", params={"limit": 1, "search": plan["digest"]}).json()
    assert [*first["items"], *read(demo, search=plan["digest"], **{"continue": first["continue"]})] == [approval, change]


def test_check_by_sloth_does_not_look_like_a_shell(demo, demo_kube):
    options = demo.server.clusters.options
    with Client(demo_kube.connection, observers=[AuditLog(options.state_dir / "audit")]) as client:
        with mark_as_probes():
            client.exec("store-db-0", ["true"], "store")
        client.exec("postgres-0", ["true"], "data")
    rows = show_entries(options, AuditFilter()).text.splitlines()[1:]
    assert [("check by sloth" in row, "connect" in row) for row in rows] == [(True, False), (False, True)]


def test_opening_an_application_logs_only_checks(demo):
    wait_for(lambda: demo.http.get(f"{C}/applications/store").json()["verdict"])
    demo.http.get(f"{C}/objects/deployments.apps/store/summary", params={"namespace": "store"}).raise_for_status()
    demo.http.post(f"{C}/ask", json={"text": "is store healthy"}).raise_for_status()
    assert read(demo) == []
    actions = {entry["action"] for entry in read(demo, probes=True)}
    assert actions and all(action.startswith("check by sloth") for action in actions)


def test_member_sees_the_plans_that_they_approved_on_a_page():
    assert is_by({"by": "ana via page"}, "ana")
    assert not is_by({"by": "ana via GitHub acme/shop run 1"}, "ana")
