"""Reads a container's environment variables, and lists the configuration objects that the container uses."""

from __future__ import annotations

from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case
from sloth.kube.workloads.typed_view_base import Map, part, parts, text


async def read_variables(case: Case) -> dict[str, str]:
    """Return the variables from `env` and from ConfigMaps. Variables from other sources have an empty value."""
    variables: dict[str, str] = {}
    for source in parts(case.container, "envFrom"):
        data = await _read_config_map_data(case, part(source, "configMapRef"))
        variables |= {text(source, "prefix") + key: value for key, value in data.items()}
    for entry in parts(case.container, "env"):
        reference = part(part(entry, "valueFrom"), "configMapKeyRef")
        variables[entry["name"]] = text(entry, "value") or text(
            await _read_config_map_data(case, reference), text(reference, "key")
        )
    return variables


def list_config_sources(case: Case) -> list[tuple[str, Map, str]]:
    """Return the ConfigMaps and Secrets that the container uses: kind, reference, and `env`, `subPath` or `volume`."""
    found = []
    holders = [*parts(case.container, "envFrom"), *(part(each, "valueFrom") for each in parts(case.container, "env"))]
    volumes = {each["name"]: each for each in parts(case.spec, "volumes")}
    for kind, key in (("ConfigMap", "configMap"), ("Secret", "secret")):
        found += [(kind, holder[name], "env") for holder in holders for name in (f"{key}Ref", f"{key}KeyRef") if name in holder]
        for mount in parts(case.container, "volumeMounts"):
            if source := part(volumes.get(mount["name"], {}), key):
                found.append(
                    (kind, {"name": source.get("secretName"), **source}, "subPath" if mount.get("subPath") else "volume")
                )
    return [each for each in found if each[1].get("name")]


async def _read_config_map_data(case: Case, reference: Map) -> Map:
    return part(await case.reader.get("configmaps", case.namespace, text(reference, "name")) or {}, "data")
