"""Rules for names of pools, hosts and nodes. A node's name is POOL-ORDINAL or POOL-HOST, and also its host name."""

from __future__ import annotations

from collections.abc import Iterator

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path
from sloth.model.normalize_host_addresses import DUPLICATE_HINT, SshServer, find_duplicate_hosts
from sloth.model.spec import PoolSpec

_LONGEST = 63  # characters of a host name's label: RFC 1123


def check_duplicate_pools(context: RuleContext) -> Iterator[Finding]:
    """Pool names must be unique."""
    first: dict[str, int] = {}
    for index, pool in enumerate(context.spec.pools):
        at = first.setdefault(pool.name, index)
        if at != index:
            path = context.pool_path(index, "name")
            yield context.find(
                "config/duplicate-name",
                path,
                f"duplicate pool name `{pool.name}`; the first is at {context.places.of(context.pool_path(at, 'name'))}",
                "rename this pool",
                rule="pool names are unique",
                value=pool.name,
                depends=(context.pool_path(at, "name"),),
            )


def check_duplicate_hosts(context: RuleContext) -> Iterator[Finding]:
    """Host names must be unique in a pool, and no host may be listed twice."""
    by_name: dict[tuple[int, str], Path] = {}
    paths: list[Path] = []
    servers: list[SshServer] = []
    for index, pool in enumerate(context.spec.pools):
        for number, host in enumerate(pool.hosts):
            path = context.pool_path(index, "hosts", number)
            named = by_name.setdefault((index, host.name), path)
            if named != path:
                yield context.find(
                    "config/duplicate-name",
                    (*path, "name"),
                    f"duplicate host name `{host.name}` in pool `{pool.name}`; the first is at {context.places.of(named)}",
                    "rename this host",
                    rule="host names are unique in their pool",
                    value=host.name,
                )
            paths.append(path)
            servers.append(SshServer(host.address, host.port, host.host_key))
    for first, second in find_duplicate_hosts(servers):
        server = servers[second]
        yield context.find(
            "config/duplicate-address",
            (*paths[second], "address"),
            f"{server.address} port {server.port} is listed twice; the first is at {context.places.of(paths[first])}",
            DUPLICATE_HINT,
            rule="a host belongs to one pool, once",
            value=server.address,
        )


def check_node_names(context: RuleContext) -> Iterator[Finding]:
    """Node names must be valid host names and unique."""
    owner: dict[str, int] = {}
    for index, pool in enumerate(context.spec.pools):
        names = list(_list_node_names(pool))
        longest = max(names, key=len, default="")
        if len(longest) > _LONGEST:
            yield context.find(
                "config/name-too-long",
                context.pool_path(index, "name"),
                f"the node name `{longest}` has {len(longest)} characters; a host name has at most {_LONGEST}",
                "shorten the pool's name",
                rule=f"pool name and host name together have at most {_LONGEST - 1} characters",
                value=pool.name,
                depends=(context.pool_path(index, "hosts"),),
            )
        clash = next((name for name in names if owner.setdefault(name, index) != index), None)
        if clash is not None and context.spec.pools[owner[clash]].name != pool.name:
            other = context.spec.pools[owner[clash]].name
            yield context.find(
                "config/duplicate-name",
                context.pool_path(index, "name"),
                f"pools `{other}` and `{pool.name}` would both have a node named `{clash}`",
                "rename one of the two pools",
                rule="node names are unique",
                value=pool.name,
                depends=(context.pool_path(index), context.pool_path(owner[clash])),
            )


def _list_node_names(pool: PoolSpec) -> Iterator[str]:
    if pool.hosts:
        yield from (f"{pool.name}-{host.name}" for host in pool.hosts)
    else:
        yield from (f"{pool.name}-{ordinal}" for ordinal in range(1, pool.most + 1))


RULES: tuple[Rule, ...] = (check_duplicate_pools, check_duplicate_hosts, check_node_names)
