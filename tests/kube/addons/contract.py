"""What every addon must do on a real API server, with upstream's files and charts."""

import json
import re
from dataclasses import replace

import pytest

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.installer import compare_addons
from sloth.addon_manager.removal import remove
from sloth.addon_manager.render_manifest_templates import KEEP
from sloth.addon_manager.select_and_order_addons import SelectedAddon, build_cluster_facts
from sloth.artifacts.mirror_layout import Variant
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.spec import AddonSpec, ClusterSpec
from tests import release_files

IMAGE = re.compile(r"(?<![\w./-])[a-z0-9.-]+\.(?:io|com|aws)/[\w./-]+:[\w.-]*\d[\w.-]*(?:@sha256:\w+)?")
KIND = "CustomResourceDefinition"


def delivery(chosen, folder):
    """Its images by upstream's names, and upstream's files. Skips the test if this machine cannot have them."""
    needs, files = chosen.needs(), []
    images = [Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in needs if need.kind == "image"]
    for artifact, blob in release_files.fetch(needs):
        files.append(artifact)
        (folder / artifact.file).parent.mkdir(parents=True)
        (folder / artifact.file).symlink_to(blob.path)
    return Delivery(artifacts=tuple(images), files=tuple(files), store=str(folder))


def installation(name, minor, folder, values, spec=None):
    """The newest release whose files this machine can have, for that minor if there is one; and the images that it lists."""
    made, cluster = load_addon(name), build_cluster_facts(spec or ClusterSpec(name="demo"))
    releases = made.usable_releases(minor) or made.releases
    release = next((each for each in releases if release_files.available(made.needs(each))), releases[0])
    chosen = SelectedAddon(addon=made, release=release, spec=AddonSpec(name=name, values=values), cluster=cluster)
    given = delivery(chosen, folder)
    return chosen.build_installation(given, "key", ExternalAddons(None)), {each.ref for each in given.artifacts}


def without_unused_kinds(wanted, client):
    """The server takes up to 20 CPU seconds for the definitions of one addon, most of which only users' objects need."""
    objects = wanted.objects(client)
    used = {each["kind"] for each in objects}
    fewer = [each for each in objects if each["kind"] != KIND or each["spec"]["names"]["kind"] in used]
    return replace(wanted, objects=lambda _: fewer)


def assert_untainted_images_tolerate_nothing(name, objects):
    """Tainted nodes lack these images, and would pull them by their tags."""
    made = load_addon(name)
    names = {image["name"] for image in made.images}
    assert set(made.untainted) <= {"*", *names}
    untainted = [image for image in made.images if {"*", image["name"]} & set(made.untainted)]
    templates = (each.get("spec", {}).get("template", {}).get("spec", {}) for each in objects)
    tolerant = json.dumps([pod for pod in templates if pod.get("tolerations")])
    assert [image["name"] for image in untainted if f"{image['ref'].rpartition(':')[0]}:" in tolerant] == []


def holds(name, minor, client, folder, values, *, all_kinds):
    """Every image is listed; the dry run and the apply pass; a second run changes nothing; a removal leaves only data."""
    wanted, listed = installation(name, minor, folder / "first", values)
    wanted = wanted if all_kinds else without_unused_kinds(wanted, client)
    objects = wanted.objects(client)
    others = [each for each in objects if each["kind"] != KIND]
    assert set(IMAGE.findall(json.dumps(others))) - listed == set()  # also in arguments and configuration files
    assert '"imagePullPolicy": "Always"' not in json.dumps(others)
    assert_untainted_images_tolerate_nothing(name, others)
    # Addons have different versions of the Gateway API.
    shared = [
        each["metadata"]["name"] for each in objects if each["kind"] == KIND and "gateway.networking" in each["spec"]["group"]
    ]
    plan = compare_addons([wanted], client, pytest.fail)[name].proposal
    assert plan.changes
    try:
        client.manifests.apply(plan)
        again, _ = installation(name, minor, folder / "second", values)  # a chart may have random values
        again = again if all_kinds else without_unused_kinds(again, client)
        changes = compare_addons([again], client, pytest.fail)[name].proposal.changes
        assert [(each.entry, each.fields) for each in changes if not each.settled] == []
    finally:
        remove(name, shared, client, print)  # its webhooks would refuse the next one
    kept = {each["kind"] for each in others if KEEP in (each["metadata"].get("annotations") or {})}
    going = [each.entry for each in plan.changes if each.entry.kind not in {KIND, "Namespace", *kept}]
    going = [each for each in going if each.resource not in shared]
    left = client.look_up([(client.resource(each.resource), each.namespace, each.name) for each in going])
    assert [each for each, item in zip(going, left, strict=True) if item and "deletionTimestamp" not in item["metadata"]] == []
