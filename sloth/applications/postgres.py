"""Renders the Kubernetes objects of a PostgreSQL database, and creates the database's password and extensions.

See addons/postgres/README.md.
"""

from __future__ import annotations

import copy
import re
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.definition import POSTGRES, read_template
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.render_manifest_templates import CONFIG, DATABASE, KEEP
from sloth.applications.find_workloads_and_pods import get_container
from sloth.applications.template_manifests import render_template_manifest
from sloth.errors import KubernetesError
from sloth.kube.workloads.quantity import parse_quantity
from sloth.model.replicated_volumes import COPY_OF, INSTANCE_OF
from sloth.model.withhold_program_output import quote_output

if TYPE_CHECKING:
    from sloth.kube import Client

CONTAINER = "postgres"
KEYS = ("url", "host", "port", "name", "user", "password")  # of the Secret
DEBIAN = "trixie"  # never change it for an existing major: another C library sorts differently, which breaks indexes
_MAJOR_IN_TAG = re.compile(r"(?:(?:^|/)(?:postgres|postgis):|:(?:[^/]*-)?pg)([1-9][0-9])\b[^/]*$")
OFFICIAL_IMAGE = "docker.io/library/postgres"
OWNER = "postgres"  # the application's role. The data decides whether it is a superuser: see docs/decisions/0174-database-role.md
REPLICATED_OWNER = "sloth_app"  # its name with `replicas`, because CloudNativePG needs `postgres` as a superuser
OPERATOR = "cloudnative-pg"  # the addon
OPERATOR_NAMESPACE = "cnpg-system"
CLUSTERS = "clusters.postgresql.cnpg.io"
_ROLE = "cnpg.io/instanceRole"
# The prefix of a command in the pod of a server.
AS_SUPERUSER = (
    "sh",
    "-c",
    '[ ! -e "$PGDATA/sloth-superuser" ] || read -r PGUSER <"$PGDATA/sloth-superuser"; '
    # Override the owner's settings for its database. A replica fires no event trigger, whose function the owner could edit.
    'PGOPTIONS="-c search_path=pg_catalog -c role=none -c session_replication_role=replica" PGDATABASE=app exec "$@"',
    "sh",
)
_EXTENSIONS = "extensions"  # key of the ConfigMap
_OWN_EXTENSIONS = (
    "update pg_extension set extowner = datdba from pg_database where datname = current_database() and extname <> 'plpgsql'"
)


@dataclass(frozen=True)
class Primary:
    """The pod that takes the writes of a database, as `exec` names it, and the application's role in that pod."""

    pod: str
    owner: str = OWNER

    @property
    def as_owner(self) -> tuple[str, ...]:
        """The command prefix that connects as the application's role.

        A statement then fails instead of skipping the rows that a forced row security policy hides.
        """
        return ("env", f"PGUSER={self.owner}", "PGDATABASE=app", "PGOPTIONS=-c row_security=off")


def find_primary(client: Client, name: str, namespace: str | None = None) -> Primary:
    """Return the primary among the replicas of a database, or else its single server. Raises ApiError."""
    pods = client.list("pods", namespace, labels=f"{COPY_OF}={name},{_ROLE}=primary")
    return Primary(pods[0]["metadata"]["name"], REPLICATED_OWNER) if pods else Primary(f"statefulset/{name}")


def is_database_object(item: Object) -> bool:
    return bool(_read_label(item, DATABASE))


def is_primary(pod: Object) -> bool:
    return _read_label(pod, _ROLE) == "primary"


def is_replicated(item: Object) -> bool:
    """Return whether a StatefulSet, pod or PVC belongs to a database that has `replicas`."""
    return bool(_read_label(item, COPY_OF))


def has_replicas(values: Mapping[str, Any]) -> bool:
    return bool(values.get("replicas", 1) > 1)


