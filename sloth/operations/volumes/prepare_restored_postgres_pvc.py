"""Prepares the PVC that `sloth volumes restore --into` creates for use by a `postgres` entry of the spec.

Also tells the user how to open and delete the restored database.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from shlex import join

from sloth.add_options_to_hints import add_program_path, add_selection_options
from sloth.addon_manager.render_manifest_templates import LABEL, MAJOR
from sloth.applications.find_workloads_and_pods import get_container
from sloth.applications.postgres import CONTAINER, choose_image
from sloth.cluster.volume_restore.create_local_pv_and_pvc import find_claim
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult
from sloth.kube import Client
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.find_control_plane_node import build_api_request


@dataclass
class PrepareDatabaseCopy:
    """A phase that labels the new PVC, so that a `postgres` entry of that name may use it, and finds the entry's `values`."""

    result: ClaimResult
    source: str  # the PVC of the original database
    values: dict[str, object] = field(default_factory=dict)
    title: str = "Prepare the database"

    def run(self, cluster: Cluster) -> PhaseRun:
        yield build_api_request(f"label PVC {self.result.claim}", None, cluster, self._label_claim)
        return cluster

    def _label_claim(self, client: Client, _say: object) -> bool:
        namespace, _, name = self.result.claim.partition("/")
        labels = {LABEL: name}
        source = find_claim(client, self.source) if "/" in self.source else None
        if source and (major := (source["metadata"].get("labels") or {}).get(MAJOR)):
            labels[MAJOR], self.values["version"] = major, int(major)
            (server,) = client.look_up([(client.resource("statefulsets"), *self.source.partition("/")[::2])])
            image = get_container(server, CONTAINER)["image"] if server else ""
            if image and image.partition("@")[0] != choose_image(self.values):
                self.values["image"] = image
        claim = client.patch("persistentvolumeclaims", name, {"metadata": {"labels": labels}}, namespace)
        self.values["size"] = claim["spec"]["resources"]["requests"]["storage"]
        return True

    def describe_commands(self, options: Options, cluster: str) -> list[str]:
        """Return the lines that tell how to open the database, query it and delete it."""
        result = self.result
        namespace, _, name = result.claim.partition("/")
        values = ", ".join(f"{key}: {json.dumps(value)}" for key, value in self.values.items())
        delete = f"sloth kube delete --cluster {cluster}"  # the kubeconfig's current context may be another cluster
        deletion = [f"sloth addons remove {name}", f"{delete} pvc/{name} secret/{name} --namespace {namespace}"]
        if not result.mounted:
            deletion.append(f"{delete} pv/{result.volume}")
            deletion.append(join(["sloth", "ssh", result.node, "--", "sudo", "rm", "-r", result.path]))
        return [
            "to open this database, add this entry to spec.addons"
            + (":" if "version" in self.values else ", with the original's `version` among its values:"),
            f"  - {{name: {name}, use: postgres, namespace: {namespace}, values: {{{values}}}}}",
            "then start it and query it:",
            *(_format_command(command, options) for command in ("sloth up", f"sloth app psql {name}")),
            "to delete it and its data afterwards:",
            *(_format_command(command, options) for command in deletion),
        ]


def _format_command(command: str, options: Options) -> str:
    return f"  {add_program_path(add_selection_options(command, options))}"
