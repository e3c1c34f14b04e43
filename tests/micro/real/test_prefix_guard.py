"""Helm refuses a new prefix for an ASGI app, as `deploy` does."""

import subprocess

import pytest

from sloth.operations.micro.deployment.check_asgi_apps_under_prefix import render_prefix_guard
from tests.kube.addons.helm import helm
from tests.micro.unit.test_app_checks import release_app


@pytest.mark.parametrize(
    ("settings", "flags", "is_refused"),
    [
        ({}, ["--set=prefix=/staging"], True),
        ({}, [], False),
        ({}, ["--set=prefix=/staging", "--is-upgrade"], False),
        ({"accept_stripped_prefix": True}, ["--set=prefix=/staging"], False),
        ({"is_guest": False}, ["--set=prefix=/staging"], False),
    ],
)
def test_a_new_prefix_needs_consent(tmp_path, settings, flags, is_refused):
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    (tmp_path / "templates/services.yaml").write_text(render_prefix_guard(release_app("", **settings)))
    done = subprocess.run([f"{helm()}/helm", "template", tmp_path, *flags], capture_output=True, text=True, check=False)
    assert (done.returncode != 0, "accept_stripped_prefix" in done.stderr) == (is_refused, is_refused)
