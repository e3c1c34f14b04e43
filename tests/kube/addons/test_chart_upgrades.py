"""What is an upgrade of a chart, which values it renews, and what it leaves to others. With the real Helm and API server."""

import base64
import json
import secrets

import pytest

from sloth.errors import KubernetesError
from sloth.manifests.chart_digest import chart_digest
from sloth.operations.addons.actions import plan_addons
from tests.kube.addons.shop import CONFIG, DEPLOYMENT, HOOK, LOOKUP, RANDOM, install_without_release
from tests.kube.addons.test_sources import write
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
MIXED = RANDOM.replace("{{ randAlphaNum 20 }}", '"{{ .Values.text }}-{{ randAlphaNum 20 }}"')
CERTIFICATE = """
apiVersion: v1
kind: Secret
metadata: {name: authority}
data: {password: {{ (genCAWithKey "shop" 365 (genPrivateKey "ecdsa")).Cert | b64enc }}}
"""
FILLED_IN = """
apiVersion: v1
kind: Secret
metadata: {name: webhook}
type: kubernetes.io/tls
data: {tls.crt: "", tls.key: ""}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ .Release.Name }}}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {part: shop}}]}
rules: []
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: {{ .Release.Name }}}
webhooks:
  - name: check.shop.test
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {caBundle: Cg==, service: {name: shop, namespace: shop}}
"""


def test_edit_that_cannot_change_an_object_is_no_upgrade(shop):
    shop.write(RANDOM, CONFIG % '{{ .Files.Get "files/text" }}')
    write(shop.folder, {".helmignore": "*.bak\n", "files/text": "one", "values.yaml": "text: a\n"})
    up(shop.world)
    first = shop.password()
    write(shop.folder, {"README.md": "new", "crds/old.yaml.bak": "{", "templates/NOTES.txt": "hi", "values.yaml": "text: a # b"})
    assert up(shop.world)["changed_addons"] == []
    assert (shop.password(), shop.revisions()) == (first, ["deployed"])
    write(shop.folder, {"files/text": "two"})
    up(shop.world)
    assert (shop.get("configmaps", "shop")["data"]["text"], shop.password() == first) == ("two", True)


def test_document_that_a_template_reads_still_arrives(shop):
    shop.write(CONFIG % '{{ .Files.Get "README.md" }}')
    for text in ("one", "two"):
        write(shop.folder, {"README.md": text})
        up(shop.world)
    assert shop.get("configmaps", "shop")["data"]["text"] == "two"


def test_other_files_count_only_if_a_template_reads_files():
    def differ(template):
        return len({chart_digest({"templates/a.yaml": template, "notes.txt": text}, []) for text in (b"a", b"b")}) > 1

    assert (differ(b"{{ .Values.a }}"), differ(b"{{ $.Files.Get .Values.a }}")) == (False, True)


def test_run_without_a_plan_names_the_passwords_that_it_renews(shop, capsys):
    shop.write(RANDOM.replace("randAlphaNum 20", "bcrypt `given`"))
    up(shop.world)
    assert "random" not in capsys.readouterr().err
    shop.specify(values={"text": "new"})
    up(shop.world)
    assert f"Secret {shop.name}/db gets new random values: stringData.password" in " ".join(capsys.readouterr().err.split())


def test_values_that_change_after_a_failed_install_reach_random_fields(shop, jobs):
    def fail_install():
        with pytest.raises(KubernetesError, match="post-install"):
            up(shop.world)
        return shop.password()

    shop.write(MIXED, HOOK % ("name: check", "post-install"))
    shop.specify(values={"text": "one", "image": "fail"})
    assert fail_install() == fail_install()
    shop.specify(values={"text": "two"})
    up(shop.world)
    assert shop.password().startswith("two-")


@pytest.mark.parametrize("text", ["one", "two"])
def test_adoption_changes_random_fields_only_if_their_values_have_changed(shop, run_helm, text):
    shop.write(MIXED, LOOKUP, CERTIFICATE)
    write(shop.folder, {"values.yaml": "text: one"})
    install_without_release(shop, run_helm, "folder")
    before = {each: shop.password(each) for each in ("db", "kept", "authority")}
    shop.specify(values={"text": text})
    up(shop.world)
    assert shop.password().startswith(f"{text}-")
    assert [each for each in before if shop.password(each) != before[each]] == ([] if text == "one" else ["db"])
    assert up(shop.world)["changed_addons"] == []


def test_fields_that_controllers_fill_in_are_no_drift(shop):
    shop.write(FILLED_IN)
    up(shop.world)
    issued, rules = base64.b64encode(b"issued").decode(), [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]
    shop.client.patch("secrets", "webhook", {"data": {"tls.crt": issued, "tls.key": issued}}, shop.name)
    shop.client.patch("clusterroles", shop.name, {"rules": rules})
    configuration = shop.client.get("validatingwebhookconfigurations", shop.name)
    configuration["webhooks"][0]["clientConfig"]["caBundle"] = issued
    shop.client.patch("validatingwebhookconfigurations", shop.name, {"webhooks": configuration["webhooks"]})
    assert up(shop.world)["changed_addons"] == []
    assert shop.get("secrets", "webhook")["data"]["tls.crt"] == issued


