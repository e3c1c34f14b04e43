"""The base of the typed views, which read an object's dict through properties and never copy or change the dict."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from typing import TYPE_CHECKING, Any, ClassVar, Generic, TypeVar

from sloth.errors import UsageError
from sloth.kube.object_readiness import Health, health, index_conditions
from sloth.kube.workloads.times import when

Map = Mapping[str, Any]
T = TypeVar("T")
_MAPS = (dict, Mapping)  # dict first: the check for an abstract class takes several times as long


class Field(property, Generic[T]):
    """A typed, read-only property that is defined by a single expression."""

    def __init__(self, read: Callable[[Any], T], doc: str) -> None:
        super().__init__(read, doc=doc)

    if TYPE_CHECKING:

        def __get__(self, item: Any, kind: type | None = None) -> T: ...  # type: ignore[override]


class View:
    """A read-only view of an object. `raw` is the original dict, so sending `raw` back to the server loses no field.

    Views raise UsageError for an object of another kind; a field that is not there is empty, None or 0, as its property says.
    """

    __slots__ = ("raw",)
    KIND: ClassVar[str] = ""
    API: ClassVar[str] = "v1"

    def __init__(self, raw: Map) -> None:
        if self.KIND and (raw.get("apiVersion"), raw.get("kind")) != (self.API, self.KIND):
            raise UsageError(
                "kube/other-kind",
                f"expected a {self.API} {self.KIND}, got a {raw.get('apiVersion')} {raw.get('kind')}",
                hint="use the view of its kind, or the dict",
            )
        self.raw = raw

    def __repr__(self) -> str:
        return f"{type(self).__name__}({f'{self.namespace}/' if self.namespace else ''}{self.name})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, View) and self.raw == other.raw

    __hash__ = None  # type: ignore[assignment]  # what it shows can change

    @property
    def meta(self) -> Map:
        """`metadata`."""
        return part(self.raw, "metadata")

    @property
    def spec(self) -> Map:
        """`spec`."""
        return part(self.raw, "spec")

    @property
    def status(self) -> Map:
        """`status`."""
        return part(self.raw, "status")

    @property
    def name(self) -> str:
        """`metadata.name`."""
        return text(self.meta, "name")

    @property
    def namespace(self) -> str:
        """`metadata.namespace`; empty for a cluster-scoped object."""
        return text(self.meta, "namespace")

    @property
    def uid(self) -> str:
        """`metadata.uid`."""
        return text(self.meta, "uid")

    @property
    def labels(self) -> Mapping[str, str]:
        """`metadata.labels`."""
        return part(self.meta, "labels")

    @property
    def annotations(self) -> Mapping[str, str]:
        """`metadata.annotations`."""
        return part(self.meta, "annotations")

    @property
    def created(self) -> datetime | None:
        """The object's creation time."""
        return when(self.meta.get("creationTimestamp"))

    @property
    def deleting(self) -> bool:
        """Whether the object is being deleted."""
        return bool(self.meta.get("deletionTimestamp"))

    @property
    def health(self) -> Health:
        """The object's status by the rules of kstatus."""
        return health(self.raw)

    def condition(self, name: str) -> bool | None:
        """Whether a condition is true; None if it is unknown or missing."""
        found = index_conditions(self.raw).get(name) or {}
        return {"True": True, "False": False}.get(str(found.get("status")))


def part(where: Map, name: str) -> Map:
    """Return the map under the key `name`, or an empty map if there is none."""
    found = where.get(name)
    return found if isinstance(found, _MAPS) else {}


def parts(where: Map, name: str) -> list[Map]:
    """Return the maps in the list under the key `name`."""
    found = where.get(name)
    return [each for each in found if isinstance(each, _MAPS)] if isinstance(found, (list, tuple)) else []


def text(where: Map, name: str) -> str:
    """Return the value under the key `name` as a string, or "" if the key is missing."""
    found = where.get(name)
    return "" if found is None else str(found)


def number(where: Map, name: str, default: int = 0) -> int:
    """Return the value under the key `name` as an integer, or `default` if the key is missing."""
    found = where.get(name)
    return default if found is None else int(found)


def images(pod_spec: Map) -> list[str]:
    """Return the images of a pod's containers, init containers first."""
    listed: Iterable[Map] = [*parts(pod_spec, "initContainers"), *parts(pod_spec, "containers")]
    return [text(each, "image") for each in listed]
