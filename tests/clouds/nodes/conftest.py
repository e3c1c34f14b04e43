import sys
from contextlib import closing

import pytest

from sloth.pulumi.install import install_pulumi_cli
from tests.clouds.nodes.shop import Shop
from tests.clouds.runs.bed import Forks, bed
from tests.providers.namespace import require_no_route


@pytest.fixture(scope="package")
def any_shop(tmp_path_factory):
    require_no_route()
    install_pulumi_cli()
    folder = tmp_path_factory.mktemp("nodes") / "user"
    with closing(Forks([sys.executable, "-m", "tests.clouds.nodes.driver"])) as forks, bed(folder, forks) as made:
        yield Shop(made)


@pytest.fixture
def shop(any_shop):
    """work-1 is in fsn1, and work-2 in nbg1."""
    any_shop.reset()
    return any_shop


@pytest.fixture
def small_shop(any_shop):
    """work-1 in fsn1 is the only worker."""
    any_shop.reset(count=1)
    return any_shop
