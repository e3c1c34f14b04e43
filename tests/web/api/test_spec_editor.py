"""Edits of a cluster's spec through the API, with real processes on toy machines."""

from sloth.fleet import ClusterManager, authorize_sloth_operations
from sloth.model.common_command_options import Options
from tests.web.site import code_of, serve
from tests.web.toys import Toys, serve_toys

COVERS = (
    "sloth/fleet/plans/secret_guessing_guard.py",
    "sloth/fleet/plans/mask_spec_secrets.py",
    "sloth/fleet/plans/spec_permissions.py",
)

SPEC = "/clusters/demo/spec"


def retype(http, old, new):
    shown = http.get(f"{SPEC}/files").json()["files"][-1]
    assert old in shown["text"]
    return {**shown, "text": shown["text"].replace(old, new)}


def test_file_is_written_on_confirmation_unless_it_has_changed(monkeypatch, tmp_path, kube, client):
    secret = "Tr0ub4dor9xq"
    (tmp_path / "db").mkdir()
    (tmp_path / "db" / "map.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: db, namespace: default}}")
    patch = f"{{kind: ConfigMap, name: db, patch: {{data: {{password: {secret}}}}}}}"
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        file = toys.world.spec
        text = file.read_text() + f"  addons: [{{name: db, path: db, patches: [{patch}]}}]\n"
        file.write_text(text)
        typed = retype(toys.http, "count: 2", "count: 3")
        plan = toys.finish(toys.post(f"{SPEC}/plans", **typed))
        assert "work-3" in str(plan["plan"]) and "earlier edits" in plan["notes"][1] and file.read_text() == text

        text += "# a colleague's\n"
        file.write_text(text)
        answers = toys.http.post(f"/runs/{plan['id']}/confirm"), toys.http.post(f"{SPEC}/plans", json=typed)
        assert set(map(code_of, answers)) == {(422, "config/changed-meanwhile")} and file.read_text() == text
        assert code_of(toys.http.post(f"/runs/{plan['id']}/continue")) == (409, "web/run-state")

        plan = toys.finish(toys.post(f"{SPEC}/plans", **retype(toys.http, "count: 2", "count: 3")))
        assert toys.confirm(plan)["errors"] == []
        assert file.read_text() == text.replace("count: 2", "count: 3") and toys.http.get(SPEC).json()["edits"] == []
    assert client.get("configmaps", "db", "default")["data"] == {"password": secret}
    assert [path for path in (tmp_path / "data").rglob("*") if path.is_file() and secret.encode() in path.read_bytes()] == []


def test_members_get_nothing_of_the_server(monkeypatch, tmp_path, kube):
    async def is_allowed(actor, client, verb, subject):  # tests/web/real/test_rights.py asks real RBAC
        return actor.is_owner or verb != "create" or "alice" in actor.name or subject in actor.name

    monkeypatch.setattr(authorize_sloth_operations, "is_allowed", is_allowed)
    options = Options(state_dir=tmp_path / "data")
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys:
        of_owner = toys.finish(toys.post(f"{SPEC}/plans", **retype(toys.http, "protect: false", "protect: true")))
    with serve(ClusterManager(options), read_only=True) as site:
        assert code_of(site.http.get(f"{SPEC}/files")) == (403, "web/read-only")
    with serve(ClusterManager(options), team=True) as site:
        assert code_of(site.log_in("viewer").get(f"{SPEC}/files")) == (403, "web/forbidden")
        applier, reader = site.log_in("only-clusters"), site.log_in("only-specs")
        assert code_of(applier.get(f"{SPEC}/files")) == (403, "web/forbidden")
        typed = retype(reader, "count: 2", "count: 3")
        for address in (f"{SPEC}/plans", f"/runs/{of_owner['id']}/confirm"):
            assert {code_of(user.post(address, json=typed)) for user in (applier, reader)} == {(403, "web/forbidden")}
        team = Toys(toys.world, site)
        team.http = alice = site.log_in("alice")
        host = f"  host: {{files: [{{path: /etc/motd, content: {{command: [touch, {tmp_path}/ran]}}}}]}}\n"
        typed = retype(alice, "  pools:", f"{host}  pools:")
        for address in (f"{SPEC}/validate", f"{SPEC}/plans", f"/runs/{of_owner['id']}/confirm"):
            assert code_of(alice.post(address, json=typed)) == (403, "web/spec-field")
        assert not (tmp_path / "ran").exists()

        plan = team.finish(team.post(f"{SPEC}/plans", **retype(alice, "count: 2", "count: 3")))
        assert team.confirm(plan)["state"] == "succeeded"

        toys.world.spec.write_text(toys.world.spec.read_text() + "# password: Tr0ub4dor9xq\n")
        guesses = [retype(alice, "  pools:", f"  pools:  # Tr0ub4dor{digit}xq") for digit in (9, 8)]
        for address in (f"{SPEC}/validate", f"{SPEC}/plans"):
            right, wrong = [alice.post(address, json=typed) for typed in guesses]
            assert code_of(right) == (403, "web/spec-field") and right.text == wrong.text

        toys.world.spec.write_text(toys.world.spec.read_text() + "  git: {manifests: [apps]}\n")
        assert alice.get(f"{SPEC}/files").json()["editable"] == []
        assert code_of(alice.post(f"{SPEC}/plans", json=retype(alice, "count: 3", "count: 4"))) == (409, "web/spec-in-git")


def test_right_guess_at_the_passphrase_comes_back_as_it_was_typed(monkeypatch, tmp_path, kube, client):
    async def is_allowed(*_):
        return True

    guess = "summer-sun"
    (tmp_path / "passphrase").write_text(guess)
    monkeypatch.setattr(authorize_sloth_operations, "is_allowed", is_allowed)
    options = Options(state_dir=tmp_path / "data")
    with serve_toys(monkeypatch, tmp_path, "api", kube=kube) as toys, serve(ClusterManager(options), team=True) as site:
        assert "***" in toys.http.get(f"/clusters/{guess}/spec/files").text
        team = Toys(toys.world, site)
        team.http = alice = site.log_in("alice")
        client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": guess, "namespace": "default"}})
        answers = [
            alice.get(f"/clusters/{guess}/spec/files"),
            alice.post("/clusters/demo/ask", json={"text": "list configmaps in default"}),
            alice.post("/clusters/demo/ask", json={"text": f"add 1 node to pool {guess}"}),
            alice.post("/clusters/demo/runs", json={"verb": "nodes-remove", "nodes": [guess]}),
            alice.post("/clusters/demo/runs", json={"verb": "addons-install", "name": guess}),
            alice.post(f"{SPEC}/plans", json=retype(alice, "count: 2", f"count: {guess}")),
            alice.post(f"{SPEC}/plans", json=retype(alice, "  pools:", f"  {guess}: 1\n  pools:")),
        ]
        run = team.finish(team.start("nodes-cordon", nodes=[guess]))
        for text in [*(answer.text for answer in answers), str(run["errors"])]:
            assert guess in text and "***" not in text
