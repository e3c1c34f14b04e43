"""Reports what a subcommand did to its objects, as kubectl's lines or in the `--output` format, and which objects failed."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, TypeVar

import msgspec

from sloth.cli.kube.add_cluster_to_error_hints import add_cluster_to_hints
from sloth.cli.kube.choose_output_renderer import build_verbatim_outcome, choose_renderer, is_verbatim_format
from sloth.cli.kube.declare_subcommands import Option, OptionGroup
from sloth.errors import KubernetesError, ManyErrors, SlothError, UsageError, flat, raise_all
from sloth.kube.wire import Object
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import make_printable

if TYPE_CHECKING:
    from sloth.cli.kube.cluster_and_user_options import KubeTarget

T = TypeVar("T")
_DRY_RUN_NOTES = {"client": " (dry run)", "server": " (server dry run)"}
_FORMAT_ALIASES = {"template": "go-template", "templatefile": "go-template-file"}

MissingKeys = Annotated[
    bool, Option("--allow-missing-template-keys", help="With =false, a template fails if a field is missing. Default: true.")
]


class Printing(msgspec.Struct, OptionGroup, frozen=True):
    """The options of every subcommand that can print its objects."""

    output: Annotated[
        str, Option("--output", "-o", metavar="FORMAT", help="Print the objects: name, yaml, json, jsonpath=..., go-template=...")
    ] = ""
    template: Annotated[
        str, Option("--template", metavar="TEMPLATE", help="The template for -o go-template (default) or -o jsonpath.")
    ] = ""
    managers: Annotated[bool, Option("--show-managed-fields", help="Include managedFields in JSON and YAML.")] = False
    missing_keys: MissingKeys = True

    def __post_init__(self) -> None:
        # Refused before anything is changed.
        if self.form not in ("", "name") and choose_renderer(self.form) is None:
            raise UsageError("kube/output", f"only `get` has the output format `{self.form}`", hint="-o name")

    @property
    def form(self) -> str:
        """The format with its template; empty for lines of text."""
        form = output_format(self.output, self.template)
        return "" if form == "text" else form

    def render(self, items: Sequence[Object], *, as_list: bool = False) -> Outcome:
        """Render the objects one after the other, or as one List."""
        from sloth.cli.kube.formats.json_yaml import without_managed_fields

        render = choose_renderer(self.form, strict=not self.missing_keys)
        if render is None:
            return Outcome("KubeChange", text="\n".join(map(name_of, items)))
        if self.form in ("json", "yaml") and not self.managers:
            items = [without_managed_fields(item) if "metadata" in item else item for item in items]
        if as_list or self.form.startswith("custom-columns"):
            texts = [render(items, False, True)]
        else:
            texts = [render([item], True, True) for item in items]
        if is_verbatim_format(self.form):
            return build_verbatim_outcome("KubeChange", "".join(texts))
        separator = "\n---\n" if self.form == "yaml" else "\n"
        return Outcome("KubeChange", text=separator.join(text.rstrip("\n") for text in texts))


def output_format(output: str, template: str) -> str:
    """Join `--output` and `--template` to one word such as `go-template={{.kind}}`. Raises UsageError."""
    name, sign, text = output.partition("=")
    name = _FORMAT_ALIASES.get(name.lower(), name.lower())
    if not template:
        return f"{name}{sign}{text}"
    name = "go-template" if name in ("", "text") else name
    if text or not name.startswith(("go-template", "jsonpath")):
        raise UsageError("kube/output", f"--template does not go with -o {output}", hint="-o go-template --template TEMPLATE")
    return f"{name}={template}"


def format_kind(item: Object) -> str:
    """Return an object's kind with its group, such as `deployment.apps`."""
    return f"{item['kind'].lower()}.{str(item['apiVersion']).rpartition('/')[0]}".rstrip(".")


def name_of(item: Object) -> str:
    """Return an object's kind and name, such as `deployment.apps/web`."""
    return f"{format_kind(item)}/{(item.get('metadata') or {}).get('name') or '<unknown>'}"


class Results:
    """Collects what a subcommand did. A failure of one object does not stop the others, and is reported after them."""

    def __init__(self, target: KubeTarget, printing: Printing | None = None, dry_run: str = "none") -> None:
        self._target, self._printing, self._note = target, printing or Printing(), _DRY_RUN_NOTES.get(dry_run, "")
        self.items: list[Object] = []
        self.lines: list[str] = []
        self.errors: list[SlothError] = []

    def add(self, item: Object, action: str) -> None:
        """Record an object and the `action` that was taken on it. Without an action, the object gets no output line."""
        self.items.append(item)
        if action:
            self.add_line(f"{name_of(item)} {action}")

    def add_line(self, line: str) -> None:
        self.lines.append(make_printable(line) + self._note)

    def for_each(self, items: Iterable[T], act: Callable[[T], object]) -> None:
        """Call `act` on each item, and collect the errors. Stop early only if the cluster can no longer be used."""
        for item in items:
            try:
                act(item)
            except (SlothError, ManyErrors) as error:
                self.errors += flat([error])
                if not isinstance(error, KubernetesError | UsageError | ManyErrors):
                    return

    def outcome(self) -> Outcome:
        """Return an outcome that shows what was done, then the errors. Raises the errors if nothing was done."""
        if self._printing.form:
            done = self._printing.render(self.items) if self.items else Outcome("KubeChange")
        else:
            done = Outcome("KubeChange", text="\n".join(self.lines))
        return with_errors(self._target, done, self.errors)


def with_errors(target: KubeTarget, done: Outcome, errors: Sequence[SlothError]) -> Outcome:
    """Return an outcome that prints `done` and then fails with the errors.

    Raises the errors immediately if there is nothing to print.
    """
    if not errors:
        return done
    title = f"{len(errors)} objects failed"
    if not (done.text or done.show):
        raise_all(title, errors)
    failure = errors[0] if len(errors) == 1 else ManyErrors(title, errors)

    def show(options: Options) -> None:
        from sloth.runtime.execute_and_print_outcome import show_outcome
        from sloth.runtime.show_errors import report_error

        show_outcome(options, done)
        sys.stdout.flush()
        add_cluster_to_hints(target, failure)
        report_error(failure, options)

    return replace(done, kind=done.kind or "KubeChange", data=None, show=show, exit=failure.exit)