def build_database_url(role: str, password: str, name: str) -> str:
    """Return the URL of a database, for its Secret."""
    # The host has no namespace, so that an application that is restored into another one uses the database there.
    # SQLAlchemy refuses the scheme `postgres`, and lib/pq insists on TLS unless it is told.
    return f"postgresql://{role}:{password}@{name}:5432/app?sslmode=disable"


def choose_image(values: Mapping[str, Any]) -> str:
    """Return the reference of the server's image."""
    values = {**read_template(POSTGRES).defaults(), **values}
    return str(values["image"] or f"{OFFICIAL_IMAGE}:{values['version']}-{DEBIAN}")


def find_database_server(objects: Sequence[Object]) -> Object | None:
    """Return the StatefulSet of the database among the objects of an entry."""
    return next((item for item in objects if item["kind"] == "StatefulSet" and _read_label(item, DATABASE)), None)


def read_scripts() -> dict[str, str]:
    """Return the data of a database's ConfigMap: the scripts that its pod runs."""
    paths = sorted((read_template(POSTGRES).folder / "scripts").glob("*.sh"))
    return {path.stem: path.read_text(encoding="utf-8") for path in paths}


def render_database(name: str, namespace: str, values: Mapping[str, Any], labels: Mapping[str, str]) -> list[Object]:
    """Return the objects of a database, without its Secret."""
    values = {**read_template(POSTGRES).defaults(), **values, "image": choose_image(values)}
    tagged = _MAJOR_IN_TAG.search(values["image"])
    major = tagged[1] if tagged else str(values["version"]).partition(".")[0]
    labels = {**labels, DATABASE: name}
    scripts = read_scripts()
    if values["extensions"]:
        scripts[_EXTENSIONS] = _render_extensions_sql(values["extensions"])
    values |= {"name": name, "major": major, "scripts": scripts, "isReplicated": has_replicas(values)}
    if values["isReplicated"]:
        labels[COPY_OF] = name
        objects = render_template_manifest(POSTGRES, "database", **values, labels=labels, **_build_wal_archiver_values(name))
        # A replica that is away for longer than this must be copied again. Without a limit, the primary's disk would fill up.
        kept_wal = f"{max(1024, int(parse_quantity(values['size'])) >> 21)}MB"
        values["hasStatistics"] = "pg_stat_statements" in values["extensions"]
        objects += render_template_manifest(POSTGRES, "replicas", **values, majorNumber=int(major), keptWal=kept_wal)
    else:
        objects = render_template_manifest(POSTGRES, "database", **values, labels=labels, **_build_single_server_values(name))
    for item in objects:
        metadata = item["metadata"]
        metadata.update(name=metadata.get("name", name), namespace=namespace, labels={**labels, **metadata.get("labels", {})})
    return objects


def _build_single_server_values(name: str) -> dict[str, Any]:
    return {
        "servers": {DATABASE: name},
        "command": ["sh", "/etc/sloth/start", "--listen-addresses=*"],
        "host": "/var/run/postgresql",
        # The port opens after the recovery, and the kernel answers however busy the server is.
        "probe": {"tcpSocket": {"port": "postgres"}, "periodSeconds": 2, "timeoutSeconds": 10, "failureThreshold": 15},
        "memory": "256Mi",
    }


def _build_wal_archiver_values(name: str) -> dict[str, Any]:
    """Return the template values for the StatefulSet of a database with `replicas`.

    That StatefulSet hands its data to the operator, and then only receives the primary's WAL.
    """
    is_receiving = {"command": ["test", "-e", "/var/run/postgresql/ready"]}
    return {
        "servers": {INSTANCE_OF: name, _ROLE: "primary"},
        "command": ["sh", "/etc/sloth/replicated", "run"],
        "host": f"{name}-rw",
        "probe": {"exec": is_receiving, "periodSeconds": 5, "timeoutSeconds": 10, "failureThreshold": 3},
        "memory": "64Mi",
    }


