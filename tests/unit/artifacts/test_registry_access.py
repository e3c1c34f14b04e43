"""Logins and mirrors of registries."""

import json
import os
from pathlib import Path

import pytest

from sloth.artifacts.http_download import Http, Refused
from sloth.artifacts.registry_mirrors_and_auth import Registries
from sloth.artifacts.registry_pull import pull_image_archive
from sloth.model.secret import Reference, Secret, mask
from sloth.model.spec import RegistryLogin
from tests.internet import HUB, HUB_AUTH, HUB_BLOBS, MIRROR, basic
from tests.unit.artifacts.web import running

BUSYBOX, HUB_KEY = "docker.io/library/busybox:1", "https://index.docker.io/v1/"
PASSWORD, IDENTITY = "pass:wörd-of-ann", "identity-of-ann"
ANN = basic("ann", PASSWORD)
STORED = {"auth": ANN.removeprefix("Basic ")}


@pytest.fixture
def notes():
    return []


@pytest.fixture
def run(internet, tmp_path, notes):
    """Pull images with that configuration of Docker; return the users that Docker Hub saw."""
    internet.accounts = {ANN: "ann", IDENTITY: "ann"}

    def call(config, *refs, **more):
        folder = Path(os.environ["DOCKER_CONFIG"])
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "config.json").write_text(config if isinstance(config, str) else json.dumps(config))
        registries = Registries(note=notes.append, **more)
        for ref in refs or [BUSYBOX]:
            pull_image_archive(ref, tmp_path / "image.tar", http=Http(pause=0), arch="amd64", registries=registries)
        return {each.authorization.removeprefix("Bearer ") for each in internet.requests if each.host == HUB} - {""}

    return call


@pytest.fixture
def helper(tmp_path, monkeypatch):
    """Install `docker-credential-test`, which knows Docker Hub only (docker/docker-credential-helpers, README.md)."""
    program = tmp_path / "bin/docker-credential-test"
    program.parent.mkdir()
    monkeypatch.setenv("PATH", f"{program.parent}{os.pathsep}{os.environ['PATH']}")

    def install(username, secret):
        answer = json.dumps({"ServerURL": HUB_KEY, "Username": username, "Secret": secret})
        program.write_text(
            f'#!/bin/sh\necho "$*" >>{tmp_path}/calls\n[ "$1 $(cat)" = "get {HUB_KEY}" ] && exec printf %s \'{answer}\'\n'
            "echo credentials not found in native keychain; exit 1\n"
        )
        program.chmod(0o755)

    return install


def receivers(internet):
    """The hosts that were sent one of Ann's credentials."""
    return {each.host for each in internet.requests if each.authorization == ANN or IDENTITY in each.body + each.path}


@pytest.mark.parametrize(
    "auths",
    [
        {HUB_KEY: STORED},
        {"docker.io": STORED},
        {HUB_KEY: {"auth": f"{STORED['auth'][:8]}\n{STORED['auth'][8:]}\n"}},
        {HUB_KEY: {"username": "ann", "password": PASSWORD}},
        {HUB_KEY: {"auth": "dXNlcjo=", "identitytoken": IDENTITY}},
        {f"{HUB_KEY}access-token": {"auth": "b3RoZXI6dG9rZW4="}, HUB_KEY: STORED},
    ],
)
def test_login_in_the_file_goes_to_the_token_server_only(run, internet, auths):
    assert run({"auths": auths}, BUSYBOX, "registry.k8s.io/pause:3") == {"ann"}
    assert receivers(internet) == {HUB_AUTH}
    assert {each.host for each in internet.requests if each.authorization} <= {HUB, HUB_AUTH}


def test_default_folder_is_in_the_home(run, tmp_path, monkeypatch, internet):
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path / "home/.docker"))
    run({"auths": {HUB_KEY: STORED}}, "registry.k8s.io/pause:3")
    monkeypatch.delenv("DOCKER_CONFIG")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    pull_image_archive(BUSYBOX, tmp_path / "image.tar", http=Http(), arch="amd64")
    assert receivers(internet) == {HUB_AUTH}
    assert mask(f"{PASSWORD} {ANN}") == "*** Basic ***"


@pytest.mark.parametrize("answer", [("ann", PASSWORD), ("<token>", IDENTITY)])
@pytest.mark.parametrize("config", [{"credsStore": "test"}, {"credsStore": "absent", "credHelpers": {HUB_KEY: "test"}}])
def test_credential_helper_is_asked_once(run, helper, tmp_path, config, answer):
    helper(*answer)
    assert run({"auths": {HUB_KEY: {}}, **config}, BUSYBOX, "docker.io/library/redis:1") == {"ann"}
    assert (tmp_path / "calls").read_text() == "get\n"


@pytest.mark.parametrize(
    ("config", "note"),
    [
        ({"credsStore": "absent"}, "cannot run docker-credential-absent"),
        ('{"auths": ', "is not a valid Docker configuration"),
        ({"auths": {HUB_KEY: {"auth": "not base64"}}}, "is not a valid Docker configuration"),
        ({"auths": {HUB_KEY: {"username": "ann", "password": "expired"}}}, "docker.io rejected the login (HTTP status 401)"),
        ({"auths": {HUB_KEY: {"identitytoken": "expired"}}}, "docker.io rejected the login (HTTP status 400)"),
    ],
)
def test_unusable_login_is_reported_once_and_public_images_are_pulled(run, notes, config, note):
    assert run(config, BUSYBOX, "docker.io/library/redis:1") == {"anonymous"}
    assert [note in each for each in notes] == [True]


def test_login_of_another_registry_is_not_sent(run, internet):
    assert run({"auths": {"docker.io.example.com": STORED, "docker.io:5000": STORED}}) == {"anonymous"}
    assert receivers(internet) == set()


def test_login_of_the_spec_comes_before_dockers(run):
    logins = {"docker.io": RegistryLogin(username="ann", password=Reference(PASSWORD, Secret))}
    assert run({"auths": {HUB_KEY: {"username": "bob", "password": "of bob"}}}, logins=logins) == {"ann"}


def test_redirect_target_cannot_ask_for_the_login(run, internet):
    internet.refusals[HUB_BLOBS] = 401, {"WWW-Authenticate": f'Bearer realm="https://{MIRROR}/token"'}
    with pytest.raises(Refused):
        run({"auths": {HUB_KEY: STORED}})
    assert receivers(internet) == {HUB_AUTH}


def test_mirror_gets_its_own_login_and_the_registrys_name(run, internet):
    internet.mirror_login = ANN
    assert run({"auths": {MIRROR: STORED}}, mirrors={"docker.io": [f"https://{MIRROR}/"]}) == set()
    assert internet.requests[0].path == "/v2/library/busybox/manifests/1?ns=docker.io"


def test_mirror_never_gets_the_registrys_login(run, internet, helper, notes):
    helper("ann", PASSWORD)
    internet.mirror_login = ANN
    assert run({"credsStore": "test"}, mirrors={"docker.io": [f"https://{MIRROR}"]}) == {"ann"}
    assert receivers(internet) == {HUB_AUTH}
    assert notes == [f"the registry mirror {MIRROR} did not deliver {BUSYBOX}: HTTP status 401"]


def test_mirrors_are_tried_in_order_and_a_dead_one_only_once(run, internet, notes):
    with running() as gone:
        pass
    mirrors = {"docker.io": [gone.url, f"https://{MIRROR}/v2/hub"]}
    assert run({}, BUSYBOX, "docker.io/library/redis:1", mirrors=mirrors) == set()
    assert internet.requests[0].path.startswith("/v2/hub/library/busybox/")
    assert len(notes) == 1
