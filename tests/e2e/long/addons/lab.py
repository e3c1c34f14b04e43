"""The cluster that the tests of addons share, and the life cycle that each addon goes through in it."""

import json
import shutil
from contextlib import contextmanager

from sloth.addon_manager.definition import get_go_sources_directory, load_addon
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.artifacts.artifact_list_json_format import dump_index
from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_from_source.go_builder import GoBuilder
from sloth.artifacts.local_mirror_directory import INDEX, Mirror
from sloth.artifacts.mirror_layout import Variant
from sloth.files.data_and_cache_directories import cache_dir
from tests import release_files
from tests.e2e.cluster import Bed, docker, eventually
from tests.e2e.long.addons.images import IMAGES, Image

SHELL = "sloth.test/shell:1"
NODES = ("control-1", "work-1")
GOING = (
    "deployments,daemonsets,statefulsets,services,ingresses,configmaps,secrets,serviceaccounts,networkpolicies,roles,"
    "rolebindings,clusterroles,clusterrolebindings,validatingwebhookconfigurations,mutatingwebhookconfigurations"
)
# Pods reach the nodes and each other, and nothing else.
FENCE = """nft -f - <<END
table inet fence {{
  chain forward {{
    type filter hook forward priority -10
    oifname eth0 ct state new ip daddr != {{ {nodes} }} counter reject
  }}
}}
END"""


