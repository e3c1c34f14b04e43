"""Small objects that stand for a user's own."""

import json

from tests.e2e.long.addons.lab import SHELL

SERVE = "mkdir -p /tmp/www && echo welcome > /tmp/www/index.html && exec httpd -f -p 8080 -h /tmp/www"


def pod(namespace, name, container=None, **spec):
    """By default it serves the page `welcome` at port 8080."""
    main = {"name": "main", "image": SHELL, "command": ["sh", "-c", SERVE], **(container or {})}
    return json.dumps(
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name, "namespace": namespace, "labels": {"app": name}},
            "spec": {"terminationGracePeriodSeconds": 1, "containers": [main], **spec},
        }
    )


def note(name, text, **metadata):
    return json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, **metadata}, "data": {"text": text}})


def notes(lab, namespace):
    """Name -> text of those in a namespace."""
    items = lab.get("configmaps", "-n", namespace)["items"]
    return {each["metadata"]["name"]: each["data"]["text"] for each in items if "text" in each["data"]}


def reaches(lab, namespace, name, url):
    """Whether that pod gets the page."""
    return lab.run(namespace, name, "sh", "-c", f"timeout 5 wget -qO /dev/null {url} && echo yes || echo no") == "yes"
