"""Create the cluster of `sloth init`, use it, restore it from a backup, delete it, and check that nothing is left."""

from __future__ import annotations

import argparse
import os
import secrets
import shlex
import shutil
import sys
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

from sloth import __version__, registry
from sloth.config.load import load
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import SlothError
from sloth.files.data_and_cache_directories import data_dir
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.redaction import register_secrets_for_masking
from sloth.operations.autoscaler.prepare_state_and_pulumi import ensure_pulumi_installed
from sloth.runtime.resolve_spec_secrets import require_cloud_addon_secrets
from tools.accept.addons import add_addons, find_upgrade, refuse_bundled
from tools.accept.checks import Checks
from tools.accept.commands import Failed, Sloth, Stopped, say
from tools.accept.report import Report
from tools.accept.spec import add_site, apply_settings, describe_price, read_first_spec, read_settings

EXIT_CODES = {"passed": 0, "failed": 1, "refused": 2, "interrupted": 130}
_DOWN = ("down", "--yes", "--forget-backups")


def main(words: Sequence[str], program: Sequence[str] = (sys.executable, "-m", "sloth")) -> int:
    """Do one run and return its exit code. `program` is the command that starts sloth."""
    arguments = _parse(words)
    cluster = f"accept-{secrets.token_hex(4)}"
    # Not beside the report: that folder gets published, and deleted with the other build results.
    sloth = Sloth(program, data_dir() / "accept" / cluster, cluster)
    file = arguments.reports / f"{arguments.provider}-{arguments.distribution}-{cluster}.md"
    try:
        report = _prepare(sloth, arguments)
        checks = Checks(sloth, arguments.addons, find_upgrade(arguments.distribution)[1] if arguments.upgrade else "")
        if not arguments.yes:
            _confirm()
        report.write(file)  # so that a killed run leaves the command that deletes its cluster
    except (Failed, SlothError, OSError) as error:
        say(_describe_refusal(error))
        return _abandon(sloth, "refused")
    except (Stopped, KeyboardInterrupt):
        return _abandon(sloth, "interrupted")
    say(f"If this process is killed, delete the cluster with: {report.delete_command}")
    with sloth.catch_signals():
        for title, check in checks.in_order().items():
            if not report.record(title, check):
                break
        _delete_cluster(sloth, report)
        say(f"\n{report.render()}\nReport: {file}")
        report.write(file)
        if report.left == []:
            shutil.rmtree(sloth.folder)
    return EXIT_CODES[report.result]


def _parse(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tools.accept", description=__doc__)
    parser.add_argument("--provider", required=True, help="a cloud, or local")
    parser.add_argument("--distribution", default="kubeadm", help="kubeadm (default), k3s or rke2")
    parser.add_argument("--addons", type=_split_names, default=[], metavar="A,B", help="addons to check in place of the site")
    parser.add_argument("--upgrade", action=argparse.BooleanOptionalAction, help="start one minor lower; default with --addons")
    parser.add_argument("--yes", action="store_true", help="do not ask before machines are created")
    parser.add_argument("--settings", type=Path, metavar="FILE", help="YAML with spec.providers, spec.access or spec.artifacts")
    parser.add_argument("--reports", type=Path, metavar="FOLDER", default=Path("build/accept"), help="default: build/accept")
    arguments = parser.parse_args(words)
    if arguments.upgrade is None:
        arguments.upgrade = bool(arguments.addons)
    return arguments


def _split_names(text: str) -> list[str]:
    return list(dict.fromkeys(name.strip() for name in text.split(",")))


def _prepare(sloth: Sloth, arguments: argparse.Namespace) -> Report:
    """Write the spec, check it with the provider, and show the price. Creates nothing there."""
    # PWD has the name of a password.
    register_secrets_for_masking({name: value for name, value in os.environ.items() if name != "PWD"})
    settings = read_settings(arguments.settings) if arguments.settings else {}
    document = read_first_spec(sloth.cluster, arguments.provider, arguments.distribution)
    apply_settings(document["spec"], settings, arguments.provider)
    document["spec"]["backup"] = {"schedule": "never", "to": f"file://{sloth.folder}/backups"}
    if arguments.addons:
        document["spec"]["kubernetes"].pop("version", None)  # `init` chose it for its own addons
        add_addons(document, arguments.addons, arguments.provider)
    else:
        add_site(document, arguments.provider)
    if arguments.upgrade:
        document["spec"]["kubernetes"]["version"] = find_upgrade(arguments.distribution)[0]
    sloth.folder.mkdir(mode=0o700, parents=True)
    spec_file = sloth.folder / "sloth.yaml"
    spec_file.write_text(yaml_text(document), "utf-8")
    loaded = load([spec_file])
    refuse_bundled(loaded.spec, arguments.addons)
    provider = registry.provider(arguments.provider)
    if isinstance(provider, Cloud):
        provider.environment(loaded.spec)  # refuses missing credentials, and masks the others from now on
        require_cloud_addon_secrets(loaded)
        say("Installing Pulumi and the cloud's plugin, if they are missing")
        ensure_pulumi_installed(loaded)
    with sloth.catch_signals():
        sloth.run("plan")
    facts = {
        "cluster": sloth.cluster,
        "provider": arguments.provider,
        "distribution": arguments.distribution,
        "addons": ", ".join(arguments.addons) or "none checked",
        "sloth": __version__,
        "started": f"{datetime.now(UTC):%Y-%m-%d %H:%M} UTC",
        "price": describe_price(loaded.spec),
    }
    say("\n".join(f"{name}: {value}" for name, value in facts.items()))
    command = [*sloth.program, "down", "--file", str(spec_file), "--state-dir", str(data_dir())]
    return Report(facts, shlex.join(command))


def _confirm() -> None:
    if not sys.stdin.isatty():
        raise Failed("a confirmation is needed, but there is no terminal: add --yes (for make: YES=1)")
    say("Create this cluster, test it and delete it? [y/N]")
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise Failed("not confirmed")


def _describe_refusal(error: Exception) -> str:
    if isinstance(error, SlothError):
        return f"{error.code}: {error.summary}\n{error.detail}\nhint: {error.hint}"
    return str(error)


def _abandon(sloth: Sloth, result: str) -> int:
    shutil.rmtree(sloth.folder, ignore_errors=True)
    say("Nothing was created.")
    return EXIT_CODES[result]


def _delete_cluster(sloth: Sloth, report: Report) -> None:
    """Delete the cluster, and note what is left if the provider says so."""
    sloth.deleting = True
    say("Deleting the cluster. Ctrl-C does not stop this.")

    def delete(*flags: str) -> str:
        data = sloth.run(*_DOWN, *flags)
        if data["left"]:
            report.left = data["left"]
        return f"{len(data['deleted'])} deleted, {len(data['left'])} left"

    def look_again() -> str:
        # The record is gone now, so this `down` knows only what the provider lists.
        data = sloth.run(*_DOWN)
        report.left = [*data["deleted"], *data["left"]]
        if report.left:
            raise Failed("a second `sloth down` still found resources")
        return "a second `sloth down` found no resource"

    deleted = report.record("down", delete)
    if not deleted:
        # That refusal protects what Crossplane manages at clouds. This run gives it no provider.
        flags = ["--force"] if "\ndown/no-api:" in report.steps[-1].evidence else []
        deleted = report.record("down, second attempt", lambda: delete(*flags))
    if deleted and not report.left:
        report.record("last look", look_again)