def test_upgrade_takes_no_object_of_others_unless_it_is_handed_over(shop):
    shop.write(RANDOM)
    up(shop.world)
    shop.client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "shop"}, "data": {"text": "a"}}, shop.name)
    shop.write(RANDOM, CONFIG % "ours")
    with pytest.raises(KubernetesError, match="take over"):
        up(shop.world)
    annotations = {"meta.helm.sh/release-name": shop.name, "meta.helm.sh/release-namespace": shop.name}
    shop.client.patch("configmaps", "shop", {"metadata": {"annotations": annotations}}, shop.name)
    up(shop.world)
    assert shop.get("configmaps", "shop")["data"]["text"] == "ours"


def test_object_is_in_one_addon_and_can_move_to_a_later_one(shop):
    def specify(first, second):
        for name, objects in (("first", first), ("second", second)):
            write(shop.world.directory, {f"{name}.yaml": "---\n".join((CONFIG % name).replace("shop", x) for x in objects)})
        entries = [{"name": f"{x}-{shop.name}", "path": f"{x}.yaml", "namespace": shop.name} for x in ("first", "second")]
        shop.world.addons(json.dumps(entries))

    specify("ac", "b")
    up(shop.world)
    specify("ac", "bc")
    with pytest.raises(KubernetesError, match="take over"):
        up(shop.world)
    specify("a", "bc")
    up(shop.world)
    assert shop.get("configmaps", "c")["data"]["text"] == "second"


def test_release_that_is_too_large_is_refused_before_its_objects(shop):
    shop.write(*((CONFIG % secrets.token_urlsafe(500_000).lstrip("-")).replace("name: shop", f"name: {x}") for x in "ab"))
    with pytest.raises(KubernetesError) as caught:
        up(shop.world)
    assert (caught.value.code, shop.client.list("configmaps", shop.name)) == ("addons/too-large", [])


def test_hook_that_has_ended_is_replaced_whatever_its_policy(shop, jobs):
    shop.write(HOOK % ("name: again", 'post-install,post-upgrade", helm.sh/hook-delete-policy: "hook-failed'))
    for image in ("one", "two"):
        shop.specify(values={"image": image})
        up(shop.world)
    assert jobs() == ["again", "again"]


def test_hook_is_sent_without_nulls_and_an_invalid_one_is_a_fault_of_the_chart(shop):
    hook = (CONFIG % "null").replace(
        "name: shop", "name: shop, annotations: {helm.sh/hook: pre-install, helm.sh/hook-weight: %s}"
    )
    shop.write(hook % "1")
    with pytest.raises(KubernetesError, match=f"ConfigMap shop of {shop.name} is invalid"):
        up(shop.world)
    shop.write(hook % "'1'")
    up(shop.world)
    assert "data" not in shop.get("configmaps", "shop")


def test_plan_shows_no_password_that_a_chart_has_outside_of_secrets(shop):
    def shown():
        return json.dumps(plan_addons(shop.world.options, ()).data)

    variables = "env: [{name: DB_PASSWORD, value: %s}%s], envFrom"
    shop.write(CONFIG % "one", DEPLOYMENT.replace("envFrom", variables % ("MARK-1", "")))
    up(shop.world)
    shop.write(CONFIG % "visible", DEPLOYMENT.replace("envFrom", variables % ("MARK-2", ", {name: API_KEY, value: MARK-3}")))
    assert ("visible" in (text := shown()), "MARK" in text) == (True, False)
    shop.write(CONFIG % "MARK-{{ randAlphaNum 20 }}")
    assert "MARK" not in shown()


def test_hook_that_is_deleted_when_it_ends_still_fails_or_succeeds(shop, jobs):
    shop.write(
        (HOOK % ("name: migrate", "pre-install")).replace("spec: {template", "spec: {ttlSecondsAfterFinished: 0, template")
    )
    shop.specify(values={"image": "fail"})
    with pytest.raises(KubernetesError, match="pre-install"):
        up(shop.world)
    shop.specify()
    up(shop.world)
    assert (jobs(), shop.revisions()) == (["migrate", "migrate"], ["deployed"])


def test_what_helm_did_by_hand_is_undone(shop, run_helm):
    shop.write(CONFIG % "{{ .Values.text }}")
    for text in ("one", "two"):
        shop.specify(values={"text": text})
        up(shop.world)
    for words in (["rollback", shop.name], ["upgrade", shop.name, shop.folder, "--set=text=three"], ["uninstall", shop.name]):
        run_helm(*words, "--namespace", shop.name)
        up(shop.world)
        assert (shop.get("configmaps", "shop")["data"]["text"], up(shop.world)["changed_addons"]) == ("two", [])


def test_fields_that_the_server_rewrites_are_no_drift(shop):
    claim = "{metadata: {name: d}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1024Mi}}}}"
    database = DEPLOYMENT.replace("Deployment", "StatefulSet").replace("envFrom", "resources: {limits: {cpu: 0.5}}, envFrom")
    service = 'apiVersion: v1\nkind: Service\nmetadata: {name: db, namespace: "", labels: null}\n'
    service += 'spec: {type: NodePort, clusterIP: "", ports: [{port: 53, nodePort: null}]}\n'
    shop.write(f"{service}---{CONFIG % 'one'}", f"{database}  volumeClaimTemplates: [{claim}]\n")
    up(shop.world)
    assert (shop.get("configmaps", "shop")["data"], shop.planned()) == ({"text": "one"}, {})
