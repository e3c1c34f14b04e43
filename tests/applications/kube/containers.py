"""Computes the variables and arguments that the kubelet gives to an application's container."""

import re

from sloth.applications.render import render_entry
from sloth.model.spec import AddonSpec


def expand(text, variables):
    """Follows kubernetes, third_party/forked/golang/expansion: `$$` is `$`, and an unknown `$(NAME)` stays."""
    return re.sub(r"\$\$|\$\(([^)]*)\)", lambda found: "$" if found[0] == "$$" else variables.get(found[1], found[0]), text)


def start(container, secrets):
    """Return the variables and the words. A value from the database's Secret is the name of its key, as in `db-password`."""
    variables = dict(secrets)
    for item in container.get("env", ()):
        reference = item.get("valueFrom", {}).get("secretKeyRef")
        variables[item["name"]] = f"db-{reference['key']}" if reference else expand(item.get("value", ""), variables)
    return variables, [expand(word, variables) for word in (*container.get("command", ()), *container.get("args", ()))]


def render_containers(values, secrets):
    """Return the application's containers by the names of their workloads."""
    entry = AddonSpec(name="shop", use="app", namespace="shop", values={"image": "shop:1", **values})
    workloads = [item for item in render_entry(entry, secrets) if item["kind"] in ("Deployment", "Job", "CronJob")]
    return {
        item["metadata"]["name"]: item["spec"].get("jobTemplate", item)["spec"]["template"]["spec"]["containers"][0]
        for item in workloads
    }
