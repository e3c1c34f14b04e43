"""external-dns: Ingresses and Services become records in moto's Route 53."""

import pytest

from tests.e2e.long.addons.lab import becomes
from tests.e2e.long.addons.servers import NO_METADATA

SPACE = "names"
# The addresses are only the text of records.
OBJECTS = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop, namespace: names, annotations: {external-dns.kubernetes.io/target: 192.0.2.1}}
spec:
  rules: [{host: www.shop.test}, {host: mail.shop.test}, {host: www.other.test}]
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: names, annotations: {external-dns.kubernetes.io/hostname: db.shop.test}}
spec: {type: ExternalName, externalName: 192.0.2.2}
"""
MAIL = {"Name": "mail.shop.test.", "Type": "A", "TTL": 300, "ResourceRecords": [{"Value": "192.0.2.25"}]}
FOREIGN = {"mail.shop.test.": "192.0.2.25"}


@pytest.fixture(scope="module")
def records(lab, aws):
    """Reads the address of each name in two zones."""
    values = {"accessKey": aws.access_key, "token": {"env": "SECRET_KEY"}, "zone": "shop.test"}
    container = {"name": "external-dns", "env": [{"name": "AWS_ENDPOINT_URL", "value": aws.url}, NO_METADATA]}
    patch = {"kind": "Deployment", "name": "external-dns", "patch": {"spec": {"template": {"spec": {"containers": [container]}}}}}
    with aws.client("route53") as dns:
        zones = [
            dns.create_hosted_zone(Name=name, CallerReference=name)["HostedZone"]["Id"] for name in ("shop.test", "other.test")
        ]
        dns.change_resource_record_sets(
            HostedZoneId=zones[0], ChangeBatch={"Changes": [{"Action": "CREATE", "ResourceRecordSet": MAIL}]}
        )

        def read():
            found = [each for zone in zones for each in dns.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]]
            return {each["Name"]: each["ResourceRecords"][0]["Value"] for each in found if each["Type"] == "A"}

        with lab.namespace(SPACE), lab.installed("external-dns", values=values, patches=[patch]):
            yield read


def test_names_of_the_zone_get_records_and_those_of_others_stay(lab, records):
    lab.apply(OBJECTS)
    becomes(records, {**FOREIGN, "www.shop.test.": "192.0.2.1", "db.shop.test.": "192.0.2.2"})


def test_after_an_upgrade_it_still_owns_its_records(lab, records):
    lab.upgrade("external-dns")
    lab.apply(OBJECTS.replace("192.0.2.1", "192.0.2.3"))
    lab.kubectl("delete", "service", "db", "-n", SPACE)
    becomes(records, {**FOREIGN, "www.shop.test.": "192.0.2.3"})


def test_without_a_zone_it_serves_all(lab, records):
    lab.configure("external-dns", zone="")
    becomes(records, {**FOREIGN, "www.shop.test.": "192.0.2.3", "www.other.test.": "192.0.2.3"})


def test_a_removal_keeps_the_records(lab, records):
    lab.remove("external-dns")
    assert records().keys() == {*FOREIGN, "www.shop.test.", "www.other.test."}
