"""Implements `sloth init`, which creates a first cluster spec from a few questions, a template or another tool's file."""

from __future__ import annotations

import os
import re
import stat
import sys
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from sloth.add_options_to_hints import add_program_path, add_selection_options
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

if TYPE_CHECKING:
    from sloth.config.starter_specs import Answers

Name = Annotated[
    str | None, typer.Argument(help="The cluster's name. Default: the directory's; in a pipe, demo.", metavar="NAME")
]
Provider = Annotated[
    str | None,
    typer.Option("--provider", help="Where the nodes are: local, ssh, or a cloud of `sloth providers list`.", metavar="NAME"),
]
Source = Annotated[
    str | None,
    typer.Option(
        "--from",
        help="Convert a file of k0sctl, kind, hetzner-k3s or eksctl, or an inventory of kubespray or k3s-ansible.",
        metavar="FILE",
    ),
]
Template = Annotated[
    str | None,
    typer.Option(
        "--template",
        help="Ask nothing; take an example: first, ha, ci, multi-cloud, edge, gpu, ssh, home, eks, gke or aks.",
        metavar="NAME",
    ),
]
Distribution = Annotated[
    str | None, typer.Option("--distribution", help="Use kubeadm, k3s or rke2. Default: ask, or the template's.", metavar="NAME")
]
HttpPorts = Annotated[
    bool | None,
    typer.Option(
        "--http-ports/--no-http-ports",
        help="Open ports 80 and 443 in the cloud's firewall. Default: ask, or keep them closed.",
        show_default=False,
    ),
]


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "init")
    def init(
        options: Options,
        name: Name = None,
        template: Template = None,
        source: Source = None,
        *,
        provider: Provider = None,
        distribution: Distribution = None,
        http_ports: HttpPorts = None,
    ) -> Outcome:
        """Write a first sloth.yaml; in a pipe, print it."""
        _check_spec_source_options(provider, template, source)
        if distribution is not None or http_ports is not None:
            _check_distribution_and_ports(source, distribution)

        def draft(default_name: str) -> Outcome:
            if source is not None:
                return _convert_other_tool_file(options, source, name, default_name)
            cluster = (default_name or "demo") if name is None else name
            return draft_spec(options, cluster, provider, template, distribution=distribution, http_ports=http_ports)

        if options.output != "text" or not should_write_file():
            return draft("")
        from sloth.cli import init_write_spec_file

        path, taken = init_write_spec_file.choose_spec_path(options), init_write_spec_file.list_taken_names(options)
        text = draft(init_write_spec_file.derive_cluster_name(path.resolve().parent, taken)).text
        init_write_spec_file.create_spec_file(path, text)
        return _report_created_spec(options, path, text, taken, next_command="sloth plan" if source or template else "sloth up")


def should_write_file() -> bool:
    """Return whether the spec is written to a file, which is the case when stdout is a terminal and so not captured."""
    return sys.stdout.isatty()


def draft_spec(
    options: Options, name: str, provider: str | None, template: str | None, *, distribution: str | None, http_ports: bool | None
) -> Outcome:
    """Return the spec of a provider, of a template, or of the user's answers."""
    from sloth.clouds.track_machine_cloud_identity import find_cloud
    from sloth.config.add_cloud_addons_to_new_spec import disable_bundled_ingress
    from sloth.config.starter_specs import render_starter_spec
    from sloth.runtime.read_linked_clusters import list_used_cidrs

    render_starter_spec(name)  # refuses a wrong name before any question
    taken = list_used_cidrs(options, besides=name)
    may_ask = options.output == "text" and is_interactive()
    if provider and (cloud := find_cloud(provider)):
        from sloth.cli.init_questions import build_default_answers

        answers = replace(
            build_default_answers(cloud, may_ask=may_ask), distribution=distribution or "", http_ports=bool(http_ports)
        )
        text = _render_spec_from_answers(options, name, answers, taken)
    elif provider is None and template is None and may_ask:
        from sloth.cli.init_questions import ask_init_questions

        chosen = ask_init_questions(distribution=distribution, http_ports=http_ports)
        if isinstance(chosen, str):
            return draft_spec(options, name, chosen, None, distribution=distribution, http_ports=http_ports)
        text = _render_spec_from_answers(options, name, chosen, taken)
    else:
        text = _render_template_spec(name, _choose_provider_template(provider) if template is None else template, taken)
        if provider:  # the user may have another key than the template's, which sloth finds as ssh does
            text = re.sub(r"(?m)^( +)(key: )", r"\1# \2", text)
        if distribution or http_ports:
            text = _apply_distribution_and_ports(text, name, distribution, http_ports)
        text = disable_bundled_ingress(text)
    if may_ask and template is None:
        text = _with_backup_location(text)
    return Outcome("Spec", data={"spec": text}, text=text)


