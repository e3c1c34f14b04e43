"""Source ranges that a cloud's load balancer would ignore: new ones are refused, and older ones are found."""

import asyncio
import subprocess
import time
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import replace

import pytest

from sloth.errors import SlothError
from sloth.health.load_balancers import build_balancers_query, check_addresses, check_source_ranges
from sloth.health.rule_input_types import BALANCERS, View
from sloth.kube import AsyncClient, Client
from sloth.model.node_inspection_facts import Facts
from sloth.operations.backup.namespace.build_restore_manifests import UNFINISHED, build_restore_manifest
from sloth.operations.backup.namespace.check_load_balancer_ip_ranges import flag_ignored_source_ranges
from sloth.operations.backup.namespace.plan_restore import Entry
from sloth.operations.backup.namespace.write_objects import write_all
from sloth.operations.scan.actions import _Scan
from sloth.security.find_ignored_source_ranges import GROUPS_SINCE, RULES, find_ignored_ranges
from sloth.security.finding_types import ScanReport
from tests.kube.addons.test_clouds import addon_spec, cluster_of, of, rendered, text
from tests.kube.addons.test_fit_cluster import kubeconfig_for
from tests.unit.health.views import lease

COVERS = (
    "sloth/security/find_ignored_source_ranges.py",
    "sloth/health/load_balancers.py",
    "sloth/operations/backup/namespace/build_restore_manifests.py",
    "sloth/operations/backup/namespace/plan_restore.py",
    "sloth/operations/backup/namespace/check_load_balancer_ip_ranges.py",
    "sloth/operations/backup/namespace/write_objects.py",
    "sloth/operations/scan/actions.py",
)

KINDS = ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding")
OFFICE = "10.20.0.0/16"
BEFORE, SINCE, AFTER = (f"2027-01-0{day}T00:00:00Z" for day in (1, 2, 3))
NLB = {"aws-load-balancer-type": "nlb"}
HIDING = NLB | {"aws-load-balancer-target-group-attributes": "preserve_client_ip.enabled=false"}
OWN_GROUPS = {"aws-load-balancer-security-groups": "sg-1"}
TLS = {"aws-load-balancer-ssl-cert": "arn"}
ANNOTATED = {"load-balancer-source-ranges": OFFICE}
OFF = "aws-ccm without groups"


