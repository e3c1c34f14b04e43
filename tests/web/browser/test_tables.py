"""Live tables, kinds and operators in a browser."""

from playwright.sync_api import expect

from sloth.testing.fake_kube_request_handlers import Reply
from tests.web.chromium import check_screen
from tests.web.churn import Churn, list_restarts

MARKUP = "<img src=x onerror=alert(1)>"
# Scrolls through the grid and returns restarts by `namespace/name`, from the cells that are drawn.
READ_GRID = """async () => {
  const grid = document.querySelector("[role=grid]"), found = {}
  const titles = [...grid.querySelectorAll("[role=columnheader]")].map((cell) => cell.textContent)
  for (let top = 0; top < grid.scrollHeight; top += grid.clientHeight) {
    grid.scrollTop = top
    await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))
    for (const row of grid.querySelectorAll("[role=rowgroup] [role=row]")) {
      const read = (title) => row.children[titles.indexOf(title)].textContent
      found[`${read("Namespace")}/${read("Name")}`] = Number(read("Restarts").replaceAll(",", ""))
    }
  }
  return found
}"""


def list_column(page, position):
    return page.locator(f"[role=gridcell]:nth-child({position})")


def test_sick_pod_is_found_and_opened_by_keyboard(demo, page):
    page.goto(demo.entry("/clusters/demo/objects/pods"))
    expect(list_column(page, 2).first).to_have_text("CrashLoopBackOff")
    check_screen(page, "table")
    page.get_by_role("button", name="Namespace").click()
    page.get_by_role("button", name="Namespace").click()
    expect(page.get_by_role("columnheader", name="Namespace")).to_have_attribute("aria-sort", "descending")
    namespaces = list_column(page, 3).all_inner_texts()
    assert namespaces == sorted(namespaces, reverse=True)
    page.keyboard.press("/")
    page.keyboard.type("app=storefront !crashloop")
    expect(list_column(page, 1).filter(has_not_text="storefront-")).to_have_count(0)
    page.keyboard.press("Enter")
    expect(page.get_by_role("row", selected=True)).to_have_attribute("aria-rowindex", "2")
    page.keyboard.press("j")
    expect(page.get_by_role("row", selected=True)).to_have_attribute("aria-rowindex", "3")
    check_screen(page, "table-filtered")
    name = page.get_by_role("row", selected=True).get_by_role("link").inner_text()
    page.keyboard.press("Enter")
    page.wait_for_url(f"**/objects/pods/{name}?namespace=*")


def test_quantities_are_sorted_by_size(site, client, page):
    sizes = ["128Mi", "1G", "1Gi", "1.5Gi", "10Gi", "200Gi", "1Ti"]
    for at, size in enumerate(reversed(sizes)):
        client.create({"metadata": {"name": f"disk-{at}"}, "spec": {"capacity": {"storage": size}}}, kind="pv")
    page.goto(site.entry("/clusters/test/objects/persistentvolumes?sort=Capacity"))
    expect(page.get_by_role("grid").get_by_role("link")).to_have_text([f"disk-{at}" for at in reversed(range(len(sizes)))])


def test_kinds_and_operators_lead_to_tables(demo, page):
    page.goto(demo.entry("/clusters/demo/kinds"))
    expect(page.get_by_role("link", name="StorageClass")).to_be_visible()
    check_screen(page, "kinds")
    page.keyboard.press("/")
    page.keyboard.type("deploy")
    expect(page.get_by_role("link", name="StorageClass")).to_be_hidden()
    page.keyboard.press("Enter")
    expect(page.get_by_role("grid", name="Deployments")).to_be_visible()
    page.get_by_role("combobox", name="Namespace").select_option("kube-public")
    expect(page.get_by_text("No Deployments in kube-public.")).to_be_visible()
    page.goto(f"{demo.url}/clusters/demo/objects/events")
    expect(list_column(page, 2).first).to_have_text("Warning")
    check_screen(page, "table-events")
    page.get_by_role("grid").get_by_role("link", name="pod/recommender").first.click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("recommender-")
    page.get_by_role("link", name="Operators").click()
    expect(page.get_by_text("Controllers are inferred")).to_be_visible()
    check_screen(page, "operators")
    page.get_by_role("main").get_by_role("listitem").last.get_by_role("link").click()
    expect(page.get_by_role("grid")).to_be_visible()
    check_screen(page, "table-custom")


def test_markup_stays_text_and_a_lost_cluster_is_said(site, kube, client, page):
    event = {"involvedObject": {"kind": "Pod", "name": MARKUP}, "type": "Warning", "reason": "<b>", "message": MARKUP}
    client.create({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "one"}, **event})
    page.goto(site.entry("/clusters/test/objects/events"))
    expect(page.get_by_role("gridcell", name=MARKUP, exact=True)).to_be_visible()

    def check_lost():
        expect(page.get_by_role("alert")).to_contain_text("kube/unreachable")
        expect(page.get_by_text("Out of date")).to_be_visible()
        check_screen(page, "table-lost")

    kube.restart(check_lost)
    expect(page.get_by_text("Live", exact=True)).to_be_visible()


def test_user_who_may_list_one_namespace_gets_there(site, kube, client, page, monkeypatch):
    client.create({"metadata": {"name": "mine"}}, "kube-public", kind="cm")
    answer = kube.answer

    def confine(method, target, *rest):
        if target.startswith("/api/v1/") and not target.startswith("/api/v1/namespaces/kube-public/"):
            return Reply(403, b"forbidden")
        return answer(method, target, *rest)

    monkeypatch.setattr(kube, "answer", confine)
    page.goto(site.entry("/clusters/test/objects/configmaps?namespace=other"))
    expect(page.get_by_role("alert")).to_contain_text("kube/forbidden")
    page.get_by_placeholder("Type a namespace").fill("kube-public")
    page.keyboard.press("Enter")
    expect(page.get_by_role("link", name="mine")).to_be_visible()
    page.wait_for_function("() => localStorage.getItem('namespace test') === 'kube-public'")  # stored after the rows are drawn
    page.goto(f"{site.url}/clusters/test/objects/configmaps")
    expect(page.get_by_role("link", name="mine")).to_be_visible()
    assert page.url.endswith("?namespace=kube-public")


def test_rows_equal_the_clusters_in_a_browser_slowed_20_times(site, kube, client, page):
    churn = Churn(kube, pods=1000)
    page.goto(site.entry("/clusters/test/objects/pods"))
    expect(page.get_by_text("1,000 in total")).to_be_visible()
    assert page.get_by_role("row").count() < 50
    session = page.context.new_cdp_session(page)
    session.send("Emulation.setCPUThrottlingRate", {"rate": 20})
    for _ in range(30):
        churn.change(100)
        page.wait_for_timeout(100)
    wanted = list_restarts(kube)
    client.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "last"}, "spec": {}})
    page.get_by_role("searchbox").fill("last")
    expect(page.get_by_role("link", name="last")).to_be_visible()  # so everything before it has arrived
    page.get_by_role("searchbox").fill("")
    session.send("Emulation.setCPUThrottlingRate", {"rate": 1})
    page.set_viewport_size({"width": 1280, "height": 4000})
    assert page.evaluate(READ_GRID) == wanted | {"default/last": 0}
