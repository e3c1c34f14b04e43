"""Prints the objects of `sloth backup show --objects`."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube.wire import Object
from sloth.model.common_command_options import Options
from sloth.terminal.console import stdout


def print_yaml(objects: Sequence[Object], options: Options) -> None:
    """Print the objects as YAML, bypassing the console, which would wrap lines."""
    stdout(options).file.write(yaml_text(*objects))
