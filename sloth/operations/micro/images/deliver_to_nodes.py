"""How images reach the nodes: through a registry, over SSH for sloth's clusters, or by the tools of kind and minikube."""

from __future__ import annotations

import re
import shlex
import subprocess
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Protocol

from sloth.artifacts.build_container_image import Image
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.artifacts.registry_push import FAILURES, REGISTRY, Pusher, choose_http_settings
from sloth.errors import MachinesError, UsageError, raise_all
from sloth.kube.wire import Object
from sloth.model.command_preconditions import RECOVERING, Command
from sloth.model.common_command_options import Options
from sloth.model.progress_event_types import Activity
from sloth.model.timeout_factor import stretched
from sloth.phases.discovery import connect_phases
from sloth.runtime.images.load_list_remove_phases import List, Load, Remove
from sloth.runtime.images.read_archive import Archive
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec
from sloth.runtime.run_context import run_context
from sloth.runtime.store_loaded_image_archives import KeptImages

LOCAL_REGISTRY = "localhost/sloth"  # where loaded images seem to come from. Their pods never pull.
_TOOL_SECONDS = 900
_SLOWEST = 1 << 20  # bytes a second at which a tool loads an archive
MICRO_DEPLOY = Command("micro-deploy", RECOVERING)


class Delivery(Protocol):
    """A method of delivering images to the nodes."""

    @property
    def registry(self) -> str:
        """The registry prefix of the images' names."""

    def deliver(self, images: Sequence[Image]) -> int:
        """Deliver the images. Return the bytes sent to one receiver, or 0 if nothing was missing. Raises SlothError."""


class RegistryDelivery:
    """Pushes images to a registry. `address` is `HOST[/PATH]`; the prefix `http://` allows a registry without TLS."""

    def __init__(self, address: str, registries: Registries) -> None:
        found = REGISTRY.fullmatch(address)
        if not found:
            raise UsageError("micro/push-failed", "--registry is not HOST/PATH in lower case", hint="--registry ghcr.io/my-team")
        self._host, self.registry = found[2], found[2] + found[3]
        self._pusher = Pusher(choose_http_settings(self._host, plain=bool(found[1])), registries)

    def deliver(self, images: Sequence[Image]) -> int:
        try:
            return sum(
                self._pusher.push(each.reference(self.registry), each.manifest, [*each.layers, each.config]) for each in images
            )
        except FAILURES as error:
            denied = getattr(error, "status", 0) in (401, 403)
            hint = f"docker login {self._host}" if denied else "check the address; a registry without TLS needs http:// before it"
            raise MachinesError("micro/push-failed", f"cannot push to {self.registry}: {error}", hint=hint) from None


@dataclass(frozen=True)
class SshDelivery:
    """Loads images onto the nodes over SSH.

    Each image is sent without its parent's layers, so a code change costs only its own size. New nodes get all the images.
    """

    options: Options
    registry: str = LOCAL_REGISTRY

    def deliver(self, images: Sequence[Image]) -> int:
        """Load the missing images onto the nodes, and return the bytes sent to one node. Raises SlothError."""
        wanted = {each.reference(LOCAL_REGISTRY): each for image in images for each in image.lineage}
        found: dict[str, list[str]] = {}
        with (
            run_context(self.options, load_selected_spec(self.options), MICRO_DEPLOY, quiet=True) as context,
            TemporaryDirectory() as folder,
        ):
            distribution, kept = context.tools.distribution, KeptImages(data_root(self.options), self.options.cluster)
            phases = [*connect_phases(context.tools), List(distribution=distribution, found=found)]
            cluster = context.run(phases, context.cluster(as_recorded=True))
            for name in sorted(cluster.silent):
                self.options.user.warn(f"{name} is stopped or does not respond, and gets no images: deploy again when it is back")
            nodes = [node.name for node in cluster.answering if cluster.architecture(node.name) == images[0].architecture]
            known = {image.name for image in kept.read()}
            missing = [name for name in wanted if not set(nodes) <= set(found.get(name, ()))]
            archives = {}
            for number, name in enumerate(name for name in wanted if name in missing or name not in known):
                wanted[name].write_archive(path := Path(folder, str(number)), LOCAL_REGISTRY, thin=True)
                archives[name] = Archive(path=path, given=name, names=(name,))
            if missing:
                self.options.user.notify(Activity(f"loading images into {', '.join(nodes)}"))
                load = Load(distribution=distribution, archives=[archives[name] for name in missing], nodes=nodes)
                loaded = context.run([*connect_phases(context.tools), load], context.cluster(as_recorded=True))
                raise_all(load.title, [loaded.silent[name] for name in nodes if name in loaded.silent])
            for name in [name for name in wanted if name not in known]:
                parent = wanted[name].parent
                kept.add(
                    [
                        replace(each, parent=parent.reference(LOCAL_REGISTRY) if parent else "")
                        for each in archives[name].to_keep(())
                    ]
                )
            return sum(archives[name].path.stat().st_size for name in missing)

    def remove_unused(self, names: Collection[str], used: Collection[str]) -> list[str]:
        """Delete the images with these `names` that are unused and provide no layers of a used image. Raises SlothError."""
        kept = KeptImages(data_root(self.options), self.options.cluster)
        tags = [each.rpartition(":")[2] for each in used if each.startswith(f"{LOCAL_REGISTRY}/")]
        ours = [
            image.name for image in kept.read() if image.name.rpartition(":")[0] in {f"{LOCAL_REGISTRY}/{name}" for name in names}
        ]
        unused = [name for name in ours if not any(tag.startswith(name.rpartition(":")[2]) for tag in tags)]
        if unused:
            with run_context(self.options, load_selected_spec(self.options), MICRO_DEPLOY, quiet=True) as context:
                removals = [Remove(distribution=context.tools.distribution, image=name) for name in reversed(unused)]
                context.run([*connect_phases(context.tools), *removals], context.cluster(as_recorded=True))
                for name in unused:
                    kept.remove(name, ())
        return unused


