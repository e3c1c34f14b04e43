"""The API's name at BIND, PowerDNS and a fake of Cloudflare, through the real octoDNS."""

import base64
import logging
from contextlib import suppress
from dataclasses import replace

import dns.query
import dns.tsigkeyring
import dns.update
import pytest
from octodns_bind import Rfc2136Provider

from sloth.dns.publish_api_records import OctoDns
from sloth.errors import SlothError
from sloth.model.api_dns_record_types import NamePlan
from tests.dns.servers import KEY, ZONE

NAME = NamePlan(cluster="shop", host=f"api.{ZONE}", zone=ZONE, ttl=60, targets=("192.0.2.1", "192.0.2.2", "2001:db8:0::1"))
ALIAS = replace(NAME, targets=("LB.example.net",))


def only(*names):
    return pytest.mark.parametrize("service", names, indirect=True)


@pytest.fixture
def zone(service):
    yield OctoDns(service.provider, service.options)
    assert (service.ask("www", "A"), service.ask("noted", "TXT")) == (["192.0.2.80"], ["of somebody else"])


def fail(work):
    with pytest.raises(SlothError) as caught:
        work()
    return caught.value


def add(service, *records):
    update = dns.update.UpdateMessage(ZONE, keyring=dns.tsigkeyring.from_text({"sloth": KEY}))
    for label, kind, value in records:
        update.add(label, 300, kind, value)
    assert dns.query.tcp(update, "127.0.0.1", port=service.port, timeout=30).rcode() == 0


def test_a_name_is_created_moved_and_deleted(service, zone):
    assert zone.differs(NAME) and service.ask("api", "A") == []
    assert zone.publish(NAME, None)
    assert (service.ask("api", "A"), service.ask("_sloth.api", "TXT")) == (["192.0.2.1", "192.0.2.2"], [NAME.mark])
    assert service.ask("api", "AAAA") == ["2001:db8::1"]
    assert not zone.differs(NAME) and not zone.publish(NAME, NAME)
    assert zone.publish(replace(NAME, targets=("192.0.2.3",)), NAME)
    assert (service.ask("api", "A"), service.ask("api", "AAAA")) == (["192.0.2.3"], [])
    assert zone.publish(None, NAME) and not zone.publish(None, NAME)
    assert (service.ask("api", "A"), service.ask("_sloth.api", "TXT")) == ([], [])


def test_addresses_become_a_cname_and_back(service, zone):
    zone.publish(NAME, None)
    zone.publish(ALIAS, NAME)
    assert (service.ask("api", "CNAME"), service.ask("api", "A")) == (["lb.example.net."], [])
    assert not zone.differs(ALIAS)
    zone.publish(NAME, ALIAS)
    assert (service.ask("api", "CNAME"), len(service.ask("api", "A"))) == ([], 2)


def test_a_former_name_is_deleted(service, zone):
    zone.publish(NAME, None)
    assert zone.publish(replace(NAME, host=ZONE), NAME)
    assert (service.ask("api", "A"), service.ask("_sloth.api", "TXT"), len(service.ask("", "A"))) == ([], [], 2)


def test_names_of_others_are_neither_changed_nor_deleted(service, zone):
    zone.publish(NAME, None)
    for theirs in (replace(NAME, host=f"www.{ZONE}"), replace(NAME, cluster="other", targets=("192.0.2.9",))):
        assert fail(lambda theirs=theirs: zone.differs(theirs)).code == "cloud/name-taken"
        assert fail(lambda theirs=theirs: zone.publish(theirs, None)).code == "cloud/name-taken"
        assert not zone.publish(None, theirs)
    assert (service.ask("api", "A"), service.ask("_sloth.www", "TXT")) == (["192.0.2.1", "192.0.2.2"], [])


def test_other_types_at_the_name_stay(service, zone):
    noted = replace(NAME, host=f"noted.{ZONE}")
    assert zone.publish(noted, None) and zone.publish(None, noted)


@only("bind")
def test_a_cname_that_the_server_ignores_is_an_error(zone):
    assert fail(lambda: zone.publish(replace(ALIAS, host=f"noted.{ZONE}"), None)).code == "dns/not-applied"


@only("bind")
def test_a_name_in_a_delegated_zone_is_refused(service, zone):
    add(service, ("shop", "NS", "ns.example.net."))
    for host in (f"shop.{ZONE}", f"api.shop.{ZONE}"):
        assert f"zone: shop.{ZONE}" in fail(lambda host=host: zone.publish(replace(NAME, host=host), None)).hint
    assert zone.publish(replace(NAME, host=f"workshop.{ZONE}"), None)


