"""A new cluster from the form."""

import pytest
import yaml

from sloth.model.cloud_plugin_types import Catalogue, Size
from sloth.runtime import fetch_cloud_prices
from tests.web.site import code_of, manage, serve
from tests.web.toys import serve_toys

COVERS = ("sloth/runtime/fetch_cloud_prices.py",)


def draft(http, **form):
    answer = http.post("/specs/draft", json={"name": "new", **form})
    assert answer.status_code == 200, answer.text
    return answer.json()["text"]


def test_every_choice_of_the_form_gives_a_valid_spec(site):
    choices = site.http.get("/specs/choices").json()
    for provider in choices["providers"]:
        pools = yaml.safe_load(draft(site.http, provider=provider["name"], control=3, workers=4))["spec"]["pools"]
        assert [(each["provider"], each["count"]) for each in pools] == [(provider["name"], 3), (provider["name"], 4)]
    for name in choices["distributions"]:
        workers = sum(service["name"] == name for service in choices["services"])  # their only pool
        spec = yaml.safe_load(draft(site.http, distribution=name, addons=["cert-manager"], workers=workers))["spec"]
        assert (spec["kubernetes"]["distribution"], spec["addons"], len(spec["pools"])) == (name, ["cert-manager"], 1)


def test_ports_are_opened_on_request_and_only_at_clouds(site):
    def read_access(**form):
        return yaml.safe_load(draft(site.http, **form))["spec"].get("access")

    assert read_access(provider="hcloud", http_ports=True) == {"ports": [80, 443]}
    assert read_access(provider="hcloud") is read_access(http_ports=True) is None


def test_problems_are_those_of_the_command_line(site):
    assert code_of(site.http.post("/specs/draft", json={"name": "a\nb: c"})) == (422, "config/format")
    text = draft(site.http).replace("count: 1", "count: 2").replace("role: worker", "role: wroker")
    errors = site.http.post("/specs/validate", json={"text": text}).json()["errors"]
    assert all(each["where"].startswith("sloth.yaml:") for each in errors) and "worker" in errors[-1]["hint"]


def test_prices_are_of_sizes_that_fit_at_that_location(site, monkeypatch):
    sizes = [
        Size(name="large", cpus=4, memory=8192, prices={"fsn1": 9.0, "hel1": 8.0}),
        Size(name="small", cpus=2, memory=4096, prices={"fsn1": 4.0}),
        Size(name="tiny", cpus=1, memory=512, prices={"fsn1": 1.0}),
    ]
    listed = Catalogue(sizes={size.name: size for size in sizes}, locations=frozenset(), images={}, currency="EUR")
    monkeypatch.setattr(fetch_cloud_prices, "price_list", lambda cloud: listed)
    prices = site.http.get("/specs/prices", params={"provider": "hcloud", "location": "fsn1", "size": "small"}).json()
    assert (prices["locations"], [each["name"] for each in prices["sizes"]]) == (["fsn1", "hel1"], ["small", "large"])


@pytest.mark.parametrize("mode", ["demo", "team"])
def test_demo_and_team_only_show_the_spec(kube, tmp_path, mode):
    with serve(manage(tmp_path, test=kube.connection), **{mode: True}) as site:
        http = site.log_in("alice", "admins") if mode == "team" else site.http
        text = draft(http)
        prices = http.get("/specs/prices", params={"provider": "hcloud", "location": "fsn1", "size": "cx23"})
        answers = [prices, *(http.post(address, json={"text": text}) for address in ("/specs", "/specs/validate"))]
        assert {code_of(answer) for answer in answers} == {(403, "web/owner-only")}


def test_spec_is_saved_on_confirmation_and_never_over_a_file(monkeypatch, tmp_path):
    with serve_toys(monkeypatch, tmp_path, up=False) as toys:
        text = toys.world.spec.read_text()
        file = tmp_path / "elsewhere" / "demo" / "sloth.yaml"
        plan = toys.finish(toys.post("/specs", text=text))
        assert plan["plan"]["summary"].startswith("3 to create") and not file.parent.exists()

        file.parent.mkdir()
        file.write_text("mine")
        assert code_of(toys.http.post(f"/runs/{plan['id']}/confirm")) == (409, "web/cluster-exists")
        assert file.read_text() == "mine"
        file.unlink()

        assert toys.confirm(plan)["state"] == "succeeded"
        assert file.read_text() == text and toys.http.get("/clusters/demo/spec").json()["files"] == [str(file)]
        assert code_of(toys.http.post("/specs", json={"text": text})) == (409, "web/cluster-exists")