@dataclass(frozen=True)
class ToolDelivery:
    """Loads images with kind or minikube. `command` gets the path of an archive.

    `present` has the images that all nodes report.
    """

    command: tuple[str, ...]
    present: frozenset[str]
    registry: str = LOCAL_REGISTRY

    def deliver(self, images: Sequence[Image]) -> int:
        sent = 0
        for image in images:
            if image.reference(LOCAL_REGISTRY) not in self.present:
                with TemporaryDirectory() as folder:
                    image.write_archive(path := Path(folder, f"{image.name}.tar"), LOCAL_REGISTRY)
                    self._run([*self.command, str(path)], _TOOL_SECONDS + path.stat().st_size / _SLOWEST)
                    sent += path.stat().st_size
        return sent

    def _run(self, command: list[str], seconds: float) -> None:
        try:
            done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=stretched(seconds), check=False)
            problem = done.stderr.decode(errors="replace")[-2000:] or f"exit code {done.returncode}" if done.returncode else ""
        except FileNotFoundError:
            problem = f"{command[0]} is not on the PATH"
        except (OSError, subprocess.TimeoutExpired) as error:
            problem = str(error)
        if problem:
            raise cannot_deliver_error(f"`{shlex.join(self.command)}` failed", problem)


def find_image_load_tool(nodes: Sequence[Object]) -> ToolDelivery | None:
    """Return a delivery through kind or minikube if that tool created the nodes, else None.

    kind's nodes have the provider ID `kind://ENGINE/CLUSTER/NODE` (kubernetes-sigs/kind, pkg/cluster/internal/kubeadm/config.go),
    minikube's the label `minikube.k8s.io/name` with the profile (kubernetes/minikube, pkg/minikube/bootstrapper/kubeadm).
    """
    kind = re.fullmatch(r"kind://[^/]+/([^/]+)/.+", nodes[0].get("spec", {}).get("providerID", "")) if nodes else None
    profile = nodes[0]["metadata"].get("labels", {}).get("minikube.k8s.io/name") if nodes else None
    if not kind and not profile:
        return None
    command = (
        ("kind", "load", "image-archive", f"--name={kind[1]}") if kind else ("minikube", "image", "load", f"--profile={profile}")
    )
    reported = [{name for each in node.get("status", {}).get("images", ()) for name in each.get("names") or ()} for node in nodes]
    return ToolDelivery(command, frozenset(set.intersection(*reported)))


def cannot_deliver_error(why: str, detail: str = "") -> UsageError:
    summary = f"cannot bring images to the nodes: {why}"
    return UsageError("micro/no-registry", summary, detail=detail, hint="fill in `sloth micro deploy --registry HOST/PATH`")
