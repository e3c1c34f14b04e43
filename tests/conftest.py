"""Shared by all tests: the `--update-golden` switch, and that Ctrl-C works."""

from __future__ import annotations

import gc
import os
import signal
import sys
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

import hypothesis
import pytest
import typer.testing
from hypothesis.internal.conjecture import providers as hypothesis_providers

from sloth.cluster.change import check_public_site_access
from sloth.errors import ConnectError
from sloth.model import hide_secret_env_variables, secret
from sloth.runtime import fetch_cloud_prices
from sloth.ssh.step_batch_session import SshTransport
from tests.goyaml import GoYaml
from tests.runner.progress import stretch_alarm
from tests.tools import require, system

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    # A shell starts background jobs so (POSIX sh, 2.11), and children inherit it: Ctrl-C would be tried in vain.
    signal.signal(signal.SIGINT, signal.default_int_handler)

# As in an activated environment: else sloth's hints have the path of its program.
os.environ["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"

# No test asks upstream for its newest patch, except those that serve it on loopback.
os.environ["SLOTH_VERSION_CHECK"] = "off"

# Without credentials, the clouds' libraries would ask this machine's metadata service.
os.environ.update(AWS_EC2_METADATA_DISABLED="true", NO_GCE_CHECK="true")
# The author of a change must be the same in a pipeline.
for _name in ("GITHUB_ACTIONS", "GITHUB_TRIGGERING_ACTOR", "GITEA_ACTIONS", "GITLAB_CI"):
    os.environ.pop(_name, None)
os.environ["LINODE_CONFIG"] = os.devnull  # not the developer's own login

# `up` would look up the made-up domains of sites, and request them.
check_public_site_access.resolve_hostname = lambda _name: []

# The command tree is the same for every call; building it takes 35 ms.
typer.main.get_command = typer.testing._get_command = cache(typer.main.get_command)


# With Python's default of 700, the collector spends much of a run on the clouds' SDKs and the collected tests.
gc.set_threshold(20_000)


def pytest_collection_finish() -> None:
    gc.freeze()


@pytest.fixture(scope="module", autouse=True)
def freeze_survivors() -> Iterator[None]:
    """Hide what a module imported and cached from later collections. Each would else take seconds by the end of a run."""
    yield
    gc.collect()
    gc.freeze()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--update-golden", action="store_true", help="write what was got into the golden files; review the diff")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "golden: uses the fixture of that name; `make docs` runs these")


def pytest_itemcollected(item: pytest.Function) -> None:
    if "golden" in item.fixturenames:
        item.add_marker("golden")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Examples of a property run the same lines again and again: measuring them takes long and tells nothing new."""
    for item in items:
        if item.get_closest_marker("hypothesis"):
            item.add_marker("no_cover")


@pytest.hookimpl(wrapper=True, optionalhook=True)
def pytest_timeout_set_timer(settings):
    """Give a test more time on a busy machine."""
    before = signal.getsignal(signal.SIGALRM)
    result = yield
    if signal.getsignal(signal.SIGALRM) is not before:  # outside the main thread, the plugin sets no alarm
        stretch_alarm(settings.timeout)
    return result


def pytest_runtest_setup(item: pytest.Item) -> None:
    for marker in item.iter_markers("needs"):
        for program in marker.args:
            system(program, program) if program in ("socat", "jq") else require(program)


@pytest.fixture(autouse=True)
def secrets_of_a_test_are_not_masked_in_the_next() -> Iterator[None]:
    """A property may make any text a secret, `https://` too."""
    known, heads = set(secret._known), {head: list(forms) for head, forms in secret._by_head.items()}
    yield
    if len(secret._known) != len(known):
        secret._known.intersection_update(known)
        secret._by_head.clear()
        secret._by_head.update(heads)
        secret._mask_for_owner.cache_clear()


@pytest.fixture(autouse=True)
def passphrases_of_a_test_are_not_withheld_for_the_next() -> Iterator[None]:
    """A test that runs the command line's entry in this process moves them out of the environment, past `monkeypatch`."""
    before = {name: os.environ[name] for name in hide_secret_env_variables.VARIABLES if name in os.environ}
    yield
    os.environ.update({name: value for name, value in before.items() if name in hide_secret_env_variables._withheld})
    hide_secret_env_variables._withheld.clear()


WITHOUT_HOSTS = tuple(
    f"tests/{name}/" for name in ("unit", "cli", "compat", "contract", "fleet", "web/api", "assistant/unit", "applications/unit")
)


@pytest.fixture(autouse=True)
def made_up_hosts_are_not_dialled(request: pytest.FixtureRequest) -> Iterator[None]:
    """Every run asks its control plane for the state, also at the addresses of an example."""

    def open_on_loopback(transport, login, real=SshTransport.open):
        first = login
        while first.bastion:
            first = first.bastion
        if not first.address.startswith(("127.", "localhost", "::1")):
            raise ConnectError("connect/unreachable", f"{login.node} does not respond", where=login.node, hint="sloth status")
        return real(transport, login)

    with pytest.MonkeyPatch.context() as patch:
        if request.node.nodeid.startswith(WITHOUT_HOSTS) and not request.node.nodeid.startswith("tests/unit/ssh/"):
            patch.setattr(SshTransport, "open", open_on_loopback)
        yield


def download_on_loopback(url, headers, real=fetch_cloud_prices._download_json):
    if not url.startswith("http://127.0.0.1:"):
        raise ConnectionRefusedError(url)
    return real(url, headers)


fetch_cloud_prices._download_json = (
    download_on_loopback  # child processes have an attached plugin, and so ask no public list either
)


@pytest.fixture(autouse=True)
def prices_of_a_test_are_not_known_in_the_next() -> None:
    fetch_cloud_prices._known.clear()


@pytest.fixture(scope="session")
def go_yaml(tmp_path_factory: pytest.TempPathFactory) -> Iterator[GoYaml]:
    """Kubernetes' own YAML readers."""
    require("go")
    made = GoYaml(tmp_path_factory.mktemp("goyaml"))
    yield made
    made.close()


@pytest.fixture
def golden(request: pytest.FixtureRequest) -> Callable[[Path, str], None]:
    """`golden(path, text)` asserts that the file holds exactly this text."""

    def check(path: Path, text: str) -> None:
        if request.config.getoption("--update-golden"):
            path.write_text(text, "utf-8")
        assert path.exists(), f"{path.name} is missing: run pytest --update-golden and review it"
        assert text == path.read_text("utf-8")

    return check


# A property's examples may start processes, on a machine that does other things too: time is no part of what they say.
# The examples are the same in every run, so that what was green stays green; `make explore` looks at new ones.
quiet = hypothesis.settings(deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow])
hypothesis.settings.register_profile("sloth", quiet, derandomize=True)
hypothesis.settings.register_profile("explore", quiet, derandomize=False, max_examples=1000, print_blob=True)
hypothesis.settings.load_profile("explore" if os.environ.get("SLOTH_EXPLORE") else "sloth")
if not os.environ.get("SLOTH_EXPLORE"):
    # Else Hypothesis parses every imported module for constants to draw. That is slow, and any edit changes the examples.
    hypothesis_providers.is_local_module_file = lambda _path: False
