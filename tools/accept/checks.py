"""What the run does with its cluster before it deletes it."""

from __future__ import annotations

import json
import secrets
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

import yaml

from sloth.files.go_safe_yaml_writer import yaml_text
from tools.accept.addons import list_spare_addresses
from tools.accept.commands import Failed, Sloth, retry
from tools.accept.probes import AddonCheck
from tools.accept.site import SITE, SiteCheck
from tools.accept.spec import get_busybox

_TIMEOUT = "--timeout=10m"
_LOG_LINE = "accept has started"  # of workload.yaml


class Checks:
    """The checks of one run. Each builds on the one before, returns what it saw, and raises Failed or Stopped."""

    def __init__(self, sloth: Sloth, addons: Sequence[str], upgrade_to: str) -> None:
        self._spec_file = sloth.folder / "sloth.yaml"
        self._document = yaml.safe_load(self._spec_file.read_text("utf-8"))
        control, work = self._document["spec"]["pools"]
        self._pool = work["name"]
        self._is_local = work["provider"] == "local"
        self._workers = [f"{self._pool}-{number + 1}" for number in range(work["count"] + 1)]  # the run adds the last
        self._nodes = [*(f"{control['name']}-{number + 1}" for number in range(control["count"])), *self._workers]
        self._entries = {entry["name"]: entry.get("values", {}) for entry in self._document["spec"]["addons"]}
        self._site = SiteCheck(sloth, is_local=self._is_local) if SITE["name"] in self._entries else None
        self._addons = {name: AddonCheck(sloth, name) for name in addons}
        self._upgrade_to = upgrade_to
        self._image = ""
        self._sloth = sloth
        self._content = secrets.token_hex(16)
        self._backup = ""

    def in_order(self) -> dict[str, Callable[[], str]]:
        upgrade = {"upgrade": self._upgrade, **self._list_round(1, " after the upgrade")}
        return {
            "up": self._create_cluster,
            **self._list_site_checks(),
            "pod with a volume": self._start_pod,
            "logs": self._read_logs,
            "one more node": self._add_node,
            **self._list_round(0, ""),
            **(upgrade if self._upgrade_to else {}),
            # No round between these two: the restored cluster would not know its disks and load balancers.
            "backup": self._create_backup,
            "restore": self._restore_objects if "longhorn" in self._addons else self._restore_backup,
            **self._list_round(2, " after the restore"),
        }

    def _list_site_checks(self) -> dict[str, Callable[[], str]]:
        if not self._site:
            return {}
        checks: dict[str, Callable[[], str]] = {"site": self._site.fetch_page}
        has_balancer = self._entries.get("traefik", {}).get("loadBalancer")
        if has_balancer:
            checks["client's address"] = self._site.compare_client
        if has_balancer or self._is_local:  # elsewhere, the site's address is that of one node
            checks["site during reboots"] = partial(self._site.reboot, self._workers[:-1])
        return checks

    def _list_round(self, number: int, suffix: str) -> dict[str, Callable[[], str]]:
        if self._site and number:
            return {f"site{suffix}": self._site.fetch_page}
        return {f"{name}{suffix}": partial(self._use_addon, check, number) for name, check in self._addons.items()}

    def _use_addon(self, check: AddonCheck, number: int) -> str:
        addresses = list_spare_addresses(self._document["spec"])
        spare = addresses[number] if addresses else ""
        return check.run({"image": self._image, "worker1": self._workers[0], "worker2": self._workers[1], "spare": spare})

    def _upgrade(self) -> str:
        document = yaml.safe_load(self._spec_file.read_text("utf-8"))  # `nodes add` has changed it
        document["spec"]["kubernetes"]["version"] = self._upgrade_to
        self._spec_file.write_text(yaml_text(document), "utf-8")
        self._sloth.run("upgrade", "apply", "--yes")
        self._wait_for_nodes(self._nodes)
        versions = self._sloth.kube("get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}").split()
        if not versions or not all(version.startswith(f"v{self._upgrade_to}.") for version in versions):
            raise Failed(f"the kubelets run {versions}, not {self._upgrade_to}")
        return f"all nodes run {versions[0]}"

    def _create_cluster(self) -> str:
        self._load_images()
        version = self._sloth.run("up", "--yes")["kubernetes"]
        self._wait_for_nodes(self._nodes[:-1])
        return f"Kubernetes {version}"

    def _load_images(self) -> None:
        """Copy the user's own images to a cluster without their addons, whose pods `up` would wait for in vain."""
        spec = self._document["spec"]
        waiting = [entry for entry in spec["addons"] if "image" in entry.get("values", {}) and entry["name"] in self._addons]
        if not waiting:
            return
        others = [entry for entry in spec["addons"] if entry not in waiting]
        self._spec_file.write_text(yaml_text({**self._document, "spec": {**spec, "addons": others}}), "utf-8")
        self._sloth.run("up", "--yes")
        self._sloth.run("images", "load", *(entry["values"]["image"] for entry in waiting))
        self._spec_file.write_text(yaml_text(self._document), "utf-8")

    def _start_pod(self) -> str:
        self._image = retry(self._find_image)
        manifests = Path(__file__).with_name("workload.yaml").read_text("utf-8")
        # At a cloud, the default class has disks that backups leave out.
        manifests = manifests.replace("CLASS", "local-path" if "local-path" in self._entries else "null")
        (self._sloth.folder / "workload.yaml").write_text(manifests.replace("IMAGE", self._image), "utf-8")
        self._sloth.kube("apply", "-f", "workload.yaml")
        self._sloth.kube("wait", "deployment/accept", _TIMEOUT)
        self._write_volume(self._content)
        return "the pod wrote a random text and read it back"

    def _read_logs(self) -> str:
        # The pod is on a worker, so with K3s and RKE2 this needs the agent's tunnel.
        log = retry(lambda: self._sloth.kube("logs", "deployment/accept"))
        if _LOG_LINE not in log:
            raise Failed(f"the pod's log has {log!r}, not {_LOG_LINE!r}")
        return "the log of the pod on the worker has its first line"

    def _add_node(self) -> str:
        self._sloth.run("nodes", "add", self._pool, "--yes")
        self._wait_for_nodes(self._nodes)
        return f"{self._nodes[-1]} is Ready"

    def _create_backup(self) -> str:
        self._backup = self._sloth.run("backup", "create", "--volumes")["name"]
        self._sloth.run("backup", "verify", self._backup)
        return f"{self._backup} is verified"

    def _restore_backup(self) -> str:
        # Overwritten first: a folder that outlives its claim must not pass for a restored one.
        self._write_volume("overwritten")
        volume = self._sloth.kube("get", "pvc/accept", "-o", "jsonpath={.spec.volumeName}").strip()
        self._sloth.kube("delete", "-f", "workload.yaml", "--yes")
        self._sloth.kube("wait", f"pv/{volume}", "--for=delete", _TIMEOUT)
        self._sloth.run("backup", "restore", self._backup, "--yes")
        self._wait_for_nodes(self._nodes)
        self._expect_in_volume(self._content)
        return "the deleted pod and claim are back, and the volume has the text"

    def _restore_objects(self) -> str:
        """Restore with the claim in place: a restore leaves the data of Longhorn's volumes as it is."""
        self._sloth.kube("delete", "deployment/accept", "--yes")
        self._sloth.run("backup", "restore", self._backup, "--yes")
        self._wait_for_nodes(self._nodes)
        self._expect_in_volume(self._content)
        return "the deleted pod is back, and its volume still has the text"

    def _wait_for_nodes(self, names: Sequence[str]) -> None:
        self._sloth.kube("wait", "nodes", *names, "--for=condition=Ready", _TIMEOUT)

    def _find_image(self) -> str:
        """Return local-path's helper image: it has a shell, and nodes with a volume need it anyway."""
        if "local-path" not in self._entries:
            return get_busybox()
        listed = json.loads(self._sloth.kube("get", "configmaps", "-n", "kube-system", "-o", "json"))
        for config_map in listed["items"]:
            manifest = config_map.get("data", {}).get("helperPod.yaml")
            if manifest:
                return str(yaml.safe_load(manifest)["spec"]["containers"][0]["image"])
        raise Failed("the ConfigMap of local-path was not found in kube-system")

    def _write_volume(self, content: str) -> None:
        self._run_in_pod(f"echo {content} >/data/proof")
        self._expect_in_volume(content)

    def _expect_in_volume(self, content: str) -> None:
        found = self._run_in_pod("cat /data/proof 2>&1 || true").strip()
        if found != content:
            raise Failed(f"the volume has {found!r}, not {content!r}")

    def _run_in_pod(self, script: str) -> str:
        # After a restore, the API has the pod's status from the backup: Running, before the kubelet has started it.
        return retry(lambda: self._sloth.kube("exec", "deployment/accept", "--quiet", "--", "sh", "-c", script))
