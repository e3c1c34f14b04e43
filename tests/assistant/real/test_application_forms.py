"""Variables and memory of an application, by sloth's own commands at the real API server."""

import json

import pytest
import yaml

from tests.assistant.real.test_applications import call
from tests.assistant.real.test_operations import approve, ask
from tests.web.application import serve_shop

TEXTS = {"ON": "true", "ZIP": "010", "a.b": "x, y=z", "LINES": "1\n 2\n", "HOME_DIR": "${values.name} $(PORT) $$", "EMPTY": ""}
TEXTS |= {"MAP": "{file: /etc/hostname}", "WORDS": "Grüße 🦥 \"'\\ # \t"}
REFERENCE = {"DB_HOST": {"database": "host"}}


@pytest.fixture
def shop(monkeypatch, tmp_path, kube, client):
    with serve_shop(monkeypatch, tmp_path, kube, client) as made:
        yield made


def plan(shop, route="settings", http=None, **body):
    return (http or shop.toys.http).post(f"/clusters/demo/applications/{shop.name}/{route}", json=body)


def press(shop, planned, http=None, **body):
    assert planned.status_code == 200, planned.text
    return (http or shop.toys.http).post(f"/clusters/demo/actions/{planned.json()['plan']['digest']}/approve", json=body)


def save(shop, **body):
    assert shop.toys.finish({"id": press(shop, plan(shop, **body)).json()["run"]})["errors"] == []


def read_values(shop):
    return yaml.safe_load(shop.toys.world.spec.read_text())["spec"]["addons"][0]["values"]


def read_form(shop):
    return shop.toys.http.get(f"/clusters/demo/applications/{shop.name}/settings").raise_for_status().json()


def test_values_stay_text_and_outlast_a_deploy_whose_image_they_keep(shop):
    shop.write(image="shop:2", env={"OLD": "1", **REFERENCE})
    assert approve(shop.toys, ask(shop.toys, f"update {shop.name} to shop:3"))["errors"] == []
    save(shop, variables={**TEXTS, "OLD": None}, resources={"memoryLimit": "300Mi"})
    written = {name: text.replace("$", "$$") for name, text in TEXTS.items()}
    assert read_values(shop)["env"] == written | REFERENCE and shop.list_images() == ["shop:3"] * 3

    assert approve(shop.toys, ask(shop.toys, f"update {shop.name} to shop:4"))["errors"] == []
    shop.apply()
    site, worker = read_form(shop)["processes"]
    assert {each["name"]: each["value"] for each in site["variables"] if each["source"] == "text"} == TEXTS | {"PORT": "8000"}
    assert (worker["variables"], worker["resources"]["memoryLimit"], shop.list_images()) == ([], "300Mi", ["shop:4"] * 3)


def test_plan_warns_that_settings_come_back_after_a_rollback(shop):
    shop.write(image="shop:3", env={"BAD": "1"})
    shop.apply()
    assert approve(shop.toys, ask(shop.toys, f"roll back {shop.name}"))["errors"] == []
    assert "BAD" not in str(read_form(shop))
    planned = plan(shop, resources={"memoryLimit": "300Mi"})
    assert "was rolled back" in str(planned.json()["plan"]["risks"])
    assert shop.toys.finish({"id": press(shop, planned).json()["run"]})["errors"] == []
    assert "BAD" in str(read_form(shop)) and shop.list_images() == ["shop:2"] * 3
    assert plan(shop, variables={"BAD": None}).json()["plan"]["risks"] == []


def test_assistant_and_editor_use_the_same_operation(shop):
    name, http = shop.name, shop.toys.http
    asked = ask(shop.toys, f"set LOG_LEVEL=debug on {name}")
    assert asked["lines"][0] == f'LOG_LEVEL of {name}: (none) → "debug"' and approve(shop.toys, asked)["errors"] == []
    limit = {"spec": {"template": {"spec": {"containers": [{"name": "app", "resources": {"limits": {"memory": "512Mi"}}}]}}}}
    proposed = call(shop, "propose_patch", kind="deploy", name=f"{name}-mail", patch=json.dumps(limit))
    assert approve(shop.toys, {"digest": proposed.digest})["errors"] == []
    assert read_values(shop)["workers"] == {"mail": {"command": "bin/worker", "memoryLimit": "512Mi"}}
    assert ask(shop.toys, f"unset LOG_LEVEL on {name}")["lines"][0] == f'LOG_LEVEL of {name}: "debug" → (none)'

    address = f"/clusters/demo/objects/deploy/{name}"
    text = http.get(f"{address}/yaml?namespace={name}").text

    def edit(old, new):
        return http.post(f"{address}/plans?namespace={name}", json={"original": text, "edited": text.replace(old, new)}).json()

    assert edit("value: debug", "value: a$$b")["entry"]["settings"]["variables"] == {"LOG_LEVEL": "a$b"}
    assert edit("periodSeconds: 3", "periodSeconds: 4")["entry"] is None


def test_secrets_are_neither_shown_nor_shadowed(shop):
    file = shop.toys.world.spec.with_name("shop.env")
    file.write_text("MAIL_HOST=hunter2hunter2\n")
    file.chmod(0o600)
    shop.write(image="shop:2", envFile="shop.env")
    shop.apply()
    form = read_form(shop)
    assert form["secret_names"] == ["MAIL_HOST"] and "hunter2" not in str(form)
    file.write_text("MAIL_HOST=hunter2hunter2\nFRESH=hunter3hunter3\n")
    planned = plan(shop, variables={"FRESH": "x"})
    assert "FRESH is a secret variable" in planned.text and "hunter" not in planned.text
    file.unlink()
    for worker in ("", "mail"):
        assert "is a secret variable" in plan(shop, worker=worker, variables={"MAIL_HOST": "x"}).text


def test_spec_that_git_rules_or_that_is_missing_gets_a_clear_answer(shop):
    spec = shop.toys.world.spec
    spec.write_text(f"{spec.read_text()}  git: {{repository: https://git.example.com/acme/shop.git}}\n")
    assert "Git rules this spec" in str(plan(shop, variables={"A": "1"}).json()["plan"]["risks"])
    spec.unlink()
    [error] = plan(shop, variables={"A": "1"}).json()["errors"]
    assert (error["code"], error["hint"]) == ("web/spec-unknown", f"""sloth addons add '--set=env.A="1"' {shop.name}""")
