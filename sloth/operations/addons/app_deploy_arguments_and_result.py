"""Parses the arguments and builds the result of `sloth app deploy`.

Deploys that use the cluster's state and deploys that use only a credential share this code.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth.applications.application import Application
from sloth.errors import UsageError
from sloth.model.common_command_options import Outcome
from sloth.model.validate_image_reference import is_image_reference


def split_name_and_image(name: str, image: str) -> tuple[str, str]:
    """Interpret the arguments of `deploy`, of which both are optional. Raises UsageError."""
    if not image and set(name) & set(":/@"):
        name, image = "", name
    if image and not is_image_reference(image):
        summary = f"`{image[:200]}` is not the name of an image, such as registry.example.com/shop:3"
        raise UsageError("usage/command-line", summary, hint="sloth app deploy --help")
    return name, image


def report_deploy(name: str, image: str, data: Mapping[str, Any], *, changed: bool) -> Outcome:
    """Return the result of `sloth app deploy`."""
    text = f"{name} runs {image}" + ("" if changed else ", as before")
    return Outcome("AppDeployed", data={**data, "app": name, "image": image, "changed": changed}, text=text)


def refuse_bare_tag(image: str, app: Application) -> None:
    """Raise UsageError for `deploy shop v2`, which would ask Docker Hub for the image `v2`."""
    if image and not set(image) & set(":/@") and image != app.image:
        folder, slash, last = app.image.partition("@")[0].rpartition("/")
        hint = f"sloth app deploy {app.name} {folder}{slash}{last.partition(':')[0]}:{image} --dry-run"
        raise UsageError("usage/command-line", f"`{image}` is only a name or a tag: write the whole image", hint=hint)
