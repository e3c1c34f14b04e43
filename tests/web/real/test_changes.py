"""Apply, edit and undo, judged by a real API server."""

import base64
import codecs
import json

import pytest
import yaml

from sloth.fleet.changes.undo_history import KEPT_CHANGES
from sloth.kube import Client
from tests.web.objects import C, config_map, secret, set_status, workload
from tests.web.site import code_of, manage, serve

IMAGE = "spec.template.spec.containers[app].image"


@pytest.fixture
def client(kube, namespace_name):
    """Somebody else: the field manager `helm`."""
    with Client(kube.connection, manager="helm") as made:
        made.namespace = namespace_name
        yield made


@pytest.fixture
def namespace_name(kube):
    with Client(kube.connection) as made:
        return made.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "t-"}})["metadata"]["name"]


@pytest.fixture
def http(site, namespace_name):
    site.http.params = {"namespace": namespace_name}
    return site.http


def ok(response):
    assert response.is_success, response.text
    return response.json()


def upload(http, *objects):
    return http.post(f"{C}/plans", json={"files": [{"name": "shop.yaml", "text": yaml.dump_all(objects)}]})


def edit(http, path, change, meanwhile=lambda: None):
    original = http.get(f"{C}/objects/{path}/yaml", params={"status": False}).text
    meanwhile()
    item = yaml.safe_load(original)
    change(item)
    return http.post(f"{C}/objects/{path}/plans", json={"original": original, "edited": yaml.dump(item)})


def apply(http, planned, **query):
    return http.post(f"{C}/plans/{ok(planned)['digest']}/apply", params=query)


def undo(http, applied):
    return http.post(f"{C}/changes/{ok(applied)['change']}/plans")


def fields(planned):
    return [(field["path"], field["before"], field["after"]) for each in ok(planned)["objects"] for field in each["fields"]]


def container(item):
    return item["spec"]["template"]["spec"]["containers"][0]


def set_image(client, image):
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "app", "image": image}]}}}}
    client.patch("deploy", "web", patch, how="strategic")


def test_apply_takes_several_documents_and_names_conflicts(http, client):
    client.apply(config_map(color="red"))
    text = yaml.dump_all([config_map(color="blue"), config_map("other")])
    refused = http.post(f"{C}/apply", content=text)
    assert code_of(refused) == (409, "web/needs-force")
    assert "data.color: set by helm" in refused.json()["errors"][0]["detail"]
    for dry_run, colors in ((True, ["red"]), (False, ["blue", None])):
        answer = ok(http.post(f"{C}/apply", content=text, params={"force": True, "dry_run": dry_run}))
        assert [each["action"] for each in answer["objects"]] == ["change", "create"]
        assert [each.get("data", {}).get("color") for each in client.list("cm")] == colors


@pytest.mark.parametrize("mistake", [{"imagePullPolicy": "Sometimes"}, {"imag": "web"}, {"ports": 80}], ids=str)
def test_invalid_object_stops_all_and_is_located(http, client, mistake):
    refused = upload(http, config_map(), workload(**mistake))
    assert refused.json()["errors"][0]["hint"] == "correct these fields"
    assert code_of(refused) == (422, "kube/invalid")
    assert refused.json()["errors"][0]["where"].startswith("shop.yaml:")
    assert client.list("cm") == []


@pytest.mark.parametrize(
    "text",
    [
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: a}}",
        "{apiVersion: v1, kind: Secret, metadata: {name: a, annotations: 5}}",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: ..}}",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {a: \ud800}}",
        "/etc/hostname",
    ],
    ids=["no-spec", "annotations", "dots", "surrogate", "path"],
)
def test_broken_manifest_is_refused(http, text):
    body = json.dumps({"files": [{"text": text}]})
    assert http.post(f"{C}/plans", content=body, headers={"content-type": "application/json"}).status_code in (400, 422)


def test_files_as_windows_saves_them(http, client):
    def encode(name, mark, encoding):
        text = yaml.dump(config_map(name, text="grüß\ndich\n"), allow_unicode=True).replace("\n", "\r\n")
        return {"name": name, "base64": base64.b64encode(mark + text.encode(encoding)).decode()}

    files = [encode("a", codecs.BOM_UTF8, "utf-8"), encode("b", codecs.BOM_UTF16_LE, "utf-16-le")]
    ok(apply(http, http.post(f"{C}/plans", json={"files": files})))
    assert [each["data"] for each in client.list("cm")] == [{"text": "grüß\ndich\n"}] * 2


@pytest.mark.parametrize("source", ["upload", "edit"])
def test_plan_outlives_a_new_status_but_not_a_change_of_its_fields(http, client, source):
    def plan(image):
        if source == "upload":
            return upload(http, workload(image=image))
        return edit(http, "deploy/web", lambda item: container(item).update(image=image))

    created = client.apply(workload())
    planned = plan("web:2")
    assert fields(planned) == [(IMAGE, "web:1", "web:2")]
    assert ok(planned)["objects"][0]["fields"][0]["owners"] == ["helm"]
    set_status(client, created, {"replicas": 1})
    client.patch("deploy", "web", {"metadata": {"annotations": {"deployment.kubernetes.io/revision": "7", "other": "x"}}})
    ok(apply(http, planned, force=source == "upload"))
    assert code_of(apply(http, planned)) == (404, "web/no-plan")

    planned = plan("web:3")
    set_image(client, "web:9")
    assert code_of(apply(http, planned, force=True)) == (409, "kube/plan-stale")
    assert container(client.get("deploy", "web"))["image"] == "web:9"


