"""Programs of an addon as processes on the loopback, against a real API server, with the rights that the addon gives them."""

import json
import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.select_and_order_addons import SelectedAddon, build_cluster_facts
from sloth.artifacts.mirror_layout import Variant
from sloth.kube.wire import Request, dumps, ok
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.spec import AddonSpec, ClusterSpec
from tests.kube.real import RealKube, binary
from tests.mirrored import mirror

TOKEN = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"expirationSeconds": 3600}}


class Programs:
    """One addon, with an API server of its own: nothing of it is left for other tests.

    `objects` are what the cluster gets; `start` runs a program of its images; `stop` ends them all.
    """

    def __init__(self, name, folder, **values):
        made = load_addon(name)
        self.folder, self.running = folder, []
        addon_spec = AddonSpec(name=name, values=values)
        self.chosen = SelectedAddon(
            addon=made, release=made.releases[0], spec=addon_spec, cluster=build_cluster_facts(ClusterSpec(name="demo"))
        )
        self.needs = {need.name: need for need in self.chosen.needs()}
        absent = [name for name, need in self.needs.items() if not (mirror() / self._variant(need).file).is_file()]
        if absent:  # also in CI, whose mirror has no addons: their files come from servers that it may not reach
            pytest.skip(f"the mirror has no {', '.join(absent)}: sloth mirror create, with {name} in spec.addons")
        self.server = RealKube(folder)

    def _variant(self, need):
        return Variant(need=need, origin="source")

    def objects(self, **values):
        """What the cluster gets, with upstream's files. `values`: more than the addon has so far."""
        found = [self._variant(need).artifact(sha256="", size=0) for need in self.needs.values()]
        images, files = (tuple(each for each in found if (each.kind == "file") is wanted) for wanted in (False, True))
        addon_spec = self.chosen.spec
        chosen = replace(self.chosen, spec=replace(addon_spec, values={**addon_spec.values, **values}))
        return chosen.objects(Delivery(artifacts=images, files=files, store=str(mirror())), secrets=True)

    def kubeconfig(self, client, account):
        """A file with a token of that service account, `NAMESPACE/NAME`."""
        namespace, _, name = account.partition("/")
        request = Request("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token", body=dumps(TOKEN))
        token = json.loads(ok(client.send(request), request).body)["status"]["token"]
        connection = self.server.connection
        authority = self.folder / "ca.crt"
        authority.write_bytes(connection.ca)
        cluster = {
            "server": connection.server, "certificate-authority": str(authority), "tls-server-name": connection.tls_server_name,
        }  # fmt: skip
        path = self.folder / f"{name}.kubeconfig"
        path.write_text(
            yaml.safe_dump(
                {
                    "apiVersion": "v1",
                    "kind": "Config",
                    "clusters": [{"name": "real", "cluster": cluster}],
                    "users": [{"name": name, "user": {"token": token}}],
                    "contexts": [{"name": "real", "context": {"cluster": "real", "user": name}}],
                    "current-context": "real",
                }
            )
        )
        return path

    def start(self, image, *arguments, env=None):
        """Run the program of an image. Its output is in `IMAGE.log`."""
        program = binary(image, self.folder, Path(self.needs[image].path).name)
        with (self.folder / f"{image}.log").open("wb") as log:
            self.running.append(
                subprocess.Popen(
                    [program, *map(str, arguments)],
                    stdout=log,
                    stderr=subprocess.STDOUT,
                    cwd=self.folder,
                    env={"PATH": os.environ["PATH"], "HOME": str(self.folder), **(env or {})},
                )
            )

    def stop(self):
        for process in self.running:
            process.terminate()
        for process in self.running:
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        self.server.stop()

    def said(self):
        """The last lines of all programs, for a test that fails."""
        return "\n".join(f"{path.name}:\n{path.read_text()[-2000:]}" for path in sorted(self.folder.glob("*.log")))
