"""The template `home`, and the mistakes that its addresses and values invite."""

import base64

import pytest

from sloth.catalogue.notices import addon_warnings
from sloth.config.load import load
from sloth.config.templates import first_spec
from sloth.errors import ManyErrors, SlothError

RANGE = "192.0.2.210-192.0.2.219"


def load_edited(old, new):
    text = first_spec("home", "home")
    assert old in text
    return load(["spec"], texts={"spec": text.replace(old, new).encode()}).spec


@pytest.mark.parametrize(
    ("addresses", "taken"),
    [
        (RANGE, []),
        ('"2001:db8::/120"', []),
        ("192.0.2.200-192.0.2.219", ["192.0.2.200 (the virtual IP)"]),
        ("192.0.2.12/31", ["192.0.2.12 (node-b), 192.0.2.13 (node-c)"]),
    ],
)
def test_addresses_with_another_use_are_named(addresses, taken):
    warnings = addon_warnings(load_edited(RANGE, addresses), "v1.36.3")
    assert [text.partition(":")[0] for text in warnings] == [f"addon metallb can take away {text}" for text in taken]


def test_an_acme_servers_authority_is_a_certificate_in_base64():
    bundle = base64.b64encode(b"-----BEGIN CERTIFICATE-----\nMIIB\n").decode()
    load_edited("# email: you@example.com", f"caBundle: {bundle}")
    with pytest.raises((SlothError, ManyErrors), match="caBundle"):
        load_edited("# email: you@example.com", "caBundle: ca.pem")