def test_edit_removes_fields_of_others_and_takes_only_what_it_changes(http, client):
    client.apply(workload(env=[{"name": "A", "value": "1"}, {"name": "B", "value": "2"}], workingDir="/srv"))

    def change(item):
        del container(item)["workingDir"], container(item)["env"][0]
        item["spec"]["minReadySeconds"] = 5

    ok(apply(http, edit(http, "deploy/web", change, meanwhile=lambda: set_image(client, "web:2"))))
    live = client.get("deploy", "web")
    assert (container(live).get("workingDir"), container(live)["env"]) == (None, [{"name": "B", "value": "2"}])
    assert container(live)["image"] == "web:2"
    owned = [each["fieldsV1"] for each in live["metadata"]["managedFields"] if each["manager"] == "sloth"]
    assert owned == [{"f:spec": {"f:minReadySeconds": {}}}]


def edit_text(http, path, old, new):
    original = http.get(f"{C}/objects/{path}/yaml", params={"status": False}).text
    assert old in original
    ok(apply(http, http.post(f"{C}/objects/{path}/plans", json={"original": original, "edited": original.replace(old, new)})))


def test_edit_keeps_texts_that_look_like_other_values(http, client):
    texts = ["0340914", "1e3", "on", "=", "9007199254740993", "2001-01-02", "a\r\nb\r\n", "end\n\n\n", "word " * 500 + "\nb"]
    made = workload(args=[*texts, "before"])
    made["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 2**53 + 1
    client.create(made)
    edit_text(http, "deploy/web", "- before", "- after")  # the whole list is sent
    edited = client.get("deploy", "web")
    assert container(edited)["args"] == [*texts, "after"]
    assert edited["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] == 2**53 + 1


def test_file_with_tabs_emoji_and_spaces_at_line_ends_is_edited_as_lines(http, client):
    text = "\tserver { \n\tlisten 80;\n} # 🚀\n\n"
    client.create(config_map(file=text))
    edit_text(http, "cm/app", "\n    \tlisten 80;\n", "\n    \tlisten 81;\n")
    assert client.get("cm", "app")["data"] == {"file": text.replace("80", "81")}


def test_edit_of_a_secret_keeps_its_binary_values(http, client):
    data = {"keystore": base64.b64encode(bytes(range(256))).decode()}
    client.create({**secret(), "data": data})
    edit_text(http, "secrets/login", "type: Opaque", "type: Opaque\nstringData: {word: grüße}")
    assert client.get("secrets", "login")["data"] == data | secret(word="grüße")["data"]


def test_edit_shows_a_new_order(http, client):
    client.apply(workload(env=[{"name": "A"}, {"name": "B"}]))
    planned = edit(http, "deploy/web", lambda item: container(item)["env"].reverse())
    assert fields(planned) == [("spec.template.spec.containers[app].env (order)", "A, B", "B, A")]


def test_edit_of_a_field_that_changed_meanwhile_needs_force(http, client):
    client.apply(workload())
    planned = edit(http, "deploy/web", lambda item: container(item).update(image="web:2"), lambda: set_image(client, "web:9"))
    assert fields(planned) == [(IMAGE, "web:9", "web:2")]
    assert code_of(apply(http, planned)) == (409, "web/needs-force")


def test_edit_refuses_another_name_and_unknown_fields(http, client):
    client.apply(secret(password="hunter2"))
    assert code_of(edit(http, "secrets/login", lambda item: item["metadata"].update(name="other"))) == (400, "kube/edit")
    refused = edit(http, "secrets/login", lambda item: item.update(dta=1))
    assert "dta: unknown field" in refused.text
    assert "aHVudGVyMg" not in refused.text


def test_undo_puts_back_its_fields_and_leaves_others(http, client):
    client.apply(workload(workingDir="/srv"))

    def change(item):
        container(item).update(image="web:2", args=["-v"])
        del container(item)["workingDir"]

    before = container(client.get("deploy", "web"))
    applied = apply(http, edit(http, "deploy/web", change))
    client.scale("deploy", "web", 4)
    planned = undo(http, applied)
    assert (IMAGE, "web:2", "web:1") in fields(planned)
    ok(apply(http, planned))
    live = client.get("deploy", "web")
    assert (container(live), live["spec"]["replicas"]) == (before, 4)
    assert [each["undone"] for each in ok(http.get(f"{C}/changes"))["items"]] == [True]
    assert code_of(undo(http, applied)) == (404, "web/no-change")


def test_undo_asks_before_it_overwrites_or_deletes_later_changes(http, client):
    client.apply(config_map(color="red"))
    for name in ("app", "new"):
        applied = apply(http, upload(http, config_map(name, color="blue")), force=True)
        client.patch("cm", name, {"data": {"color": "green"}})
        planned = undo(http, applied)
        assert [each["changed_since"] for each in ok(planned)["objects"][0]["fields"]] == [True]
        assert code_of(apply(http, planned)) == (409, "web/needs-force")
        ok(apply(http, planned, force=True))
    assert [each["data"] for each in client.list("cm")] == [{"color": "red"}]


def test_undo_deletes_what_was_created_but_no_namesake(http, client):
    applied = apply(http, upload(http, config_map("a"), config_map("b")))
    client.delete("cm", "b")
    client.create(config_map("b"))
    ok(apply(http, undo(http, applied)))
    assert [each["metadata"]["name"] for each in client.list("cm")] == ["b"]


def test_undo_of_a_namespace_says_what_goes_with_it(http, namespace_name):
    name = f"{namespace_name}-new"
    inside = {**config_map(), "metadata": {"name": "app", "namespace": name}}
    applied = apply(http, upload(http, inside, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}))
    planned = undo(http, applied)
    assert [(each["action"], each["kind"]) for each in ok(planned)["objects"]] == [
        ("delete", "ConfigMap"),
        ("delete", "Namespace"),
    ]
    assert code_of(apply(http, planned)) == (409, "web/needs-force")


def test_custom_kind_is_applied_with_its_definition_edited_and_undone(http, client, namespace_name):
    group = f"{namespace_name}.example.com"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": "Pod", "plural": "pods"}, "versions": versions}
    head = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": f"pods.{group}"}}
    custom = {"apiVersion": f"{group}/v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {"size": 1}, "status": "odd"}
    created = apply(http, upload(http, custom, {**head, "spec": spec}))
    for part in ("summary", "family"):
        ok(http.get(f"{C}/objects/pods.{group}/a/{part}"))
    edited = apply(http, edit(http, f"pods.{group}/a", lambda item: item.update(spec={"color": "red"})))
    assert client.get(f"pods.{group}", "a")["spec"] == {"color": "red"}
    ok(apply(http, undo(http, edited)))
    assert client.get(f"pods.{group}", "a")["spec"] == {"size": 1}
    assert [each["action"] for each in ok(apply(http, undo(http, created), force=True))["objects"]] == ["delete", "delete"]


def test_secret_is_undone_after_a_restart_and_is_nowhere_in_plain_text(http, client, kube, tmp_path):
    original = client.apply(secret(password="hunter2", user="admin"))["data"]
    planned = edit(http, "secrets/login", lambda item: item.update(stringData={"password": "swordfish"}))
    assert fields(planned) == [("data.password", "***", "***")]
    applied = apply(http, planned)
    assert client.get("secrets", "login")["data"] == secret(password="swordfish", user="admin")["data"]
    written = planned.text + applied.text + "".join(path.read_text() for path in (tmp_path / "data").rglob("*.jsonl"))
    assert not any(value in written for value in ("hunter2", "aHVudGVyMg", "swordfish", "c3dvcmRmaXNo"))
    with serve(manage(tmp_path / "data", test=kube.connection)) as restarted:
        ok(apply(restarted.http, undo(restarted.http, applied)))
    assert client.get("secrets", "login")["data"] == original


def test_copy_of_a_secret_in_an_annotation_is_hidden_and_survives(http, client, tmp_path):
    path, key = "secrets/login", "kapp.k14s.io/original"
    annotations = {key: json.dumps(secret(password="hunter2")), "team": "shop"}
    client.create({**secret(password="hunter2"), "metadata": {"name": "login", "annotations": annotations}})
    texts = [http.get(f"{C}/objects/{path}/{view}").raise_for_status().text for view in ("summary", "yaml", "description")]
    ok(apply(http, edit(http, path, lambda item: item.update(stringData={"user": "jo"}))))
    removed = apply(http, edit(http, path, lambda item: item["metadata"]["annotations"].pop(key)), force=True)
    assert key not in client.get("secrets", "login")["metadata"]["annotations"]
    texts += [file.read_text() for file in (tmp_path / "data").rglob("*.json*")]
    assert [text for text in texts if "aHVudGVyMg" in text] == []
    ok(apply(http, undo(http, removed)))
    assert client.get("secrets", "login")["metadata"]["annotations"] == annotations


def test_plans_of_secrets_with_other_values_have_other_digests(http, client):
    first, _ = upload(http, secret(password="one")), upload(http, secret(password="two"))
    ok(apply(http, first))
    assert client.get("secrets", "login")["data"] == secret(password="one")["data"]


def test_only_the_last_changes_are_kept(http):
    ids = [ok(http.post(f"{C}/apply", json=config_map(number=str(each))))["change"] for each in range(KEPT_CHANGES + 1)]
    assert [each["id"] for each in ok(http.get(f"{C}/changes"))["items"]] == ids[:0:-1]
