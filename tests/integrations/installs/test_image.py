"""The container image of a release, run as docs/reference/install.md says."""

import json
import os
import secrets
import shutil
import socket
import sysconfig
from pathlib import Path

import pytest
import yaml

from sloth import registry
from sloth.model.common_command_options import Options
from sloth.operations.mirror.actions import create_mirror
from tests.cli.pipeline import Pipeline
from tests.integrations.installs.conftest import run, timed
from tests.packaging.released import VERSION
from tests.ssh.conftest import make_document
from tests.ssh.lab import Host, read_public
from tests.unit.providers.local.conftest import part
from tools.release.git import ROOT, git

IMAGE = f"sloth-kubernetes:{VERSION}"
SOCKET = Path("/var/run/docker.sock")
USER = os.getuid() or 4321  # not the image's own, and without a name there
OFFLINE = ("docker", "run", "--rm", "--network", "none")
pytestmark = pytest.mark.timeout(3600)
# Every program and question of the three clouds, on the SDKs' mock monitor and the fakes of tests/clouds.
CLOUDS = """
import inspect, obstore, pulumi.automation, google.auth.transport.requests, botocore.session
inspect.getsourcefile = lambda thing: f"/source/{thing.__module__.replace('.', '/')}.py"  # the fakes read the SDKs' source
from sloth import registry
from sloth.clouds.choose_size_location_image import catalogue_request
from sloth.pulumi import plugins, stack
from tests.clouds import graph, specs
for cloud in map(registry.provider, ("aws", "gcp", "hcloud")):
    plan = specs.whole(cloud)
    spec = specs.spec(cloud, plan)
    assert plugins.version(cloud.sdk) and graph.graph(cloud, plan).resources
    offer = graph.asked(cloud, lambda: cloud.catalogue(spec, catalogue_request(cloud, spec)))
    assert offer.images and not offer.untold
    assert not any(found.machine for found in graph.asked(cloud, lambda: cloud.survey(spec)))
import pulumi_aws, sloth.distributions.gke.program, sloth.providers.gcp.dns
assert pulumi_aws.eks.Cluster and botocore.session.Session().get_service_model("eks")
print(pulumi_aws.route53.Record.__name__)
"""
READ_ALIAS = """
from sloth.api import Destination, read_config
config = read_config(Destination("rack1"))
print(config.address, config.port, config.user)
"""


@pytest.fixture(scope="module", autouse=True)
def loaded(dist):
    [archive] = dist.glob("*.image.tgz")
    assert archive.name in (dist / "SHA256SUMS").read_text()
    try:
        with timed("docker load"):
            run("docker", "load", "--input", archive)
            assert run(*OFFLINE, IMAGE, "sloth", "--version") == f"sloth {VERSION}\n"
        yield
    finally:
        run("docker", "image", "rm", IMAGE)


def test_it_is_small_not_root_and_has_the_manual():
    size = int(run("docker", "image", "inspect", "--format", "{{.Size}}", IMAGE))
    print(f"\nimage: {size / 1e6:.1f} MB")
    assert size <= 450e6  # without trim.sh, the SDKs of AWS and Google add 500 MB
    assert run(*OFFLINE, IMAGE, "id", "-u") == "1000\n"
    run(*OFFLINE, IMAGE, "ls", "/opt/sloth/share/man/man1/sloth.1", "/opt/sloth/share/bash-completion/completions/sloth")


def test_the_trimmed_sdks_have_all_that_the_clouds_use():
    volumes = ["-v", f"{ROOT / 'tests'}:/work/tests:ro", "-v", f"{sysconfig.get_path('purelib')}:/source:ro"]
    assert run(*OFFLINE, *volumes, IMAGE, "/opt/sloth/bin/python", "-c", CLOUDS) == "Record\n"


def test_gitlab_template_runs_in_it(tmp_path):
    """The job's clone belongs to root and is open to all, as GitLab's Docker executor leaves it."""
    project = tmp_path / "project"
    project.mkdir()
    shutil.copy(ROOT / "templates/specs/demo.yaml", project / "sloth.yaml")
    with (project / "sloth.yaml").open("a") as spec:
        spec.write("  state: s3://clusters/prod?endpoint=http://127.0.0.1:9\n")
    run(
        "sh",
        "-ec",
        "git init -qb main; git remote add origin .; git add .\n"
        "git -c user.name=t -c user.email=t@example.com commit -qm a; chmod -R 777 .",
        cwd=project,
    )
    forge = Pipeline(project, None, tmp_path / "runner")
    forge.place.chmod(0o777)
    (forge.place / "sloth").unlink()
    volumes = [f"--volume={path}:{path}" for path in (project, forge.place)]
    forge.container = ["docker", "run", "--rm", "--network=host", *volumes, f"--workdir={project}", IMAGE]
    template = yaml.safe_load((ROOT / "templates/ci/gitlab.yml").read_text())
    with forge.server:
        variables = {"SLOTH_COMMENT_TOKEN": "comment-token", "AWS_EC2_METADATA_DISABLED": "true", "SLOTH_VERSION_CHECK": "off"}
        code, told = forge.gitlab(template, "sloth-plan", fork=True, **variables)
        assert (code, "No plan was made" in forge.comments[0]["body"]) == (0, True), told
        forge.packages[f"/projects/5/packages/generic/sloth-plan/{git(project, 'rev-parse', 'HEAD:./')}/cluster.plan"] = b"{}"
        code, told = forge.gitlab(template, "sloth-apply", **variables)
    assert (forge.place / "change.plan").read_text() == "{}" and code and "not found" not in told, told


