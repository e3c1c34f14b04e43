"""The objects of every addon's check on a real API server, with upstream's definitions where this machine has them."""

import re
from functools import cache

import pytest
import yaml

from sloth.kube import Client
from tests.accept.test_addons import CHECKED, FACTS
from tests.kube.addons.test_bundled import SERVED
from tests.kube.addons.test_upstream import own_server  # noqa: F401  a fixture
from tests.release_files import FOLDER
from tools.accept.addons import ENTRIES
from tools.accept.probes import build_objects, fill, read_use

pytestmark = pytest.mark.kube


@cache
def find_definition(group, kind):
    for file in sorted(FOLDER.rglob("*.yaml")):
        for text in file.read_text().split("\n---"):
            if f"\n  group: {group}\n" in text and re.search(rf"(?m)^    kind: {kind}$", text):
                return yaml.load(text, yaml.CSafeLoader)
    return None


@pytest.mark.parametrize("name", {ENTRIES[name].use: name for name in CHECKED}.values())
def test_the_api_server_accepts_them(name, own_server):  # noqa: F811
    use, variables = read_use(name), {**FACTS, "ns": f"accept-{name}", "text": "t0123", "class": "any"}
    later = [item for probe in (*use.get("probes", ()), *use.get("lasting", ())) for item in probe.get("apply", ())]
    undefined = []
    with Client(own_server.connection) as client:
        client.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        for item in (*build_objects(use, variables), *fill(later, variables)):
            group = item["apiVersion"].rpartition("/")[0]
            is_custom = "." in group and not SERVED.fullmatch(group)
            definitions = [find_definition(group, item["kind"])] if is_custom else []
            if None in definitions:
                undefined.append(item["kind"])
                continue
            client.manifests.apply(client.manifests.plan(*definitions, item))
            assert client.apply(item)["metadata"]["uid"]
    if undefined:
        pytest.skip(f"the others are accepted, but {FOLDER} does not define {', '.join(undefined)}")
