"""EKS's rules for its endpoint, key and addons, without a cloud."""

from __future__ import annotations

import json

import pytest

from sloth.model.managed_cluster_types import SeenCluster
from sloth.model.spec import AccessSpec, KubernetesSpec
from tests.clouds.fakes import aws, eks
from tests.managed.services.samples import HERE, declare, plan, plugins, pool, spec, survey

CLOSED = {"clusterEndpoints": {"publicAccess": False}}
KEY = "arn:aws:kms:eu-central-1:111122223333:key/1"
PROXY = {"name": "kube-proxy", "version": "v1.36.1-eksbuild.2"}


def with_settings(settings, *sources):
    kubernetes = KubernetesSpec(distribution="eks", version="1.35", options=settings)
    return spec("eks", kubernetes=kubernetes, access=AccessSpec(api=sources or (HERE,)))


@pytest.mark.parametrize(
    ("settings", "sources", "where"),
    [
        ({}, [HERE, "10.8.0.0/16"], None),
        (CLOSED, ["10.8.0.0/16", "100.64.0.0/10"], None),
        ({}, ["10.8.0.0/16"], "spec.access.api"),  # so a deleted `publicAccess: false` opens nothing
        (CLOSED, ["auto"], "spec.access.api"),
        (CLOSED, ["10.8.0.0/16", HERE], "spec.access.api"),
        (CLOSED, ["0.0.0.0/0"], "spec.access.api"),
        ({"addons": [PROXY]}, [], "spec.kubernetes.addons"),
        ({"addons": [{"name": "coredns"}] * 2}, [], "spec.kubernetes.addons"),
    ],
)
def test_a_spec_that_cannot_work_is_refused(settings, sources, where):
    problems = plugins("eks")[0].check(with_settings(settings, *sources))
    assert [problem.where for problem in problems] == ([where] if where else [])


@pytest.mark.parametrize(
    ("settings", "observed", "words"),
    [
        (CLOSED, None, "no route leads into a new VPC"),
        (CLOSED, {"unreachable": "10.120.0.9: timed out"}, "10.120.0.9: timed out"),
        (CLOSED, {}, None),
        ({"secretsEncryption": {"keyARN": KEY}}, {"key": f"{KEY}2"}, "cannot change"),
        ({"secretsEncryption": {"keyARN": KEY.replace("eu-central", "us-east")}}, None, "the key is in us-east-1"),
        ({"secretsEncryption": {"keyARN": KEY}}, {"key": ""}, None),
    ],
)
def test_a_change_that_locks_sloth_out_or_that_aws_forbids_is_refused(settings, observed, words):
    service, cloud = plugins("eks")
    seen = None if observed is None else SeenCluster(version="1.35", settings=observed)
    problems = service.check_change(cloud, with_settings(settings), seen)
    assert [words in problem.summary for problem in problems] == ([True] if words else [])


@pytest.mark.parametrize("name", ["eks"])
def test_values_join_sloths_own_and_kube_proxy_waits_for_the_control_plane(name, fake):
    driver = {"name": "aws-ebs-csi-driver", "configurationValues": {"defaultStorageClass": {"x": 1}}}
    declare(name, fake, plan(name, settings={"addons": [PROXY, driver]}))
    addons = {item["addonName"]: item for item in fake.all(eks.ADDON)}
    assert addons["kube-proxy"]["addonVersion"].startswith("v1.35.")
    assert json.loads(addons[driver["name"]]["configurationValues"]) == {"defaultStorageClass": {"enabled": True, "x": 1}}


@pytest.mark.parametrize("name", ["eks"])
def test_an_update_keeps_edits_of_an_addons_objects_unless_the_spec_says_otherwise(name, fake):
    declare(name, fake, plan(name, settings={"addons": [{"name": "vpc-cni", "resolveConflicts": "overwrite"}]}))
    modes = {item["addonName"]: item["resolveConflictsOnUpdate"] for item in fake.all(eks.ADDON)}
    assert modes.pop("vpc-cni") == "OVERWRITE" and set(modes.values()) == {"PRESERVE"}


@pytest.mark.parametrize("name", ["eks"])
@pytest.mark.parametrize(("entry", "mode"), [({}, None), ({"resolveConflicts": "overwrite"}, "OVERWRITE")])
def test_a_users_own_snapshot_controller_is_replaced_only_if_the_spec_says_so(name, fake, entry, mode):
    declare(name, fake, plan(name, settings={"addons": [{"name": "snapshot-controller", **entry}]}))
    (addon,) = (item for item in fake.all(eks.ADDON) if item["addonName"] == "snapshot-controller")
    assert addon["resolveConflictsOnCreate"] == mode


@pytest.mark.parametrize("name", ["eks"])
@pytest.mark.parametrize("settings", [{}, {"clusterEndpoints": {"publicAccess": True}}])
def test_only_the_spec_opens_a_closed_endpoint(name, fake, settings):
    declare(name, fake, plan(name, settings=settings, observed={"isClosed": True}))
    config = fake.cluster["vpcConfig"]
    assert (config["endpointPublicAccess"], config.get("publicAccessCidrs")) == ((True, [HERE]) if settings else (False, None))
    assert survey(name, fake).cluster.repeated == (() if settings else ("vpcConfig.endpointPublicAccess",))


@pytest.mark.parametrize("name", ["eks"])
def test_a_new_pool_is_encrypted_and_a_pool_of_an_earlier_release_stays(name, fake):
    old, new = pool(name), pool(name, "jobs1", disk=80)
    declare(name, fake, plan(name, old, observed={"plainPools": [old.name]}))
    before = dict(fake.all(eks.POOL)[0].inputs)
    for _ in range(2):
        declare(name, fake, plan(name, old, new, observed=survey(name, fake).cluster.settings))
        groups = {item["nodeGroupName"]: item.inputs for item in fake.all(eks.POOL)}
        (template,) = fake.all(aws.TEMPLATE)
        assert (groups[old.name], groups[new.name]["launchTemplate"]["id"]) == (before, template.id)
        assert template["blockDeviceMappings"][0]["ebs"] == {"volumeSize": 80, "volumeType": "gp3", "encrypted": "true"}
