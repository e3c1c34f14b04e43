"""Search, pins, marked rows, keys, usage, namespaces, columns and buttons, with names as long as AWS makes them."""

import re

import pytest
from playwright.sync_api import expect

from sloth.kube import Client
from sloth.testing.fake_kube_request_handlers import Reply
from tests.web.browser.test_assistant import enter, open_assistant
from tests.web.browser.test_tables import list_column
from tests.web.chromium import check_screen
from tests.web.site import manage, serve

LAPTOP = {"width": 1366, "height": 768}
EKS = "arn:aws:eks:eu-central-1:111122223333:cluster/production-payments"
NODES = [f"ip-192-168-{third}-214.eu-central-1.compute.internal" for third in (101, 133, 165, 197)]
PODS = {
    "argocd": "argocd-applicationset-controller-579c4c54b8",
    "kube-system": "aws-load-balancer-controller-7d9f6c8b5d",
    "longhorn-system": "longhorn-driver-deployer-84c7df8659",
    "default": "checkout-79dbb49c5d",
}


def press(page, name):
    page.get_by_role("button", name=name, exact=True).click()


def confirm(page, verb):
    press(page, verb)
    expect(page.get_by_role("dialog")).to_have_count(0)


@pytest.fixture
def shop(demo_kube):
    with Client(demo_kube.connection) as client:
        yield client


@pytest.fixture
def eks(kube, client, tmp_path, page):
    """The address of a cluster with long names, for a page that is logged in."""

    def create(kind, name, namespace, spec, status):
        client.create({"metadata": {"name": name}, "spec": spec}, namespace, kind=kind)
        client.patch(kind, name, {"status": status}, namespace, how="merge", subresource="status")

    ready, usage = [{"type": "Ready", "status": "True"}], {}
    for node in NODES:
        create("nodes", node, None, {}, {"conditions": ready, "allocatable": {"cpu": "64", "memory": "256Gi", "pods": "110"}})
    for namespace, owner in PODS.items():
        client.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
        for at, node in enumerate(NODES):
            state = {"running": {}} if usage else {"waiting": {"reason": "CrashLoopBackOff"}}
            statuses = [{"name": "app", "ready": bool(usage), "state": state}]
            container = {"name": "app", "image": "app:1", "resources": {"requests": {"cpu": "150m", "memory": "1Gi"}}}
            status = {"phase": "Running", "conditions": ready, "containerStatuses": statuses}
            create("pods", f"{owner}-wm7x{at}", namespace, {"nodeName": node, "containers": [container]}, status)
            usage[f"{namespace}/{owner}-wm7x{at}"] = [0.4 * at, 345e6 * (at + 1)]
    page.route("**/pod-usage*", lambda route: route.fulfill(json={"pods": usage, "missing": ""}))
    with serve(manage(tmp_path / "data", **{EKS: kube.connection})) as site:
        page.goto(site.entry())
        expect(page.get_by_role("heading", name="Clusters", level=1)).to_be_visible()
        yield f"{site.url}/clusters/{site.http.get('/clusters').json()['items'][0]['id']}"


def test_search_opens_objects_and_kinds_that_can_be_pinned(eks, page):
    page.goto(f"{eks}/objects/pods")
    page.get_by_role("button", name="Search or ask").click()
    line = page.get_by_role("complementary").get_by_role("combobox")
    line.press_sequentially("contr")
    expect(page.get_by_role("option", name="Pod in argocd")).to_have_count(4)
    check_screen(page, "search")
    enter(line, "checkout x2")
    expect(page.get_by_role("heading", level=1)).to_have_text(f"{PODS['default']}-wm7x2")
    page.keyboard.press("Control+k")
    line.fill("netpol")
    page.get_by_role("option", name="Go to NetworkPolicies").click()
    press(page, "Pin to the menu")
    page.reload()
    pinned = page.get_by_role("navigation", name="Main").get_by_role("link", name="NetworkPolicies")
    expect(pinned).to_have_attribute("aria-current", "page")
    press(page, "Pin to the menu")
    expect(pinned).to_have_count(0)