@only("bind")
@pytest.mark.parametrize(
    "record",
    [
        ("*", "A", "192.0.2.9"),
        ("old", "HINFO", "a b"),
        ("@", "MX", "0 ."),
        ("mail", "TXT", r'"v=DKIM1; k=rsa" "\195\164\"" ""'),
        ("@", "CAA", '0 issue "ca.example.net; account=1"'),
        ("@", "HTTPS", '1 . alpn="h2,h3"'),
        (r"My\032Printer._ipp._tcp", "SRV", "0 0 631 www"),
        ("here", "LOC", "52 N 4 E 0m"),
        ("xn--ls8h", "AAAA", "2001:db8::9"),
        ("smile", "CNAME", "xn--ls8h.example.net."),
        ("xn--ls8h", "NS", "ns.xn--ls8h.example.net."),
    ],
    ids=lambda record: record[1],
)
def test_unusual_records_of_others_are_no_obstacle(service, zone, record):
    add(service, record)
    assert zone.publish(NAME, None) and not zone.differs(NAME) and zone.publish(None, NAME)


def test_no_zone_is_created(service, zone):
    elsewhere = replace(NAME, host="api.example.net", zone="example.net")
    expected = "dns/provider-failed" if service.provider == "rfc2136" else "dns/no-zone"  # there, a refused transfer
    assert [fail(lambda: zone.publish(elsewhere, None)).code for _ in range(2)] == [expected] * 2


def test_a_wrong_key_is_in_no_error_and_no_log(service, monkeypatch, caplog):
    caplog.set_level(logging.DEBUG)
    wrong = base64.b64encode(b"not the key of this server 12345").decode()
    for value in (wrong, f"{wrong}\nand a second line"):  # the HTTP library quotes a header that it refuses
        monkeypatch.setenv("DNS_KEY", value)
        error = fail(lambda: OctoDns(service.provider, service.options).publish(NAME, None))
        assert error.code == "dns/provider-failed" and error.detail and error.__suppress_context__
        assert wrong[:20] not in f"{error.as_dict()}{caplog.text}"


@only("cloudflare")
def test_several_host_names_are_refused(zone):
    assert fail(lambda: zone.publish(replace(NAME, targets=("a.example.net", "192.0.2.1")), None)).code == "dns/several-names"


@only("cloudflare")
def test_a_zone_without_records_is_not_taken_for_a_missing_one(service):
    service.records.clear()
    assert OctoDns(service.provider, service.options).publish(NAME, None)


@only("cloudflare")
@pytest.mark.parametrize("writes", range(4))
def test_an_interrupted_run_leaves_no_address_without_its_mark(service, zone, writes):
    name, others = replace(NAME, host=f"0.{ZONE}"), {key: dict(each) for key, each in service.records.items()}
    for wanted, before in ((name, None), (None, name)):
        service.writes_left = writes
        with suppress(SlothError):
            zone.publish(wanted, before)
        assert service.ask("_sloth.0", "TXT") or not service.ask("0", "A") + service.ask("0", "AAAA")
        service.writes_left = -1
        assert zone.publish(wanted, before)
    assert service.records == others


@only("bind")
def test_a_provider_by_its_class(service):
    options = {**service.options, "key_algorithm": "hmac-sha256"}
    assert OctoDns("octodns:octodns_bind.Rfc2136Provider", options).publish(NAME, None)
    assert len(service.ask("api", "A")) == 2


@only("bind")
def test_providers_that_write_whole_zones_are_given_the_records_of_others(zone, monkeypatch):
    given, apply = [], Rfc2136Provider._apply
    monkeypatch.setattr(Rfc2136Provider, "_apply", lambda self, plan: given.append(plan.desired) or apply(self, plan))
    zone.publish(NAME, None)
    assert [{"", "ns", "www", "noted"} <= {record.name for record in each.records} for each in given] == [True, True]


def test_a_provider_that_would_overwrite_a_zone_unread_is_refused(tmp_path):
    file, text = tmp_path / f"{ZONE}.", "@ 300 IN SOA ns admin 1 3600 600 86400 60\n@ 300 IN NS ns\nwww 300 IN A 192.0.2.80\n"
    file.write_text(text)
    blind = OctoDns("octodns:octodns_bind.ZoneFileProvider", {"directory": str(tmp_path)})
    assert fail(lambda: blind.publish(NAME, None)).code == "dns/no-zone" and file.read_text() == text


@only("cloudflare")
def test_comments_and_tags_stay_and_the_proxy_goes(service, zone):
    def addresses():
        return [record for record in service.records.values() if record["name"] == NAME.host]

    zone.publish(NAME, None)
    for record in addresses():
        record.update(comment="ask ops", tags=["team:ops"])
    assert not zone.differs(NAME)
    for record in addresses():
        record.update(proxied=True, ttl=1)
    assert zone.publish(replace(NAME, targets=("192.0.2.3",)), NAME)
    [record] = addresses()
    assert [record[key] for key in ("comment", "tags", "proxied", "ttl")] == ["ask ops", ["team:ops"], False, 60]
