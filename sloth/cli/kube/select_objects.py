"""Resolves the objects that a subcommand acts on, by name, manifest or selector. All subcommands use the same rules."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, OptionGroup
from sloth.cli.kube.durations import parse_seconds
from sloth.cli.kube.manifest_sources import filter_by_labels, read_manifests, require_objects, warn_of_subfolders
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.errors import UsageError
from sloth.kube.faults import ApiError
from sloth.kube.resource import EVERYWHERE, Resource
from sloth.kube.threads import outcomes
from sloth.kube.wire import Object

if TYPE_CHECKING:
    from sloth.cli.kube.report_changed_objects import Results
    from sloth.kube import Client
    from sloth.kube.applying.parse_manifests import Manifest

Seconds = Annotated[
    float, Option("--timeout", read=parse_seconds, metavar="TIME", help="Time limit: 90s, 5m, 1h30m; 0 checks once.")
]

Fields = Annotated[str, Option("--field-selector", metavar="FIELDS", help="Objects with these fields: status.phase=Failed.")]
Every = Annotated[bool, Option("--all", help="All objects of the kind.")]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="In all namespaces.")]


class Selected(msgspec.Struct, frozen=True):
    """One selected object. `listed` is the object as a list request returned it, and `manifest` as a file has it."""

    resource: Resource
    namespace: str
    name: str
    listed: Object | None = None
    manifest: Object | None = None

    @property
    def place(self) -> tuple[Resource, str, str]:
        return self.resource, self.namespace, self.name

    @property
    def stub(self) -> Object:
        """A minimal object with only the identifying fields: API version, kind, name and namespace."""
        meta = {"name": self.name, **({"namespace": self.namespace} if self.namespace else {})}
        return {"apiVersion": self.resource.api_version, "kind": self.resource.kind, "metadata": meta}

    def get(self, client: Client) -> Object:
        """The object in the cluster. Raises ApiError."""
        return self.listed or client.get(self.resource, self.name, self.namespace or None)


class Filenames(msgspec.Struct, OptionGroup, frozen=True):
    """The options that select objects by their manifests, for a subcommand that also takes object names."""

    files: Annotated[
        list[str] | None, Option("--filename", "-f", metavar="FILE", help="The objects named in these manifests; - for stdin.")
    ] = None
    kustomize: Annotated[
        list[str] | None, Option("--kustomize", "-k", metavar="FOLDER", help="Those of a Kustomize directory.")
    ] = None
    recursive: Annotated[bool | None, Option("--recursive/--no-recursive", "-R", help="Read subfolders too (default).")] = None

    @property
    def has_files(self) -> bool:
        return bool(self.files or self.kustomize)

    def read(self, target: KubeTarget, *, local: bool = False) -> list[Manifest]:
        """Read the manifests. Warn about subdirectories that kubectl would not have read. Raises UsageError, KubernetesError."""
        from sloth.manifests.read_apply_sources import Sources

        sources = Sources(self.files or (), self.kustomize or (), below=self.recursive is not False)
        found = read_manifests(target, sources, check_namespace=not local)
        if self.recursive is None:
            warn_of_subfolders(target, sources, found)
        return found


class Selection(Filenames, frozen=True):
    """The options that select objects by manifest or selector, for a subcommand that also takes object names."""

    labels: Annotated[str, Option("--selector", "-l", metavar="LABELS", help="Objects with these labels: app=web,tier!=db.")] = ""
    fields: Fields = ""
    every: Every = False
    everywhere: Everywhere = False

    @classmethod
    def of(cls, filenames: Filenames) -> Selection:
        return cls(filenames.files, filenames.kustomize, filenames.recursive)

    @property
    def has_selector(self) -> bool:
        """Whether the objects are selected by a selector or `--all`, rather than named on the command line."""
        return bool(self.labels or self.fields or self.every)

    def read(self, target: KubeTarget, *, local: bool = False) -> list[Manifest]:
        return filter_by_labels(Filenames.read(self, target, local=local), self.labels)

    def resolve(
        self,
        target: KubeTarget,
        client: Client,
        what: Sequence[str],
        results: Results,
        hint: str,
        *,
        whole_kind: bool = False,
        only_one: bool = False,
    ) -> list[Selected]:
        """Return the kind, namespace and name of each selected object. Manifests of unknown kinds become errors in `results`.

        With `whole_kind`, a kind without names selects all objects of that kind. With `only_one`, several objects are refused,
        because a precondition applies to a single object. Raises UsageError or ApiError.
        """
        self._check(what, hint)
        found: list[Selected] = []
        if self.has_files:
            results.for_each(self.read(target), lambda manifest: found.append(_select_by_manifest(client, manifest)))
        else:
            found = self._select_by_arguments(client, what, hint, whole_kind=whole_kind)
        if only_one and len(found) > 1:
            raise UsageError("kube/target", f"--resource-version is about one object, not {len(found)}", hint=hint)
        return found

    def objects(
        self,
        target: KubeTarget,
        client: Client,
        what: Sequence[str],
        results: Results,
        hint: str,
        *,
        whole_kind: bool = False,
        only_one: bool = False,
    ) -> list[Object]:
        """Fetch the selected objects from the cluster. Objects that cannot be read become errors in `results`."""
        selected = self.resolve(target, client, what, results, hint, whole_kind=whole_kind, only_one=only_one)
        if not selected and not results.errors:
            target.say("No resources found")
        found = outcomes([partial(each.get, client) for each in selected], ApiError)
        results.errors += [each for each in found if isinstance(each, ApiError)]
        return [each for each in found if not isinstance(each, ApiError)]

    def read_local_objects(
        self, target: KubeTarget, what: Sequence[str], hint: str, *, on_server: bool, version: str = ""
    ) -> list[Object]:
        """The objects of the manifests, for --local. Raises UsageError, KubernetesError."""
        if what or not self.has_files or on_server or version:
            problem = "--local takes objects from --filename, and asks no server: no names, --dry-run=server or versions"
            raise UsageError("kube/target", problem, hint=hint)
        self._check(what, hint)
        return [each.object for each in require_objects(self.read(target, local=True), "change")]

    def _check(self, what: Sequence[str], hint: str) -> None:
        problems = {
            "name objects, or a file with --filename": self.has_files == bool(what),
            "use --all or a selector, not both": self.every and (self.labels or self.fields),
            "--all, --all-namespaces and --field-selector do not go with files": self.has_files
            and (self.every or self.everywhere or self.fields),
        }
        refuse_if(problems, hint)

    def _select_by_arguments(self, client: Client, what: Sequence[str], hint: str, *, whole_kind: bool) -> list[Selected]:
        found: list[Selected] = []
        for resource, names in parse_targets(client, what):
            problems = {
                "use names or a selector, not both": names and self.has_selector,
                "an object name does not go with --all-namespaces": names and self.everywhere and resource.namespaced,
                f"no {resource.plural} named: give a name, --selector or --all": not (names or self.has_selector or whole_kind),
            }
            refuse_if(problems, hint)
            found += [Selected(resource, client.place(resource), name) for name in names]
            if not names:
                for item in client.list(
                    resource, EVERYWHERE if self.everywhere else None, labels=self.labels, fields=self.fields
                ):
                    found.append(Selected(resource, item["metadata"].get("namespace", ""), item["metadata"]["name"], item))
        return found


def _select_by_manifest(client: Client, manifest: Manifest) -> Selected:
    resource = client.resource(manifest.kind)
    return Selected(resource, client.place(resource, manifest.namespace or None), manifest.name, manifest=manifest.object)


def parse_targets(client: Client, what: Sequence[str]) -> list[tuple[Resource, list[str]]]:
    """Parse arguments such as `pods`, `pods a b`, `pod/a svc/b`, `pods,svc` or `all` into kinds and names. Raises UsageError."""
    found: list[tuple[Resource, list[str]]] = []
    for kind, names in _split_targets(what):
        # An unset variable in a script must not select everything.
        if not kind or not all(names):
            raise UsageError("kube/target", "a kind or a name is empty", hint="sloth kube get pod/web")
        try:
            found.append((client.resource(kind), names))
        except UsageError:
            category = client.category(kind)
            if not category:
                raise
            found += [(each, names) for each in category]
    return found


def _split_targets(what: Sequence[str]) -> list[tuple[str, list[str]]]:
    if not any("/" in word for word in what):
        return [(kind, list(what[1:])) for kind in dict.fromkeys(what[0].strip(",").split(","))]
    if not all(word.count("/") == 1 for word in what):
        raise UsageError("kube/target", "KIND/NAME cannot be mixed with plain names", hint="sloth kube get pod/web svc/web")
    pairs: list[tuple[str, list[str]]] = []
    for kind, _, name in (word.partition("/") for word in what):
        if pairs and pairs[-1][0] == kind:
            pairs[-1][1].append(name)
        else:
            pairs.append((kind, [name]))
    return pairs