def test_search_names_the_kind_that_it_could_not_read(site, kube, page, monkeypatch):
    answer = kube.answer
    monkeypatch.setattr(kube, "answer", lambda *asked: Reply(500, b"broken") if "/secrets" in asked[1] else answer(*asked))
    open_assistant(site, page, "/clusters/test/kinds").fill("anything")
    expect(page.get_by_text("Not searched: secrets")).to_be_visible()


def test_only_marked_rows_in_view_are_deleted(eks, client, page):
    page.set_viewport_size(LAPTOP)
    page.goto(f"{eks}/objects/pods")
    expect(page.get_by_role("columnheader", name="Memory")).to_be_visible()
    page.get_by_role("checkbox", name="Mark all").check()
    assert page.get_by_role("grid").evaluate("(grid) => grid.scrollWidth <= grid.clientWidth")
    assert page.get_by_role("gridcell").evaluate_all("(cells) => Math.max(...cells.map((cell) => cell.scrollHeight))") < 25
    check_screen(page, "table-marked")
    page.get_by_role("searchbox").fill("argocd")
    page.get_by_role("checkbox", name="wm7x3").uncheck()
    page.keyboard.press("d")
    expect(page.get_by_role("dialog", name="Delete 3 Pods?")).to_contain_text(EKS)
    check_screen(page, "table-delete")
    confirm(page, "Delete")
    assert (len(client.list("pods", "argocd")), len(client.list("pods", "*"))) == (1, 13)


def test_nodes_of_any_cluster_are_told_apart_and_cordoned(eks, client, page):
    page.goto(f"{eks}/nodes")
    expect(page.locator(".map .node text")).to_have_text([re.compile(name[7:18]) for name in NODES])
    press(page, f"Operate {NODES[0]}")
    expect(page.get_by_role("img", name="CPU requested over time")).to_be_visible()
    check_screen(page, "nodes-long")
    press(page, "Cordon")
    confirm(page, "Start")
    assert client.get("nodes", NODES[0])["spec"]["unschedulable"]
    page.get_by_role("link", name=NODES[0]).click()
    press(page, "Drain…")
    expect(page.get_by_role("list", name="Risks")).to_contain_text("stops the drain")
    check_screen(page, "node-drain")


def test_short_names_and_axis_labels_stay_distinct(site, page):
    page.goto(site.entry())
    shorten = "async (names) => names.map((await import('/static/overview/names.js')).abbreviate(names, 16))"
    for pattern in ("ip-10-0-{}-7.ec2.internal", "aks-pool{}-31415926-vmss000000", "node.zone-{}.example.com", "10.0.0.{}"):
        short = page.evaluate(shorten, [pattern.format(number) for number in range(12)])
        assert len(set(short)) == 12 and max(map(len, short)) <= 16
    label = "import('/static/graphs/units.js').then((it) => it.labelTicks([0, 0.005, 0.01], it.formatPercent))"
    assert page.evaluate(label) == ["0 %", "0.5 %", "1 %"]


def test_namespace_goes_only_after_its_name_is_typed(eks, page):
    page.goto(f"{eks}/objects/namespaces/argocd")
    press(page, "Delete…")
    page.get_by_label("Type argocd to confirm").fill("argo")
    expect(page.get_by_role("button", name="Delete", exact=True)).to_be_disabled()
    check_screen(page, "delete-namespace")
    page.get_by_label("Type argocd to confirm").fill("argocd")
    confirm(page, "Delete")