@pytest.fixture(scope="module")
def sshd(tmp_path_factory):
    """A real sshd on loopback. For the user `hop`, it serves a Git repository with the branch `served`."""
    host = Host(tmp_path_factory.mktemp("sshd"))
    try:
        # The host has no Git, so it replays the list of references that the real git-upload-pack prints.
        repository = tmp_path_factory.mktemp("repository")
        script = "git init -qb served; git -c user.name=t -c user.email=t@example.com commit -qm a --allow-empty"
        (host.folder / "references").write_text(run("sh", "-ec", f"{script}; git upload-pack --advertise-refs .", cwd=repository))
        (host.folder / "authorized/hop").write_text(f'command="cat /lab/references -" {read_public(host.key)}\n')
        yield host
    finally:
        host.close()


def write_ssh_directory(directory, sshd, uid):
    """Only the configuration knows the address, port and user of the aliases. The key and known hosts have default names."""
    directory.mkdir(mode=0o700)
    (directory / "config").write_text(
        f"Host rack1\n User free\nHost forge\n User hop\nHost behind\n User alice\n ProxyJump rack1\n"
        f"Host *\n HostName 127.0.0.1\n Port {sshd.port}\n BatchMode yes\n"
    )
    (directory / "known_hosts").write_text(f"[127.0.0.1]:{sshd.port} {read_public(sshd.host_key)}\n")
    shutil.copy(sshd.key, directory / "id_ed25519")
    run("chown", "-R", uid, directory)


# 0 and 65534 are in the image's passwd with other homes. GitHub's container jobs set HOME to /github/home.
@pytest.mark.parametrize("home_directory", ["/home/sloth", "/github/home"])
@pytest.mark.parametrize("uid", [501, 0, 1000, 65534])
def test_any_user_has_ssh_without_the_entry_point_or_a_writable_root(uid, home_directory, sshd, tmp_path):
    write_ssh_directory(tmp_path / "ssh", sshd, uid)
    options = ["--rm", "--detach", "--network=host", "--read-only", f"--user={uid}", f"--env=HOME={home_directory}"]
    options += ["--cap-drop=ALL", f"--volume={tmp_path / 'ssh'}:{home_directory}/.ssh:ro", "--entrypoint=sleep"]
    name = run("docker", "run", *options, IMAGE, "600").strip()

    def shell(script):
        return run("docker", "exec", name, "sh", "-ec", script)

    try:
        assert shell("ssh rack1 id -un; ssh behind id -un") == "free\nalice\n"
        assert "refs/heads/served" in shell("git ls-remote forge:repository")
        assert "free:" in shell("scp -O rack1:/etc/group /dev/shm/; cat /dev/shm/group")
        assert "ED25519" in shell(f"ssh-keygen -l -F '[127.0.0.1]:{sshd.port}'")
        assert "ED25519" in shell("ssh-agent -a /dev/shm/agent sh -ec 'ssh-add -q; ssh-add -l'")
        assert shell(f"/opt/sloth/bin/python -c '{READ_ALIAS}'") == f"127.0.0.1 {sshd.port} free\n"
        assert shell("stat -c '%a %u' /etc/passwd") == "644 0\n"
    finally:
        run("docker", "rm", "--force", name)


@pytest.mark.parametrize("uid", [501, 0, 65534])
def test_any_user_can_plan_through_an_alias(uid, sshd, tmp_path):
    write_ssh_directory(tmp_path / "ssh", sshd, uid)
    (tmp_path / "sloth.yaml").write_text(json.dumps(make_document({"name": "a", "address": "rack1"})))
    volumes = [f"--volume={tmp_path / 'ssh'}:/home/sloth/.ssh:ro", f"--volume={tmp_path / 'sloth.yaml'}:/work/sloth.yaml:ro"]
    command = ["docker", "run", "--rm", "--network=host", f"--user={uid}", "--env=SLOTH_VERSION_CHECK=off", *volumes, IMAGE]
    before = len(sshd.list_logins())
    with pytest.raises(AssertionError, match="rack-a: systemd does not run"):  # seen only after a login
        run(*command, "sloth", "plan")
    assert set(sshd.list_logins(before + 1)[before:]) == {"free"}


