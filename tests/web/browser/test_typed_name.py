"""Every way to delete a claim asks for its name. Runs that lose data are in test_runs.py and test_spec_editor.py."""

import json

import pytest
from playwright.sync_api import expect

from tests.web.browser.test_assistant import enter, open_assistant
from tests.web.chromium import check_screen
from tests.web.states import CLAIM

C = "/clusters/test"


@pytest.mark.parametrize("verb", ["Delete", "Undo", "Approve"])
def test_claim_goes_only_after_its_name_is_typed(site, client, page, verb):
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "orders"}, "spec": CLAIM}
    plan = (
        site.http.post(f"{C}/plans", json={"files": [{"name": "claim.json", "text": json.dumps(claim)}]})
        .raise_for_status()
        .json()
    )
    assert plan["confirm"] == ""
    site.http.post(f"{C}/plans/{plan['digest']}/apply").raise_for_status()
    address = f"{C}/objects/persistentvolumeclaims/orders?namespace=default"
    if verb == "Approve":
        enter(open_assistant(site, page, address), "delete pvc orders")
    else:
        page.goto(site.entry(address))
        page.get_by_role("button", name=f"{verb}…").click()
    if verb == "Undo":
        page.get_by_label("Undo anyway").check()
    field, button = page.get_by_label("Type orders to confirm"), page.get_by_role("button", name=verb, exact=True)
    enter(field, "order")
    expect(button).to_be_disabled()
    check_screen(page, f"typed-{verb.lower()}")
    assert list(client.list("pvc"))
    field.fill("orders")
    with page.expect_response(lambda answer: "/app" in answer.url and answer.request.method == "POST"):
        button.click()
    assert not list(client.list("pvc"))
