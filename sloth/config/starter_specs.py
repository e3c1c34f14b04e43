"""Renders the specs that `sloth init` prints, from the files in templates/specs and the user's cluster name."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from importlib.resources import files
from ipaddress import IPv4Network
from itertools import islice
from pathlib import Path
from typing import Any

from sloth.config.format_validation_errors import find_similar_word, format_value
from sloth.config.yaml_reader import parse_spec_file
from sloth.errors import ConfigError, UsageError
from sloth.files.go_safe_yaml_writer import format_yaml_line
from sloth.mesh.addressing import free_ranges
from sloth.model.bundled_components import INGRESS_PORTS
from sloth.model.spec import NetworkSpec

MAINTENANCE_LINE = 'maintenance: {window: "0 3 * * 0", updates: [os, patches]}  # reboots, UTC'
_NOTIFY_LINE = "notify: {url: {env: NOTIFY_URL}}  # ntfy, Slack or Discord hears when something breaks"


@dataclass(frozen=True, kw_only=True)
class Answers:
    """The user's answers to the questions of `sloth init`."""

    provider: str
    fields: Mapping[str, str]  # of each pool at a cloud: size, location
    control: int
    workers: int
    control_size: str = ""  # empty: that of `fields`
    addon_values: Mapping[str, Any] = field(default_factory=dict)  # credentials of the cloud's addons; empty: no addons
    service: str = ""  # the distribution, if it is a managed service
    distribution: str = ""  # empty: the template's
    http_ports: bool = False  # the cloud's firewall opens ports 80 and 443
    maintenance: bool = False
    notify: bool = False


def describe_provider(provider: object) -> str:
    """Return a short description of a provider for a list of choices, taken from the start of the provider's docstring."""
    return re.split("[.:,]| with ", type(provider).__doc__ or "")[0]


def render_spec_from_answers(name: str, answers: Answers) -> str:
    """Return the template `first`, filled in with the user's answers. Raises ConfigError for an invalid name."""
    control, start, work = render_starter_spec(name).partition("    - name: work\n")
    text = control.replace("count: 1", f"count: {answers.control}")
    if answers.workers:
        text += start + work.replace("count: 2", f"count: {answers.workers}")
    if answers.distribution:
        text = set_distribution(text, answers.distribution)
    if not answers.fields:
        return text
    if answers.http_ports:
        text = open_http_ports(text)
    for line, is_chosen in ((MAINTENANCE_LINE, answers.maintenance), (_NOTIFY_LINE, answers.notify)):
        text = text.replace("\n  pools:", f"\n  {'' if is_chosen else '# '}{line}\n  pools:", 1)
    fields = {"provider": answers.provider, **answers.fields}
    for pool in ({**fields, "size": answers.control_size or fields["size"]}, fields):
        lines = "".join(f"      {key}: {format_yaml_line(value)}\n" for key, value in pool.items())
        text = lines.join(re.split(r" +provider: local\b.*\n", text, maxsplit=1))
    return text.replace("on this machine", f"at {answers.provider}", 1)


def set_distribution(text: str, distribution: str) -> str:
    """Return a template with that distribution."""
    line = f"    distribution: {format_yaml_line(distribution)}\n"
    text = re.sub(r"(?m)^    distribution: .*\n", "", text)  # with its comment, which is about that distribution
    if "\n  kubernetes:\n" in text:
        return text.replace("\n  kubernetes:\n", f"\n  kubernetes:\n{line}", 1)
    return text.replace("\nspec:\n", f"\nspec:\n  kubernetes:\n{line}", 1)


def open_http_ports(text: str) -> str:
    """Return a template whose clouds' firewalls open ports 80 and 443."""
    ports = f"    ports: {list(INGRESS_PORTS)}          # open to everybody, for an ingress controller\n"
    if "\n  access:\n" in text:
        return text.replace("\n  access:\n", f"\n  access:\n{ports}", 1)
    return text.replace("\n  pools:", f"\n  access:\n{ports}  pools:", 1)


def set_backup_location(text: str, location: str) -> str:
    """Return the spec template `text` with `location` added as the backup location."""
    lines = f"  backup:  # every six hours\n    to: {format_yaml_line(location)}\n"
    if location.startswith("s3://"):
        lines += "    accessKey: {env: BACKUP_ACCESS_KEY}\n    secretKey: {env: BACKUP_SECRET_KEY}\n"
    return text.replace("\n  pools:", f"\n{lines}  pools:", 1)


def choose_free_networks(text: str, taken: Sequence[str]) -> str:
    """Return the spec with unused pod and Service networks if the defaults overlap `taken`.

    This lets the new cluster be linked to the clusters that use those networks.
    """
    own, networks = NetworkSpec(), [IPv4Network(each) for each in taken]
    if not any(IPv4Network(wanted).overlaps(each) for wanted in (own.pods, own.services) for each in networks):
        return text
    free = list(islice(free_ranges(networks), 2))
    if len(free) < 2:
        return text
    lines = f"  network:  # ranges that your other clusters do not use\n    pods: {free[0]}\n    services: {free[1]}\n"
    return text.replace("\n  pools:", f"\n{lines}  pools:", 1)


def list_spec_templates() -> dict[str, str]:
    """Map the name of each template of `sloth init --template` to the first sentence of its description."""
    folder = files("sloth.templates").joinpath("specs")
    specs = [item for item in folder.iterdir() if item.name.endswith(".yaml")]  # `sloth up` puts lock files beside them
    texts = {Path(item.name).stem: item.read_text("utf-8") for item in specs}
    return {name: _read_first_sentence(text) for name, text in sorted(texts.items()) if name != "demo"}


def _read_first_sentence(text: str) -> str:
    """Return the first sentence of the comment at the top of a template."""
    comment = " ".join(line.removeprefix("# ") for line in text.splitlines() if line.startswith("# "))
    return comment.split(". ")[0].rstrip(".")


def render_starter_spec(name: str, template: str = "first") -> str:
    """Return the commented spec that `sloth init` prints.

    Raises ConfigError for an invalid name, and UsageError for an unknown template.
    """
    if not re.fullmatch(r"[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?", name):
        raise ConfigError(
            "config/format",
            f"`{format_value(name)}` is not a valid cluster name",
            detail="rule: a DNS-1123 label: lower-case letters, digits and `-`, at most 40 characters",
            hint="sloth init demo",
        )
    known = list_spec_templates()
    if template not in known:
        raise UsageError(
            "usage/template",
            f"there is no template `{template}`",
            detail="\n".join(f"{each}: {text}" for each, text in known.items()),
            hint=f"sloth init {name} --template {find_similar_word(template, known) or 'first'}",
        )
    text = files("sloth.templates").joinpath(f"specs/{template}.yaml").read_text("utf-8")
    # A name such as `on` or `12` would not be text without quotes.
    plain = parse_spec_file(f"name: {name}".encode(), "") if name[0].isalpha() else None
    quoted = name if plain and plain.plain() == {"name": name} else f'"{name}"'
    return re.sub(r"(?m)^  name: \S+", lambda _: f"  name: {quoted}", text, count=1)
