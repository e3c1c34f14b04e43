"""Turns the subclasses of `Life` into tests."""

import pytest

pytest.register_assert_rewrite("tests.providers.life")


def pytest_configure(config):
    # The SDKs warn of their own deprecated parts while they load.
    config.addinivalue_line("filterwarnings", r"ignore:[a-z]+\.\S+ has been deprecated in favor of:DeprecationWarning")


def pytest_generate_tests(metafunc):
    if metafunc.cls and "change" in metafunc.fixturenames:
        metafunc.parametrize("change", metafunc.cls.changes)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    """Move the end of a life behind the tests of its subclass, ordered by name: pytest puts inherited tests first."""
    report = yield
    if isinstance(collector, pytest.Class):
        report.result.sort(key=lambda item: item.name if item.name.startswith("test_finally") else "")
    return report