class Lab(Bed):
    """It has a mirror and a cache of its own: no other cluster may take the images of tests for upstream's."""

    def __init__(self, folder, name):
        super().__init__(folder, name)
        self.env["SLOTH_CACHE_DIR"] = str(folder / "cache")
        self.mirror, self.store = Mirror(folder / "mirror"), Store(folder / "cache")
        self.addons, self.settings = {}, {}

    def start(self):
        local = Mirror(cache_dir() / "mirror")
        entries = [each for each in local.entries() if each.name not in IMAGES]
        for each in entries:
            (self.mirror.root / each.file).parent.mkdir(parents=True, exist_ok=True)
            (self.mirror.root / each.file).symlink_to(local.root / each.file)
        (self.mirror.root / INDEX).write_text(dump_index(entries))
        self.save()
        self.up()
        for node in NODES:
            self.inside(node, FENCE.format(nodes=", ".join(map(self.address, NODES))))
        self.load(SHELL, Image(packages=["busybox-static"]))

    def stop(self):
        self.destroy()
        for each in ("cache", "mirror"):
            shutil.rmtree(self.folder / each, ignore_errors=True)

    def save(self):
        """Write the spec."""
        fields = {"artifacts": {"mirror": str(self.mirror.root)}, "addons": [*self.addons.values()], **self.settings}
        self.write(extra="".join(f"  {name}: {json.dumps(value)}\n" for name, value in fields.items()))

    def address(self, node):
        """Where this machine and pods reach a node."""
        return docker("inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", self.container(node))

    def load(self, ref, image):
        with self.store.scratch() as folder:
            self.sloth("images", "load", str(image.write(ref, folder)))

    def apply(self, text):
        self.kubectl("apply", "-f", "-", stdin=text.replace("SHELL", SHELL))

    def get(self, *words):
        return json.loads(self.kubectl("get", *words, "-o", "json"))

    def wait(self, namespace, what, condition="condition=Ready"):
        """Until the object exists and meets the condition."""
        for each in ("create", condition):
            self.kubectl("wait", "-n", namespace, what, f"--for={each}", "--timeout=180s", timeout=200)

    def run(self, namespace, pod, *command, check=True):
        return self.kubectl("exec", "-n", namespace, pod, "--", *command, check=check, timeout=400)

    @contextmanager
    def namespace(self, name):
        self.kubectl("create", "namespace", name)
        try:
            self.wait(name, "serviceaccount/default", "create")
            yield
        finally:
            self.kubectl("delete", "namespace", name, "--wait=false", "--ignore-not-found")

    @contextmanager
    def installed(self, name, *, newest=False, **entry):
        """The addon in a version before its newest. `entry`: its fields in the spec."""
        try:
            self.install(name, None if newest else _older_release(name), **entry)
            yield
        finally:
            if self.addons.pop(name, None):
                self.save()
                self.sloth("addons", "remove", name, "--yes", code=None)

    def install(self, name, release=None, **entry):
        release = release or load_addon(name).releases[0]
        self._publish(name, release)
        self.addons[name] = {"name": name, "version": release.version, **entry}
        self.configure(name)
        self._runs(name, release)

    def configure(self, name, **values):
        self.addons[name]["values"] = {**self.addons[name].get("values", {}), **values}
        self.save()
        self.sloth("addons", "apply", name)

    def upgrade(self, name):
        """Afterwards only the newest version runs, and a second run would change nothing."""
        newest, before = load_addon(name).releases[0], _older_release(name)
        self._publish(name, newest)
        del self.addons[name]["version"]
        self.save()
        assert name in {each["name"] for each in self.json("addons", "outdated")["data"]["addons"]}
        done = self.json("addons", "upgrade", name)["data"]
        assert (done["from"], done["to"]) == (before.version, newest.version)
        self._runs(name, newest)
        if newest.built_as != before.version:  # else both have the same images here
            eventually(lambda: self._stopped(name, before), timeout=180, every=2)
        assert [each for each in self.json("addons", "plan", name)["data"]["changes"] if each["action"] != "same"] == []

    def remove(self, name):
        """Afterwards nothing of it is left but data."""
        release = load_addon(name).exactly(self.addons.pop(name).get("version", "")) or load_addon(name).releases[0]
        self.save()
        self.sloth("addons", "remove", name, "--yes")
        eventually(lambda: self._stopped(name, release), timeout=180, every=2)
        kinds = [each["metadata"]["name"] for each in self.get("crds", "-l", f"{LABEL}={name}")["items"]]
        ours = f"{LABEL}={name},applyset.kubernetes.io/part-of"
        assert self.kubectl("get", ",".join([GOING, *kinds]), "-A", "-l", ours, "-o", "name") == ""

    def _runs(self, name, release):
        assert _main_image(name, release) in self._images(name)

    def _stopped(self, name, release):
        assert _main_image(name, release) not in self._images(name)

    def _images(self, name):
        pods = self.get("pods", "-n", load_addon(name).namespace, "--field-selector=status.phase=Running")["items"]
        return {each["image"] for pod in pods for each in pod["spec"]["containers"]}

    def _publish(self, name, release):
        """Put what that release needs into the mirror. Skips the test if this machine cannot have its files."""
        needs = load_addon(name).needs(release)
        self.mirror.publish(release_files.fetch(needs))
        builder = GoBuilder(Store(cache_dir()), get_go_sources_directory(), lambda _event: None)
        self.mirror.publish(builder.build([need for need in needs if need.kind != "file" and need.name not in IMAGES]))
        for variant in (Variant(need=need, origin="upstream") for need in needs if need.name in IMAGES):
            if not (self.mirror.root / variant.file).exists():
                with self.store.scratch() as folder:
                    blob = self.store.adopt(IMAGES[variant.need.name](variant.version).write(variant.ref, folder))
                self.mirror.publish([(variant.artifact(sha256=blob.sha256, size=blob.size), blob)])


def _older_release(name):
    """The last before the newest whose files this machine can have."""
    older = load_addon(name).releases[1:]
    return next((each for each in older if release_files.available(load_addon(name).needs(each))), older[0])


def _main_image(name, release):
    return Variant(need=load_addon(name).needs(release)[0], origin="source" if release.built_as else "upstream").ref


def becomes(read, wanted, timeout=120):
    """Wait until `read` returns that."""

    def compare():
        assert read() == wanted

    eventually(compare, timeout=timeout, every=2)
