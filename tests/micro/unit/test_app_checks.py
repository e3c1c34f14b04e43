"""What `deploy` says of an ASGI app below a prefix, or behind a gateway whose pods it may not find."""

import pytest

from sloth.errors import ConfigError
from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.route_types_and_checks import PEERS_VARIABLE, PREFIX_ANNOTATION
from sloth.operations.micro.deployment.build_and_find_gateway import InstalledGateway
from sloth.operations.micro.deployment.check_asgi_apps_under_prefix import check_prefixed_apps
from sloth.operations.micro.deployment.sharing_checks import warn_of_gateway_omissions
from sloth.operations.micro.load_project import Described
from tests.micro.envoy import route
from tests.micro.unit.test_own_broker import create_release, create_target


def release_app(prefix="/staging", is_guest=True, **settings):
    release = create_release(**settings)
    release.prefix = prefix
    release.services = [Described(name="pets", target="pets:app", is_guest=is_guest, routes=(route("GET /a", auth="jwt"),))]
    return release


def running(notes):
    return create_target({"services": [{"metadata": {"name": "pets", "annotations": notes}}]})


@pytest.mark.parametrize("target", [create_target({}), running({})])
def test_an_app_gets_a_prefix_only_with_consent(target):
    with pytest.raises(ConfigError) as raised:
        check_prefixed_apps(release_app(), target)
    assert raised.value.code == "micro/stripped-prefix"
    for release in (release_app(accept_stripped_prefix=True), release_app(""), release_app(is_guest=False)):
        check_prefixed_apps(release, target)
        assert not release.warnings


@pytest.mark.parametrize("target", [None, running({PREFIX_ANNOTATION: "/staging"})])
def test_an_export_and_an_app_that_has_its_prefix_get_a_warning(target):
    release = release_app()
    check_prefixed_apps(release, target)
    assert "host name" in release.warnings[0]


@pytest.mark.parametrize(
    ("is_readable", "options", "count"),
    [(False, {}, 1), (True, {}, 0), (False, {"is_guest": False}, 0), (False, {"env": {PEERS_VARIABLE: "192.0.2.1"}}, 0)],
)
def test_a_gateway_that_the_user_cannot_read_gets_a_warning(is_readable, options, count):
    release = release_app(**options)
    warn_of_gateway_omissions(release, InstalledGateway("edge", "edge", GatewaySettings() if is_readable else None))
    assert len(release.warnings) == count