def service(annotations, *ranges, created=AFTER, **spec):
    prefixed = {f"service.beta.kubernetes.io/{key}": value for key, value in annotations.items()}
    meta = {"name": "ranges", "namespace": "default", "annotations": prefixed, "creationTimestamp": created}
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}], "loadBalancerSourceRanges": list(ranges), **spec}
    return {"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec}


HARMLESS = [service({}), service(HIDING), service(HIDING, OFFICE, "0.0.0.0/0"), service(HIDING, OFFICE, loadBalancerClass="a/b")]
HARMLESS.append(service({}, type="ClusterIP"))
# Controller -> new Services whose ranges it would ignore, and those whose ranges hold.
CASES = {
    "aws-ccm": (
        [service(OWN_GROUPS, OFFICE), service(HIDING | OWN_GROUPS | ANNOTATED)],
        [service({}, OFFICE), service(HIDING, OFFICE), service(OWN_GROUPS | {"aws-load-balancer-type": "external"}, OFFICE)],
    ),
    OFF: (
        [service(HIDING, OFFICE), service(HIDING | ANNOTATED), service(HIDING | TLS, OFFICE)],
        [service({}, OFFICE), service(TLS, OFFICE), service(NLB | TLS, OFFICE), service(HIDING | TLS)],
    ),
    "hcloud-ccm": ([service({}, OFFICE), service(ANNOTATED)], []),
    "digitalocean-ccm": ([service(ANNOTATED)], [service({}, OFFICE), service(ANNOTATED, OFFICE)]),
    "azure-ccm": ([service(ANNOTATED)], [service({}, OFFICE)]),
}


def objects_of(case):
    addon = case.split()[0]
    return rendered(cluster_of(text(addon_spec(addon, **({"securityGroups": True} if case == "aws-ccm" else {})))))[addon]


def refusal(write, item):
    try:
        write(item, "default", dry_run=True)
    except SlothError as error:
        return f"{error} {error.detail}"
    return ""


@contextmanager
def policy_of(client, case):
    objects = of(objects_of(case), *KINDS)
    for item in objects:
        client.create(item)
    try:
        await_verdict(client, CASES[case][0][0], is_refused=True)
        yield
    finally:
        for item in objects:
            client.delete(item["kind"].lower(), item["metadata"]["name"])
        await_verdict(client, CASES[case][0][0], is_refused=False)


def await_verdict(client, item, *, is_refused):
    """Wait for the API server, which loads policies in the background."""
    deadline = time.monotonic() + 60
    while bool(refusal(client.create, item)) != is_refused and time.monotonic() < deadline:
        time.sleep(0.2)


def findings(answer):
    facts = {"cp-1": Facts(values={BALANCERS: answer})}
    view = View(leases=[lease("cp-1", 1)], running=frozenset(), version="", now=0, facts=facts, addons={"aws-ccm": "v1"})
    return [(each.code, each.subject) for each in (*check_addresses(view), *check_source_ranges(view))]


@pytest.fixture
def client(real_server):
    with Client(real_server.connection) as client:
        yield client


@pytest.mark.parametrize("case", CASES)
def test_ignored_ranges_are_found(case):
    ignored, holding = CASES[case]
    for item in (*ignored, *holding, *HARMLESS):
        assert bool(list(find_ignored_ranges([item], [case.split()[0]], "" if case == OFF else SINCE))) == (item in ignored), item
    assert RULES.keys() <= CASES.keys()


def test_a_network_load_balancer_from_before_the_groups_is_found():
    [found] = find_ignored_ranges(
        [service(HIDING, OFFICE, created=BEFORE), service(NLB, OFFICE, created=BEFORE)], ["aws-ccm"], SINCE
    )
    assert "create it again" in found.mend


@pytest.mark.parametrize("case", ["aws-ccm", OFF])
def test_the_mark_exists_exactly_while_the_controller_creates_groups(case):
    maps = {(each["metadata"]["namespace"], each["metadata"]["name"]): each for each in of(objects_of(case), "ConfigMap")}
    is_managed = 'NLBSecurityGroupMode = "Managed"' in maps["aws-ccm", "config"]["data"]["aws.conf"]
    assert is_managed == (GROUPS_SINCE in maps) == (case != OFF)


def test_a_balancer_with_a_certificate_is_not_sent_to_the_groups_that_it_cannot_have():
    for since in ("", SINCE):
        [found] = find_ignored_ranges([service(HIDING | TLS, OFFICE, created=BEFORE)], ["aws-ccm"], since)
        assert "Classic" in found.mend


def test_without_the_value_the_controller_has_the_settings_of_earlier_releases():
    """Its pod restarts with any change of this text."""
    [config] = of(objects_of(OFF), "ConfigMap")
    assert config["data"]["aws.conf"].endswith("\nDisableSecurityGroupIngress = true\n")


@pytest.mark.parametrize("answer", ["failed", "since=failed", f"since={SINCE}\nfailed"])
def test_a_list_that_was_not_read_is_not_healthy(answer):
    assert findings(answer) == [("api-not-read", "")]


@pytest.mark.kube
@pytest.mark.parametrize("case", CASES)
def test_the_api_server_refuses_what_would_be_found_but_lets_an_older_service_change(client, case):
    ignored, holding = CASES[case]
    harmless = client.create(service({}) | {"metadata": {"name": "harmless"}}, "default")
    older = client.create(ignored[0] | {"metadata": ignored[0]["metadata"] | {"name": "older"}}, "default")
    try:
        with policy_of(client, case):
            for item in (*ignored, *holding, *HARMLESS):
                said = refusal(client.create, item)
                assert ("ranges" in said and "denied" in said and "error" not in said) if item in ignored else not said, said
            older["metadata"]["labels"] = {"team": "shop"}
            assert refusal(client.replace, older) == ""
            harmless["metadata"]["annotations"] = ignored[0]["metadata"]["annotations"]
            harmless["spec"]["loadBalancerSourceRanges"] = ignored[0]["spec"]["loadBalancerSourceRanges"]
            assert "denied" in refusal(client.replace, harmless)
            assert ("with a certificate" in refusal(client.create, service(NLB | TLS))) == (case == "aws-ccm")
    finally:
        for name in ("older", "harmless"):
            client.delete("services", name, "default")


@pytest.mark.kube
@pytest.mark.parametrize("case", CASES)
def test_a_service_with_ignored_ranges_is_restored_and_deleted(client, case):
    saved = deepcopy(CASES[case][0][0])
    saved["metadata"]["finalizers"] = ["service.kubernetes.io/load-balancer-cleanup"]
    entry = Entry(saved=saved, action="create", resource=client.resource("services"), manifest=build_restore_manifest(saved))
    with policy_of(client, case):
        by_velero = saved | {"metadata": saved["metadata"] | {"labels": {"velero.io/restore-name": "monday"}}}
        assert refusal(client.create, by_velero) == ""
        unannounced = replace(entry)
        write_all(client, [unannounced])
        assert unannounced.action == "fail" and "ranges" in unannounced.note, unannounced.note
        flag_ignored_source_ranges(client, [entry], [case.split()[0]])
        write_all(client, [entry])
        assert entry.action == "create" and "outside its source ranges" in entry.note, entry.note
        client.patch("services", "ranges", {"metadata": {"labels": {UNFINISHED: None}}}, "default", how="merge")
        client.delete("services", "ranges", "default")
        client.patch("services", "ranges", {"metadata": {"finalizers": None}}, "default", how="merge")
        assert client.look_up([(entry.resource, "default", "ranges")]) == [None]


@pytest.mark.kube
def test_a_balancer_that_hides_its_clients_cannot_be_made_to_look_safe(client):
    showing = NLB | {"aws-load-balancer-target-group-attributes": "preserve_client_ip.enabled=true"}
    hiding = service(HIDING)
    live = client.create(hiding | {"metadata": hiding["metadata"] | {"name": "hiding"}}, "default")

    def change(annotations, *ranges):
        wanted = service(annotations, *ranges)
        meta = live["metadata"] | {"annotations": wanted["metadata"]["annotations"]}
        return refusal(client.replace, live | {"metadata": meta, "spec": live["spec"] | wanted["spec"]})

    try:
        with policy_of(client, OFF):
            for annotations in (NLB, {}, {key: HIDING[key] for key in HIDING.keys() - NLB.keys()}):
                assert "still hide" in change(annotations) and "still hide" in change(annotations, OFFICE)
            assert (change(HIDING), change(showing, OFFICE)) == ("", "")
    finally:
        client.delete("services", "hiding", "default")


@pytest.mark.kube
def test_health_and_scan_name_a_balancer_that_is_older_than_the_groups(client, real_server, kubectl_path, tmp_path):
    async def scan():
        async with AsyncClient(real_server.connection) as own:
            run = _Scan(own, ScanReport(cluster="shop"))
            await run._check_source_ranges(await own.list("services", "default"), {"aws-ccm"})
            return [(each.check, each.subject, "older" in each.detail) for each in run.report.findings]

    client.create(service(HIDING, OFFICE), "default")
    try:
        for item in of(objects_of("aws-ccm"), "Namespace", "ConfigMap"):
            client.apply(item)
        (tmp_path / "kubeconfig").write_text(kubeconfig_for(real_server))
        kubectl = f"{kubectl_path} --kubeconfig {tmp_path}/kubeconfig --cache-dir {tmp_path}"
        answer = subprocess.check_output(["sh", "-c", build_balancers_query(kubectl)], text=True)
        assert answer.startswith(
            f"since={client.get('configmaps', 'security-groups', 'aws-ccm')['metadata']['creationTimestamp']}\n"
        )
        assert findings(answer) == [("source-ranges-ignored", "default/ranges")]
        assert asyncio.run(scan()) == [("exposure/source-ranges", "default/ranges", True)]
        live = client.get("services", "ranges", "default")
        new = Entry(saved=live, action="create", manifest=build_restore_manifest(live))
        in_place = replace(new, action="overwrite", live=live)
        flag_ignored_source_ranges(client, [new, in_place], ["aws-ccm"])
        assert (new.ignores_ranges, in_place.ignores_ranges) == (False, True), "only a new balancer gets a group"
    finally:
        client.delete("services", "ranges", "default")
        client.delete("configmaps", "security-groups", "aws-ccm")
