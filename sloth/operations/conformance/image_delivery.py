"""Brings images that were built here to the nodes: through a registry, or over SSH."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory

from sloth.artifacts import write_oci_archive
from sloth.artifacts.build_container_image import Image
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.artifacts.registry_push import FAILURES, Pusher, choose_http_settings
from sloth.errors import MachinesError
from sloth.model.command_preconditions import INDEPENDENT, Command
from sloth.model.common_command_options import Options
from sloth.operations.conformance.settings import LOADED, Settings
from sloth.phases.discovery import connect_phases
from sloth.runtime.images.load_list_remove_phases import List, Load, Remove
from sloth.runtime.images.read_archive import Archive
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context

_CONFORMANCE = Command("conformance", INDEPENDENT)


def push_images(images: Mapping[str, Image], settings: Settings) -> None:
    """Push the images to the registry, with the logins of `docker login`. Raises MachinesError."""
    host = settings.prefix.partition("/")[0]
    pusher = Pusher(choose_http_settings(host, plain=settings.registry.startswith("http://")), Registries())
    try:
        for name, image in images.items():
            pusher.push(f"{settings.prefix}/{name}", image.manifest, [*image.layers, image.config])
    except FAILURES as error:
        summary = f"cannot push to {settings.prefix}: {error}"
        raise MachinesError("conformance/push-failed", summary, hint=f"docker login {host}") from None


def load_images(images: Mapping[str, Image], options: Options) -> None:
    """Copy the images to the nodes over SSH. Only the first archive has the shared layers. Raises SlothError."""
    with TemporaryDirectory() as folder, run_context(options, load_selected_spec(options), _CONFORMANCE, lock=False) as context:
        archives, shared = [], len(next(iter(images.values())).layers)
        for number, (name, image) in enumerate(images.items()):
            path, reference = Path(folder, str(number)), f"{LOADED}/{name}"
            write_oci_archive.write_archive(
                path, reference, config=image.config, layers=image.layers, present=shared if number else 0
            )
            archives.append(Archive(path=path, given=reference, names=(reference,)))
        phase = Load(distribution=context.tools.distribution, archives=archives, is_temporary=True)
        context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))


def remove_loaded_images(options: Options) -> None:
    """Delete the images that sloth has copied to the nodes for the tests. Raises SlothError."""
    with run_context(options, load_selected_spec(options), _CONFORMANCE, lock=False, quiet=True) as context:
        distribution, found = context.tools.distribution, dict[str, list[str]]()
        context.run(
            [*connect_phases(context.tools), List(distribution=distribution, found=found)], context.cluster(as_recorded=True)
        )
        removals = [Remove(distribution=distribution, image=name) for name in found if name.startswith(f"{LOADED}/")]
        context.run([*connect_phases(context.tools), *removals], context.cluster(as_recorded=True))
