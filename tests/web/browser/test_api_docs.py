"""The page /api/docs."""

from playwright.sync_api import expect

from tests.web.chromium import check_screen


def test_route_is_found_and_read_without_a_log_in(site, page):
    page.goto(f"{site.url}/api/docs")
    expect(page.get_by_role("heading", name="WebSockets")).to_be_visible()
    check_screen(page, "api-docs")
    page.keyboard.press("/")
    page.keyboard.type("get /crds")
    expect(page.locator("summary")).to_have_count(1)
    page.keyboard.press("Enter")
    page.keyboard.press("Enter")
    expect(page.get_by_text(f"""curl -H "Authorization: Bearer $TOKEN" '{site.url}/api/clusters/CLUSTER/crds'""")).to_be_visible()
    expect(page.get_by_text("Default: 500. From 1 to 5000.")).to_be_visible()
    page.get_by_text("Fields of Definition").click()
    expect(page.get_by_text("The served versions.")).to_be_visible()
    check_screen(page, "api-docs-route")


def test_every_route_opens(site, page):
    page.goto(site.entry("/api/docs"))
    routes = page.locator(".api-route")
    expect(routes.first).to_be_visible()
    routes.evaluate_all("(all) => { for (const route of all) route.open = true }")
    expect(page.locator(".api-route > div")).to_have_count(routes.count())
    expect(page.get_by_role("main")).not_to_contain_text("undefined")
