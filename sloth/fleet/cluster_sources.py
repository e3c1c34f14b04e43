"""Lists the known clusters by source, and loads their connections. Everything here reads files or buckets, so it blocks."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Literal

from sloth.errors import SlothError
from sloth.kube import kubeconfig
from sloth.kube.connection import Connection
from sloth.kube.in_cluster import in_cluster
from sloth.model.common_command_options import Options
from sloth.runtime.connect_kubernetes_client import connection as connect_to_record
from sloth.runtime.list_and_connect_clusters import Fleet

Source = Literal["registered", "record", "stored", "in-cluster", "context"]
SOURCES: tuple[Source, ...] = ("record", "stored", "in-cluster", "context")


@dataclass(frozen=True)
class ClusterInfo:
    """A cluster's name and source. sloth can operate the nodes only of a cluster whose source is `record`.

    If two sources use one name, the later one is listed as `shop (context)`; `renamed_from` is then `shop`.
    """

    name: str
    source: Source
    renamed_from: str = ""

    @property
    def is_demo(self) -> bool:
        """Whether it is the simulated cluster of `sloth ui --demo`."""
        return (self.source, self.name) == ("registered", "demo")

    @property
    def id(self) -> str:
        """The name as one URL segment. The names of EKS contexts contain `/`, so they cannot be used directly."""
        plain = re.sub(r"[^A-Za-z0-9_@-]+", "-", self.name)
        return plain if plain == self.name else f"{plain[-40:]}-{hashlib.sha256(self.name.encode()).hexdigest()[:8]}"

    @property
    def name_in_source(self) -> str:
        """The cluster's name in its state, stored connection or context."""
        return self.renamed_from or self.name


@dataclass(frozen=True)
class ClusterListing:
    """The clusters that were found, and the errors of sources that could not be read."""

    clusters: tuple[ClusterInfo, ...]
    problems: tuple[SlothError, ...] = ()


def list_clusters(options: Options, sources: Collection[Source], registered: Mapping[str, Connection]) -> ClusterListing:
    """List the clusters of all `sources`. Each source is read separately, so that a broken source hides no other."""
    problems: list[SlothError] = []
    readers: dict[Source, Callable[[], Collection[str]]] = {
        "record": lambda: Fleet(options).managed,
        "stored": lambda: Fleet(options).stored,
        "in-cluster": _list_own_cluster,
        "context": lambda: _load_kubeconfig(problems).contexts,
    }
    found = {name: ClusterInfo(name, "registered") for name in registered}
    for source in (each for each in SOURCES if each in sources):
        try:
            names = [name for name in readers[source]() if name]
        except SlothError as error:
            problems.append(error)
            continue
        for name in sorted(names, key=lambda each: (each in found, each)):  # those that keep their name come first
            cluster = ClusterInfo(name, source)
            if name in found and source == "context" and _is_same_cluster(options, found[name], cluster, registered):
                continue
            while cluster.name in found:
                cluster = ClusterInfo(f"{cluster.name} ({source})", source, name)
            found[cluster.name] = cluster
    return ClusterListing(tuple(found.values()), tuple(problems))


def load_connection(options: Options, cluster: ClusterInfo, registered: Mapping[str, Connection]) -> Connection:
    """Return the cluster's current address and credentials. Nothing is sent to the cluster. Raises SlothError."""
    name = cluster.name_in_source
    if name in registered and cluster.source == "registered":
        return registered[name]
    if cluster.source == "record":
        return connect_to_record(replace(options, cluster=name, log_file=False))
    if cluster.source == "stored":
        return replace(Fleet(options).vault.get(name), name=name)
    return in_cluster() if cluster.source == "in-cluster" else _load_kubeconfig([]).connection(name)


def _list_own_cluster() -> list[str]:
    with suppress(SlothError, OSError):
        return [in_cluster().name]
    return []


def _load_kubeconfig(problems: list[SlothError]) -> kubeconfig.Kubeconfig:
    """Merge the readable kubeconfig files. kubectl would refuse all files if one file is broken."""
    with suppress(SlothError):
        return kubeconfig.load()
    readable = []
    for path in kubeconfig.paths():
        try:
            kubeconfig.load(env={"KUBECONFIG": str(path)})
            readable.append(str(path))
        except SlothError as error:
            problems.append(error)
    return kubeconfig.load(env={"KUBECONFIG": os.pathsep.join(readable)}) if readable else kubeconfig.Kubeconfig()


def _is_same_cluster(options: Options, one: ClusterInfo, other: ClusterInfo, registered: Mapping[str, Connection]) -> bool:
    """Return whether two entries are the same cluster; False if that is unknown.

    A cluster with its own CA is compared by the CA, because the address in a merged context may be outdated.
    """
    try:
        first, second = load_connection(options, one, registered), load_connection(options, other, registered)
    except SlothError:
        return False
    return first.ca == second.ca and (first.server == second.server or (one.source == "record" and bool(first.ca)))
