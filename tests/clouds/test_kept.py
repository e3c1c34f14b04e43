"""Every property that a cloud's SDK can set on sloth's resources, and that the program leaves out, is kept. No engine runs."""

from __future__ import annotations

import typing
from collections.abc import Iterator, Mapping
from functools import cache, partial
from types import SimpleNamespace as Some

import pytest
from pulumi import _types

from sloth.clouds.mark_owned_pulumi_properties import collect_ownership_marks
from sloth.model.cloud_drift import Marks
from sloth.pulumi.decide_which_drift_to_undo import Policy, find_tolerated_drift
from sloth.pulumi.property_ownership import DERIVED_TAGS
from sloth.pulumi.translate_progress_events import Change, Report, ResourceReading
from tests.clouds import fakes, sdk, specs, strict
from tests.clouds.fakes.wire import at, with_value
from tests.clouds.graph import graph
from tests.clouds.plugins import CLOUDS
from tests.managed.services import samples

NAMES = [*CLOUDS, *samples.SERVICES]


@cache
def declare(name: str) -> tuple[list, dict[str, Marks]]:
    """Return the declared resources, and the program's marks."""
    marks: dict[str, Marks] = {}

    def collecting(part, *arguments):
        collect_ownership_marks(marks)
        return part(*arguments)

    if name in samples.SERVICES:
        service, cloud = samples.plugins(name)
        fake = fakes.find(name)()
        strict.run(fake, partial(collecting, service.declare, cloud, samples.plan(name)))
        return [item for item in fake.own.values() if item.name != item.id], marks
    cloud = CLOUDS[name]
    watched = Some(name=name, network=partial(collecting, cloud.network), server=cloud.server, balancer=cloud.balancer)
    resources = graph(watched, specs.whole(cloud)).resources
    return [Some(token=key.split()[0], name=key.split()[1], inputs=made["inputs"]) for key, made in resources.items()], marks


def list_settable(hints: Mapping, inputs: Mapping, above: str = "") -> Iterator[str]:
    """Yield the paths of all properties, and of those in the blocks that are declared."""
    for key, hint in hints.items():
        yield above + key
        blocks = [member for member in sdk._members(hint) if not typing.get_origin(member) and _types.is_input_type(member)]
        if blocks and isinstance(inputs.get(key), Mapping):
            yield from list_settable(sdk._parts(blocks[0])[0], inputs[key], f"{above}{key}.")


@pytest.mark.parametrize("name", NAMES)
def test_marks_name_properties_that_exist(name):
    items, marks = declare(name)
    for item in items:
        mark = marks.get(item.name, Marks())
        settable = set(list_settable(sdk.resource(item.token).inputs, item.inputs))
        for path in (*mark.defaults, *mark.floors, *mark.shared, *mark.needed, *mark.merged):
            block = path.partition(".")[0]
            is_opaque = not isinstance(item.inputs.get(block), Mapping)  # a JSON text, or left out
            assert (block if is_opaque else path) in settable, f"{item.name}: {path}"


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("action", ["update", "replace"])
def test_what_the_program_leaves_out_is_kept_and_no_drift(name, action):
    items, marks = declare(name)
    tried = 0
    for item in {item.token: item for item in items}.values():
        mark = marks.get(item.name, Marks())
        for path in list_settable(sdk.resource(item.token).inputs, item.inputs):
            is_derived = path.rpartition(".")[2] in DERIVED_TAGS
            if next(at(item.inputs, path), None) is not None or path in mark.needed or is_derived:
                continue
            live = with_value(item.inputs, path, "set by hand")
            reading = ResourceReading(
                token=item.token, name=item.name, id="1", live=live, stored=item.inputs, declared=item.inputs
            )
            change = Change(token=item.token, name=item.name, action=action, causes=(path,))
            report = Report(changes={"it": change}, readings={"it": reading})
            tolerated = find_tolerated_drift(report, Policy(marks=marks, fluid=()))
            assert tolerated.covers(change) and not tolerated.reported, f"{item.name}: {path}"
            tried += 1
    assert tried


@pytest.mark.parametrize(
    ("name", "resource", "path", "value"),
    [
        ("aws", ":Instance", "metadataOptions.httpPutResponseHopLimit", 2),
        ("aws", ":Instance", "metadataOptions.httpTokens", "optional"),
        ("gcp", ":Firewall", "sourceServiceAccounts", ["other"]),
        ("linode", ":Firewall", "disabled", True),
        ("linode", ":Firewall", "inboundPolicy", "ACCEPT"),
        ("aks", ":KubernetesCluster", "runCommandEnabled", True),
        ("eks", ":Cluster", "vpcConfig.publicAccessCidrs", ["0.0.0.0/0"]),
        ("gke", ":Cluster", "enableLegacyAbac", True),
        ("gke", ":Cluster", "controlPlaneEndpointsConfig.dnsEndpointConfig.allowExternalTraffic", True),
        ("gke", ":NodePool", "nodeConfig.workloadMetadataConfig.mode", "GCE_METADATA"),
    ],
)
def test_what_would_let_somebody_in_is_restored(name, resource, path, value):
    items, marks = declare(name)
    item = next(item for item in items if item.token.endswith(resource))
    live = with_value(item.inputs, path, value)
    reading = ResourceReading(token=item.token, name=item.name, id="1", live=live, stored=item.inputs, declared=item.inputs)
    change = Change(token=item.token, name=item.name, action="update", causes=(path,))
    policy = Policy(marks=marks, protected=[item.name] if resource == ":Instance" else ())
    assert not find_tolerated_drift(Report(changes={"it": change}, readings={"it": reading}), policy)