def _with_backup_location(text: str) -> str:
    """Ask where the nodes store their backups, unless the cluster is local or managed."""
    from sloth import registry
    from sloth.cli.init_questions import ask_backup_location
    from sloth.config.schema_assembly import DEFAULT_PROVIDER
    from sloth.config.starter_specs import set_backup_location
    from sloth.files.yaml_edit import YamlEditor

    spec = YamlEditor(text).get("spec")
    is_local = all(registry.provider(pool.get("provider", DEFAULT_PROVIDER)).runs_here for pool in spec["pools"])
    if is_local or registry.managed(spec.get("kubernetes", {}).get("distribution", "")):
        return text
    location = ask_backup_location()
    return set_backup_location(text, location) if location else text


def _choose_provider_template(provider: str | None) -> str:
    from sloth.config.schema_assembly import DEFAULT_PROVIDER

    return provider if provider and provider != DEFAULT_PROVIDER else "first"


def _report_created_spec(options: Options, path: Path, text: str, taken: list[str], *, next_command: str) -> Outcome:
    """Report the name of the new file, and the steps that remain before the cluster can be created."""
    from sloth.files.yaml_edit import YamlEditor

    document = YamlEditor(text)
    name, spec = document.get("metadata")["name"], document.get("spec")
    if name in taken:
        options.user.warn(f"the state has a cluster {name} already: for a new one, change metadata.name")
    steps = [f"check the hosts in {path}"] if any("hosts" in pool for pool in spec["pools"]) else []
    if unset := [variable for variable in _list_required_env_variables(spec) if not os.environ.get(variable)]:
        steps.append(f"set {' and '.join(unset)}")
    if steps:
        next_command = ", ".join([*steps, f"then run {add_program_path(add_selection_options(next_command, options))}"])
    return Outcome("Spec", text=f"{name}: wrote {path}\nnext: {next_command}")


def _list_required_env_variables(spec: dict[str, Any]) -> list[str]:
    """List the environment variables that the spec refers to, and the unset variables that its clouds need for a login."""
    from sloth.clouds.track_machine_cloud_identity import find_cloud
    from sloth.config.yaml_tree_with_positions import Mark, build_tree

    fields = build_tree(spec, Mark("", 1, 1)).walk()
    variables = [tree.value for path, tree in fields if path[-1:] == ("env",) and isinstance(tree.value, str)]
    for cloud in filter(None, (find_cloud(pool["provider"]) for pool in spec["pools"] if "provider" in pool)):
        written = spec.get("providers", {}).get(cloud.name, {})
        needed = [each for each in cloud.credentials if each.needed and not each.ways and each.option not in written]
        variables += [each.variable for each in needed if not any(map(os.environ.get, each.names))]
    return list(dict.fromkeys(variables))


def _check_spec_source_options(provider: str | None, template: str | None, source: str | None) -> None:
    """Raise UsageError for an unknown provider, or if several options say what the spec is made from."""
    from sloth import registry
    from sloth.config.format_validation_errors import find_similar_word, format_value
    from sloth.config.starter_specs import describe_provider
    from sloth.errors import UsageError

    origins = {"--from": source, "--provider": provider, "--template": template}
    given = [flag for flag, value in origins.items() if value is not None]
    if len(given) > 1:
        raise UsageError("usage/template", f"{' and '.join(given)} exclude each other", hint="sloth init --help")
    if provider is None or provider in (known := registry.names("providers")):
        return
    if provider in registry.names("distributions") and registry.managed(provider):
        return
    described = [name for name in known if provider.lower() in describe_provider(registry.provider(name)).lower().split()]
    meant = described[0] if len(described) == 1 else find_similar_word(provider.lower(), known)
    raise UsageError(
        "usage/template",
        f"provider `{format_value(provider)}` not found",
        detail=f"providers: {', '.join(known)}",
        hint=f"sloth init --provider {meant}" if meant else "sloth providers list",
    )


def _check_distribution_and_ports(source: str | None, distribution: str | None) -> None:
    """Raise UsageError if --distribution or --http-ports is invalid regardless of the template."""
    from sloth import registry
    from sloth.cli.init_questions import list_distributions
    from sloth.config.format_validation_errors import find_similar_word, format_value
    from sloth.errors import UsageError

    if source is not None:
        summary = "--from takes the distribution and the ports from its file, not from options"
        raise UsageError("usage/template", summary, hint="sloth init --help")
    known = list_distributions()
    if distribution is None or distribution in known:
        return
    if distribution in registry.names("distributions"):
        summary = f"{distribution} is a managed service, which has a template of its own"
        raise UsageError("usage/template", summary, hint=f"sloth init --template {distribution}")
    raise UsageError(
        "usage/template",
        f"distribution `{format_value(distribution)}` not found",
        detail=f"distributions: {', '.join(known)}",
        hint=f"sloth init --distribution {find_similar_word(distribution.lower(), known) or known[0]}",
    )