def _render_extensions_sql(names: Sequence[str]) -> str:
    """Return the SQL that creates the extensions, with one statement on each line, as the start script needs it.

    The application owns each extension but not the objects in it, as with a trusted extension, because migrations comment on
    extensions and drop them. PostgreSQL has no statement that changes this owner.
    """
    lines = ["set search_path = public", *(f'create extension if not exists "{name}" cascade' for name in names)]
    lines += ["set search_path = pg_catalog", _OWN_EXTENSIONS]
    return "".join(f"{line};\n" for line in lines)


def create_extensions(objects: Sequence[Object], client: Client) -> None:
    """Create the listed extensions in the running database among these objects, if there is one. Raises SlothError."""
    for item in objects:
        if item["kind"] != "ConfigMap" or not _read_label(item, DATABASE) or _EXTENSIONS not in item["data"]:
            continue
        name, namespace = item["metadata"]["name"], item["metadata"]["namespace"]
        # The pod gets a changed ConfigMap up to a minute later, and the port opens before the server accepts sessions.
        script = 'for _ in $(seq 60); do pg_isready -q && break; sleep 1; done; psql -Xq --set=VERBOSITY=terse --command="$1"'
        command = [*AS_SUPERUSER, "sh", "-c", script, "sh", item["data"][_EXTENSIONS]]
        pod = find_primary(client, name, namespace).pod if is_replicated(item) else f"statefulset/{name}"
        done = client.exec(pod, command, namespace, container=CONTAINER)
        if done.code:
            query = "select name from pg_available_extensions order by 1"
            raise KubernetesError(
                "addons/postgres-extension",
                f"the database {namespace}/{name} cannot create its extensions",
                detail=quote_output(done.stderr.decode(errors="replace")),
                hint=f"sloth kube exec -n {namespace} {pod} -- psql -Atc '{query}'",
            )


def avoid_server_restart(objects: Sequence[Object], live: Object | None) -> list[Object]:
    """Return the objects with the configuration digest and the `PGUSER` that the pods of the live server already have.

    The kubelet updates the mounted scripts of a running pod, so a new version of the scripts needs no restart.
    """
    kept = copy.deepcopy(list(objects))
    server = find_database_server(kept)
    if not (live and server):
        return kept
    if digest := live["spec"]["template"]["metadata"].get("annotations", {}).get(CONFIG):
        server["spec"]["template"]["metadata"].setdefault("annotations", {})[CONFIG] = digest
    user = {"name": "PGUSER", "value": OWNER}
    if user in get_container(live, CONTAINER).get("env", ()) and not is_replicated(server):
        container = get_container(server, CONTAINER)
        container["env"] = [user if each["name"] == "PGUSER" else each for each in container["env"]]
    return kept


def lacks_password(name: str, namespace: str, client: Client) -> bool:
    """Return whether the database has no Secret yet. Raises KubernetesError if an unrelated Secret has the database's name."""
    (secret,) = client.look_up([(client.resource("secrets"), namespace, name)])
    if secret and _read_label(secret, DATABASE) != name:
        raise KubernetesError(
            "addons/installed-by-others",
            f"the database {name} needs the Secret {namespace}/{name}, which exists already",
            detail=f"It lacks the label {DATABASE}={name}. Give the database or that Secret another name.",
            hint=f"sloth kube describe secret {name} -n {namespace}",
        )
    return secret is None


def create_password(name: str, namespace: str, client: Client, labels: Mapping[str, str], role: str = OWNER) -> None:
    """Create the database's Secret, unless it has one. Raises ApiError, KubernetesError."""
    from sloth.kube import ApiError

    password = secrets.token_hex(24)
    url = build_database_url(role, password, name)
    data = {"url": url, "host": name, "port": "5432", "name": "app", "user": role, "password": password}
    metadata = {"name": name, "namespace": namespace, "labels": {**labels, DATABASE: name}, "annotations": {KEEP: "true"}}
    try:
        client.create({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data}, namespace)
    except ApiError as error:
        if error.status != 409 or lacks_password(name, namespace, client):
            raise


def _read_label(item: Object, label: str) -> str:
    return str(((item.get("metadata") or {}).get("labels") or {}).get(label, ""))