def test_several_namespaces_and_chosen_columns(eks, page):
    page.goto(f"{eks}/objects/pods?namespace=argocd")
    page.get_by_role("combobox", name="Also show").select_option("longhorn-system")
    expect(list_column(page, 3)).to_have_text(["argocd"] * 4 + ["longhorn-system"] * 4)
    press(page, "Columns")
    page.get_by_role("checkbox", name="Node").uncheck()
    page.get_by_role("checkbox", name="IP").check()
    page.reload()
    expect(page.get_by_role("columnheader", name="IP")).to_be_visible()
    expect(page.get_by_role("columnheader", name="Node")).to_have_count(0)
    check_screen(page, "table-namespaces")
    press(page, "Leave out longhorn-system")
    expect(page.get_by_text("4 in total")).to_be_visible()
    page.goto(f"{eks}/objects/nodes?namespace=argocd,default")
    expect(page.get_by_role("grid").get_by_role("link")).to_have_text(NODES)


@pytest.mark.parametrize("kind", ["pods", "serviceaccounts", "configmaps"])
def test_link_to_several_namespaces_shows_their_rows(eks, client, page, kind):
    spec = {"spec": {"containers": [{"name": "app", "image": "app:1"}]}} if kind == "pods" else {}
    for namespace in ("argocd", "default"):
        client.create({"metadata": {"name": "linked"}, **spec}, namespace, kind=kind)
    page.goto(f"{eks}/objects/{kind}?namespace=argocd,default")
    expect(page.get_by_role("link", name="linked")).to_have_count(2)


def test_filter_finds_the_last_host_of_an_ingress(site, client, page):
    rules = [{"host": f"tenant-{number}.shop.example"} for number in range(40)]
    client.create({"metadata": {"name": "front"}, "spec": {"rules": rules}}, kind="ingresses")
    page.goto(site.entry("/clusters/test/objects/ingresses?filter=tenant-39"))
    expect(page.get_by_role("link", name="front")).to_be_visible()
    page.get_by_role("link", name="Pods").click()
    expect(page.get_by_text("No CPU and memory: metrics-server is not installed")).to_be_visible()


def test_busiest_pod_gets_logs_shell_editor_and_debugger(demo, page):
    page.goto(demo.entry("/clusters/demo/objects/pods?namespace=shop&filter=running"))
    press(page, "CPU")
    expect(page.get_by_role("columnheader", name="CPU")).to_have_attribute("aria-sort", "descending")
    used = [int(text.removesuffix("m") or 0) for text in list_column(page, 5).all_inner_texts()]
    assert used == sorted(used, reverse=True) and used[0] > used[-1]
    expect(page.locator(".table-keys")).to_contain_text("logs")
    page.keyboard.press("j")
    page.keyboard.press("l")
    expect(page.get_by_role("log")).to_be_visible()
    check_screen(page, "table-logs")
    page.get_by_role("grid").press("s")
    expect(page.locator(".xterm-rows")).to_contain_text(re.compile("[#$]"))
    page.get_by_role("grid").press("e")
    expect(page.get_by_role("textbox", name="YAML to edit")).to_be_visible()
    press(page, "Debug…")
    expect(page.get_by_role("list", name="Plan")).to_contain_text("busybox, sees the processes of")
    check_screen(page, "debug")
    with page.expect_websocket(lambda socket: "container=debugger-" in socket.url):
        confirm(page, "Debug")


def test_marked_deployments_are_scaled_and_a_cronjob_is_run(demo, shop, page):
    page.goto(demo.entry("/clusters/demo/objects/deployments.apps?namespace=shop&sort=Name"))
    expect(page.get_by_role("checkbox", name="Mark all")).to_be_visible()
    for key in ("j", "Space", "j", "Space"):
        page.keyboard.press(key)
    press(page, "Scale…")
    page.get_by_label("Replicas").fill("7")
    confirm(page, "Scale")
    assert [each["spec"]["replicas"] == 7 for each in shop.list("deploy", "shop")][:3] == [True, True, False]
    page.get_by_role("link", name="CronJobs").click()
    page.get_by_role("link", name="send-receipts").click()
    for verb in ("Suspend", "Run", "Resume"):
        press(page, f"{verb}…")
        confirm(page, verb)
    assert any("-manual-" in job["metadata"]["name"] for job in shop.list("jobs", "shop"))
