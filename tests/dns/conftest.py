"""One DNS service for each test."""

import pytest

from tests.dns.cloudflare import cloudflare
from tests.dns.servers import KEY, bind, powerdns

SERVICES = {"bind": bind, "powerdns": powerdns, "cloudflare": cloudflare}


def pytest_itemcollected(item):
    # octoDNS's providers use parts of octoDNS that it has deprecated, and never close their HTTP sessions.
    item.add_marker(pytest.mark.filterwarnings("ignore::DeprecationWarning", "ignore::ResourceWarning"))


@pytest.fixture(params=SERVICES)
def service(request, tmp_path_factory, monkeypatch):
    monkeypatch.setenv("DNS_KEY", KEY)
    monkeypatch.setenv("no_proxy", "*")
    with SERVICES[request.param](tmp_path_factory.mktemp("dns")) as found:
        yield found