def _apply_distribution_and_ports(text: str, name: str, distribution: str | None, http_ports: bool | None) -> str:
    """Apply --distribution and --http-ports to a template. Raises UsageError if either option would have no effect."""
    from sloth import registry
    from sloth.clouds.track_machine_cloud_identity import find_cloud
    from sloth.config.starter_specs import open_http_ports, set_distribution
    from sloth.errors import UsageError
    from sloth.files.yaml_edit import YamlEditor

    spec = YamlEditor(text).get("spec")
    if service := registry.managed(spec.get("kubernetes", {}).get("distribution", "")):
        summary = f"{service.title} has its own distribution and firewall"
        raise UsageError("usage/template", summary, hint=f"sloth init {name} --template {service.name}")
    if http_ports and not any(find_cloud(pool["provider"]) for pool in spec["pools"]):
        summary = "--http-ports opens a cloud's firewall, and this template has no node at a cloud"
        raise UsageError("usage/template", summary, hint=f"sloth init {name} --template multi-cloud --http-ports")
    if distribution:
        text = set_distribution(text, distribution)
    return open_http_ports(text) if http_ports else text


def _convert_other_tool_file(options: Options, source: str, name: str | None, default_name: str) -> Outcome:
    from sloth.config.starter_specs import render_starter_spec
    from sloth.operations.importing.actions import NEW_CLUSTER, import_spec
    from sloth.runtime.terminal_prompts_and_progress import say

    if name is not None:
        render_starter_spec(name)  # refuses a wrong name
    imported = import_spec(source, name, os.environ, default_name)
    if options.output == "text":
        say("\n".join(imported.report.list_lines(whole=False)))
        if imported.report.unneeded:
            say(f"Not needed ({len(imported.report.unneeded)}): listed at the end of the spec")
        say(NEW_CLUSTER)
    return Outcome("Spec", data={"spec": imported.text, "tool": imported.tool, **asdict(imported.report)}, text=imported.text)


def _render_template_spec(name: str, template: str, taken: list[str]) -> str:
    from sloth.config.starter_specs import choose_free_networks, list_spec_templates, render_starter_spec

    if template not in list_spec_templates():
        from sloth.managed.generate_initial_spec import list_managed_services, render_managed_spec

        if service := list_managed_services().get(template):
            return render_managed_spec(name, service)
    return choose_free_networks(render_starter_spec(name, template), taken)


def is_interactive() -> bool:
    """Return whether a person can answer questions. CI runners may have a terminal, and a pipe's reader may need the terminal."""
    if os.environ.get("CI") or not (sys.stdin and sys.stdin.isatty() and sys.stderr.isatty()):
        return False
    return not stat.S_ISFIFO(os.fstat(sys.stdout.fileno()).st_mode)


def _render_spec_from_answers(options: Options, name: str, answers: Answers, taken: list[str]) -> str:
    """Return the spec of these answers. Raises ConfigError."""
    from sloth import registry
    from sloth.cli.providers import summarize_provider
    from sloth.clouds.track_machine_cloud_identity import find_cloud
    from sloth.config.add_cloud_addons_to_new_spec import add_cloud_addons, disable_bundled_ingress
    from sloth.config.load import load
    from sloth.config.starter_specs import choose_free_networks, render_spec_from_answers
    from sloth.managed.generate_initial_spec import render_managed_spec

    if service := registry.managed(answers.service):
        text = render_managed_spec(name, service, {**answers.fields, "count": answers.workers})
    else:
        text = disable_bundled_ingress(choose_free_networks(render_spec_from_answers(name, answers), taken))
    if answers.addon_values and (cloud := find_cloud(answers.provider)):
        text = add_cloud_addons(text, cloud, answers.addon_values)
    load(["the new spec"], texts={"the new spec": text.encode()})  # clouds have rules of their own for names and locations
    if missing := [key for key, value in answers.addon_values.items() if not value]:
        options.user.warn(f"no load balancers and volumes yet: fill in {', '.join(missing)} at the end of the spec")
    if not (provider := summarize_provider(registry.provider(answers.provider)))["installed"]:
        options.user.warn(f"{answers.provider} needs its SDK: {provider['install']}")
    return text
