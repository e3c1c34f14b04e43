"""Defines the interfaces through which addons read a chart, a directory, a repository or an artifact.

`sloth.manifests` implements these interfaces.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias

from sloth.errors import ConfigError, SlothError
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal
    from sloth.kube.applying.manifests_api_types import Proposal
    from sloth.kube.applying.plan_types import Change

Object: TypeAlias = dict[str, Any]
Say: TypeAlias = Callable[[str], None]


@dataclass(frozen=True, kw_only=True)
class Rendering:
    """A chart's objects for one revision, hooks included."""

    objects: Sequence[Object]
    details: Mapping[str, Any]  # `chart`, `config` and `notes`, as Helm keeps them in a release
    answers: str  # digest of the chart's files and of all that the cluster has answered
    lookups: Mapping[str, str]  # title of each object that a `lookup` found -> digest of its content


@dataclass(frozen=True, kw_only=True)
class Sample:
    """The rendering for a new revision, and a second rendering that reveals which fields are random."""

    inputs: str  # keyed digest of chart, values, secrets and patches
    revision: int
    first: Rendering
    second: Rendering


class Chart(Protocol):
    """A chart with its values. All methods raise KubernetesError and CredentialsError.

    `coming`: CustomResourceDefinitions that count as installed. `again`: render at another time and date than the call before,
    so that a comparison of both shows which fields depend on the clock.
    """

    def definitions(self, client: Client, coming: Sequence[Object] = ()) -> list[Object]:
        """The objects in `crds/`, also of the subcharts that are switched on."""

    def render(self, client: Client, revision: int, coming: Sequence[Object] = (), *, again: bool = False) -> Rendering:
        """Render the chart as `helm install` (revision 1) or `helm upgrade` would in this cluster, without `definitions`."""

    def template(self, client: Client | None, *, lookup: bool = False, again: bool = False) -> list[Object]:
        """Render the chart like `helm template`, with `definitions`.

        Without `lookup`, the chart sees only the cluster's version and kinds.
        """

    def has_templates_of(self, release: Object) -> bool:
        """Whether each template that Helm has stored in a revision is unchanged. Helm stores none of subcharts."""

    def read_manifest(self, manifest: str) -> list[Object]:
        """The objects of a manifest that Helm has stored, read like those of a rendering."""


@dataclass(frozen=True, kw_only=True)
class AppSecrets:
    """The secret variables and files of an application that this computer has, and why it lacks the others."""

    variables: Mapping[str, str | SlothError] = field(default_factory=dict)
    files: Mapping[str, bytes | SlothError] = field(default_factory=dict)  # by their paths in the container
    env_file_error: SlothError | None = None
    may_restore: Callable[[str], bool] = lambda _: False  # whether a variable or file may get back a replaced value


@dataclass(frozen=True, kw_only=True)
class Source:
    """The content of an addon's source: objects, or a chart."""

    digest: str  # of its files and values
    objects: Sequence[Object] = ()
    chart: Chart | None = None
    secrets: Callable[[], Sequence[str]] = tuple  # values of its secret references; raises CredentialsError
    confidential: bool = False  # its values files contain secrets
    warnings: Sequence[str] = ()
    app_secrets: AppSecrets = field(default_factory=AppSecrets)


@dataclass(frozen=True)
class ServiceCalls:
    """The Services that the spec's entries appear to call. The addresses may be parts of secrets, so they are only compared."""

    shown: frozenset[tuple[str, str]] = frozenset()  # the caller's namespace, and `SERVICE.NAMESPACE`
    unknown: frozenset[str] = frozenset()  # namespaces with a secret or source that this computer cannot read
    services: tuple[Object, ...] = ()  # the Services among the entries' manifests

    def __or__(self, other: ServiceCalls) -> ServiceCalls:
        return ServiceCalls(self.shown | other.shown, self.unknown | other.unknown, self.services + other.services)

    def __repr__(self) -> str:
        return "Calls(…)"

    def list_callers(self, policy: Object) -> set[str]:
        """List the other namespaces that call the Service with this policy's name."""
        name, namespace = policy["metadata"]["name"], policy["metadata"]["namespace"]
        return {caller for caller, address in self.shown if address == f"{name}.{namespace}"} - {namespace}


class Fetcher(Protocol):
    """Reads what addons need from this machine and from servers."""

    samples: dict[str, Sample]  # by addon: what this run, or the plan that it applies, has rendered
    replaced: Mapping[str, Mapping[str, Any]]  # as in `sloth.model.common_command_options.Environment`
    seal: Seal | None  # opens the addons' histories

    def fetch(self, spec: AddonSpec) -> Source:
        """Return the content of an addon's source, which stays the same for the whole run. Raises SlothError."""

    def load_template_class(self) -> type[Any]:
        """Return the subclass of `ExternalAddon` that compares and deploys an entry with `use`."""

    def read_calls(self, spec: AddonSpec) -> ServiceCalls:
        """Find the addresses in an entry's values, secrets, files and manifests. What cannot be read counts as unknown."""

    def lacks_version(self, spec: AddonSpec) -> bool:
        """Whether `fetch` would get whichever version of a chart is the newest."""

    def secret(self, spec: AddonSpec, reference: Mapping[str, Any]) -> str:
        """The value of an addon's secret reference; its files are next to the spec. Raises CredentialsError."""

    def offer_present(self, spec: AddonSpec, values: Mapping[str, str]) -> None:
        """Supply the values that the cluster has, by variable. `secret` returns them if the environment's variable is unset."""

    def read_main_values(self, sources: Iterable[str]) -> set[str]:
        """Return the main cluster's values for these variables and files of an environment, as far as this computer has them."""


def build_missing_version_error(spec: AddonSpec) -> ConfigError:
    """Return the error for an entry of which `Fetcher.lacks_version` is true."""
    return ConfigError(
        "config/addon-source",
        f"{spec.name} has no `version`",
        detail="its chart is not next to the spec, so it comes from a repository",
        hint="name the chart's version in `version`",
    )


def with_changes(proposal: Proposal, changes: Sequence[Change]) -> Proposal:
    return replace(proposal, plan=replace(proposal.plan, changes=tuple(changes)))