def test_ssh_names_what_it_needs_if_nothing_is_writable():
    with pytest.raises(AssertionError, match="ssh: user 501 needs a writable /dev/shm, /tmp or /home/sloth"):
        run(*OFFLINE, "--read-only", "--ipc=none", "--user=501", IMAGE, "ssh", "-G", "rack1")


def test_a_user_without_a_name_has_doctor_and_an_identity_in_the_audit_log(tmp_path):
    with socket.socket(socket.AF_UNIX) as private:
        private.bind(str(tmp_path / "socket"))
        (tmp_path / "socket").chmod(0o600)
        command = [*OFFLINE, "--user=4321:4321", "--hostname=job", f"--volume={tmp_path / 'socket'}:{SOCKET}", IMAGE]
        report = json.loads(run(*command, "sh", "-c", "sloth doctor --output json; test $? = 12"))
        person = run(*command, "/opt/sloth/bin/python", "-c", "from sloth.kube.audit.auditor import person; print(person())")
    [access] = [check for check in report["data"]["checks"] if check["id"] == "docker-socket"]
    assert not access["ok"] and "--group-add" in access["hint"]
    assert person == "4321@job\n"


@pytest.fixture
def home(tmp_path, monkeypatch):
    """A user's folders. The spec is the README's demo with a name of its own, and a mirror in place of the release servers."""
    for name in ("work", ".kube", ".ssh", ".local/share/sloth", ".cache/sloth"):
        (tmp_path / name).mkdir(mode=0o700, parents=True)
    spec = tmp_path / "work/sloth.yaml"
    text = (ROOT / "templates/specs/demo.yaml").read_text().replace("name: demo", f"name: image-{secrets.token_hex(3)}")
    spec.write_text(text)
    create_mirror(Options(files=(spec,)), from_source=True, directory=tmp_path / "links")
    run("cp", "-r", tmp_path / "links", tmp_path / "work/mirror")  # the originals are hard links into the cache
    run("rm", "-r", tmp_path / "links")
    spec.write_text(f"{text}  artifacts: {{mirror: /work/mirror}}\n")
    monkeypatch.setattr(part("packages"), "registry_reachable", lambda docker: False)
    registry.provider("local").work_ahead()
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / ".ssh/id_ed25519")
    run("chown", "-R", USER, *tmp_path.iterdir())
    yield tmp_path
    run("rm", "-rf", tmp_path / "work/mirror", tmp_path / ".cache")


def test_it_runs_the_demo_on_this_machines_engine(home):
    mounts = [f"{home / name}:/home/sloth/{name}" for name in (".kube", ".ssh", ".local/share/sloth", ".cache/sloth")]
    volumes = [f"--volume={each}" for each in (*mounts, f"{home / 'work'}:/work", f"{SOCKET}:{SOCKET}")]
    who = ["--user", f"{USER}:{USER}", "--group-add", SOCKET.stat().st_gid]

    def sloth(*words):
        return run("docker", "run", "--rm", "--network", "host", "--hostname", "sloth", *who, *volumes, IMAGE, "sloth", *words)

    assert "work-2" in sloth("plan")
    try:
        with timed("sloth up in the image"):
            sloth("up")
        assert not json.loads(sloth("up", "--output", "json"))["data"]["changed"]
        sloth("kubeconfig", "--merge")
        assert run("sloth", "kube", "get", "nodes", "--kubeconfig", home / ".kube/config").count(" Ready ") == 3
        existing_host(home, sloth)
    finally:
        sloth("down", "--yes")


def existing_host(home, sloth):
    """A node stands for an existing host, which lets in the key of ~/.ssh."""
    key = (home / ".ssh/id_ed25519.pub").read_text().strip()
    script = f"echo '{key}' >> /root/.ssh/authorized_keys"
    [name] = [path.name for path in (home / ".local/share/sloth/clusters").iterdir()]
    run("docker", "exec", f"sloth-{name}-work-1", "sh", "-c", script)
    port = int(run("docker", "port", f"sloth-{name}-work-1", "22").rpartition(":")[2])
    (home / ".ssh/known_hosts").write_text(run("ssh-keyscan", "-T", "60", "-p", port, "127.0.0.1"))
    pool = {"name": "old", "role": "control-plane", "provider": "ssh"}
    spec = {
        "providers": {"ssh": {"key": {"file": "~/.ssh/id_ed25519"}}},
        "pools": [{**pool, "hosts": [{"name": "a", "address": "127.0.0.1", "port": port}]}],
    }
    document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "hosts"}, "spec": spec}
    (home / "work/hosts.yaml").write_text(json.dumps(document))
    with pytest.raises(AssertionError, match="old-a: the host has Kubernetes of its own"):  # seen only after a login
        sloth("plan", "--file", "hosts.yaml")
