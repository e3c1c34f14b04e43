"""A chart in the spec of a toy cluster, and templates for it."""

import base64
import gzip
import json
import secrets
from unittest.mock import patch

import pytest

from sloth.addon_manager.decode_helm_release_secrets import unpack_release
from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.installer import Installer
from sloth.addon_manager.render_manifest_templates import with_addon_labels, with_config_digests
from sloth.cluster.plan_action import show_plan
from sloth.errors import KubernetesError
from sloth.manifests.chart_files import read_objects
from sloth.phases.addons.apply import get_digest_key
from tests.kube.addons.test_verbs import up

RANDOM = """
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: {{ randAlphaNum 20 }}, text: "{{ .Values.text }}"}
"""
LOOKUP = """
{{- $old := lookup "v1" "Secret" .Release.Namespace "kept" }}
apiVersion: v1
kind: Secret
metadata: {name: kept}
data: {password: {{ if $old }}{{ $old.data.password }}{{ else }}{{ randAlphaNum 20 | b64enc }}{{ end }}}
"""
ONCE = '{{ if not (lookup "v1" "Secret" .Release.Namespace "once") }}' + RANDOM.replace("db", "once") + "{{ end }}"
CONFIG = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shop}\ndata: {text: %s}\n"
HOOK = """
apiVersion: batch/v1
kind: Job
metadata: {%s, annotations: {helm.sh/hook: "%s"}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "{{ .Values.image | default "fine" }}"}]}}}
"""
DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  replicas: 0
  selector: {matchLabels: {app: db}}
  template:
    metadata:
      labels: {app: db}
      annotations: {checksum: {{ include (print .Template.BasePath "/0.yaml") . | sha256sum }}}
    spec: {containers: [{name: db, image: db, envFrom: [{secretRef: {name: db}}, {secretRef: {name: kept}}]}]}
"""
CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"""


def refusal(verb, *arguments):
    """Return the losses for which the verb stops."""
    with pytest.raises(KubernetesError) as caught:
        verb(*arguments)
    assert caught.value.code == "addons/data-loss"
    return caught.value.detail


class Shop:
    """A chart in the spec. Addon and namespace have one name, which no other test uses."""

    def __init__(self, world, client):
        self.world, self.client, self.name = world, client, f"shop-{secrets.token_hex(3)}"
        self.folder = world.directory / "chart"
        (self.folder / "templates").mkdir(parents=True)
        (self.folder / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")

    def write(self, *templates):
        for number, text in enumerate(templates):
            (self.folder / "templates" / f"{number}.yaml").write_text(text)
        self.specify()

    def specify(self, *before, **entry):
        self.world.addons(json.dumps([*before, {"name": self.name, "chart": "chart", "namespace": self.name, **entry}]))

    def get(self, kind, name):
        return self.client.get(kind, name, self.name)

    def password(self, secret="db"):
        return base64.b64decode(self.get("secrets", secret)["data"]["password"]).decode()

    def planned(self):
        addons = show_plan(self.world.options).data["addons"]
        return {(each["action"], each["kind"], each["name"]): each for addon in addons for each in addon["objects"]}

    def edit_revision(self, old, new):
        """Replace a text in the JSON of the first revision."""
        name = f"sh.helm.release.v1.{self.name}.v1"
        text = json.dumps(unpack_release(self.get("secrets", name)))
        assert old in text
        packed = base64.b64encode(gzip.compress(text.replace(old, new).encode())).decode()
        self.client.patch("secrets", name, {"stringData": {"release": packed}}, self.name)

    def revisions(self):
        return [each["metadata"]["labels"]["status"] for each in self.client.list("secrets", self.name, labels="owner=helm")]


def install_without_release(shop, run_helm, version):
    """What sloth did before it kept releases."""
    shop.world.addons("[]")
    up(shop.world)
    rendered = read_objects("chart", run_helm("template", shop.name, shop.folder, "--no-hooks").encode())
    objects = [{**each, "metadata": {**each["metadata"], "namespace": shop.name}} for each in rendered]
    objects.append({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": shop.name}})
    objects = with_config_digests(
        [with_addon_labels(each, shop.name) for each in objects], get_digest_key(shop.world.state.load())
    )
    seal = type("Plain", (), {"close": staticmethod(lambda plain, _: plain)})
    with patch("sloth.addon_manager.apply_set.select_public_objects", None):  # its history was not encrypted as a whole
        Installer(seal).start([Installation(name=shop.name, version=version, objects=lambda _: objects)], shop.client, print)
