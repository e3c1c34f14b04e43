"""sealed-secrets: what `kubeseal` encrypts becomes a Secret, as long as the cluster has the key."""

import base64
import json
import subprocess

import pytest

from tests.e2e.long.addons.lab import becomes
from tests.e2e.long.addons.programs import KUBESEAL

SPACE = "sealed"
PASSWORD = base64.b64encode(b"correct horse").decode()


@pytest.fixture(scope="module")
def sealed(lab):
    """Name -> a SealedSecret for the key of the first installation."""
    with lab.installed("sealed-secrets"), lab.namespace(SPACE):
        yield {name: seal(lab, name) for name in ("first", "upgraded", "reinstalled")}


def seal(lab, name):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": SPACE}, "data": {"key": PASSWORD}}
    command = [KUBESEAL.build(), "--kubeconfig", lab.folder / "kubeconfig"]
    done = subprocess.run(command, input=json.dumps(secret), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def has_secret(lab, name):
    becomes(lambda: lab.get("secret", name, "-n", SPACE)["data"], {"key": PASSWORD})


def test_a_sealed_secret_becomes_a_secret(lab, sealed):
    assert PASSWORD not in sealed["first"]
    lab.apply(sealed["first"])
    has_secret(lab, "first")


def test_an_upgrade_keeps_the_key(lab, sealed):
    lab.upgrade("sealed-secrets")
    lab.apply(sealed["upgraded"])
    has_secret(lab, "upgraded")


def test_a_removal_keeps_the_secrets_and_the_key(lab, sealed):
    lab.remove("sealed-secrets")
    has_secret(lab, "first")
    lab.install("sealed-secrets")
    lab.apply(sealed["reinstalled"])
    has_secret(lab, "reinstalled")
