"""guide/ci.md with the real Gitea, the installed wheel, real nodes and an empty home for each job."""

import json
import os
import re
import secrets
import shutil
import subprocess

import pytest

from sloth.files.data_and_cache_directories import cache_dir
from sloth.ssh.keys import generate_key_pair
from tests.assistant.forges import serve_gitea
from tests.e2e.cluster import Bed
from tests.e2e.long.gitea_runner import Runner
from tests.installed import ROOT, install_wheel
from tests.realistic_lab.lab import realistic_lab
from tests.realistic_lab.laptop import HOME
from tests.unit.state.aws_server import BUCKET, ENVIRONMENT, serving

pytestmark = pytest.mark.timeout(1800)
SECRETS = {"SLOTH_PASSPHRASE": "words of the team", **{name: value for name, value in ENVIRONMENT.items() if "KEY" in name}}


def read_example(page, word):
    [block] = [block for block in re.findall(r"```\w+\n(.*?)```", (ROOT / page).read_text(), re.S) if word in block]
    return block


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    """Return the variables of a computer on which sloth is installed."""
    programs = install_wheel(tmp_path_factory.mktemp("installed"), "state")
    kept = {name: value for name, value in os.environ.items() if name in ("SLOTH_TIMEOUT_FACTOR", "DOCKER_HOST")}
    return {"PATH": f"{programs}:{os.environ['PATH']}", "SLOTH_CACHE_DIR": str(cache_dir()), "SLOTH_VERSION_CHECK": "off", **kept}


def run(script, folder, env):
    done = subprocess.run(["bash", "-ec", script], cwd=folder, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
def bed(tmp_path_factory):
    """Give each test its own cluster, because the tests create a Git repository in the cluster's directory."""
    made = Bed(tmp_path_factory.mktemp("cluster"), f"t{secrets.token_hex(3)}")
    yield made
    made.destroy()


@pytest.fixture
def gitea(tmp_path_factory):
    with serve_gitea(tmp_path_factory.mktemp("gitea")) as server:
        for name, value in SECRETS.items():
            server.call("PUT", f"/repos/jo/clusters/actions/secrets/{name}", data=value)
        yield server


def test_pull_request_is_commented_and_its_merge_applied(bed, gitea, machine, tmp_path):
    env = {**machine, **SECRETS, "HOME": str(tmp_path), "SLOTH_DATA_DIR": bed.env["SLOTH_DATA_DIR"]}
    runner = Runner(gitea, tmp_path, machine)
    remote = gitea.url.replace("//", f"//jo:{gitea.token}@")
    push = f"git add sloth.* .gitea *.md; git commit -qm change; git push -q {remote} HEAD"

    def type_in(script):
        return run(script, bed.folder, env)

    def read_comments():
        return [each["body"] for each in gitea.call("GET", "/repos/jo/clusters/issues/1/comments")]

    with serving() as bucket:
        bucket.reset()
        state = f"  state: s3://{BUCKET}/prod?endpoint={bucket.url}&region=us-east-1\n"
        bed.write(workers=0, extra=state)
        shutil.copytree(ROOT / "templates/ci/github", bed.folder / ".gitea/actions/sloth")
        (bed.folder / ".gitea/workflows").mkdir()
        (bed.folder / ".gitea/workflows/cluster.yml").write_text(read_example("docs/reference/ci.md", ".gitea/actions"))
        type_in("git init -qb main; git config user.name jo; git config user.email jo@example.com; touch README.md")
        try:
            type_in(f"sloth up --yes; {push}")
            assert runner.run_next("push")[0]

            type_in("git switch -qc grow")
            for workers in (2, 1):
                bed.write(workers=workers, extra=state)
                type_in(push)
                if workers == 2:
                    gitea.repeat("POST", "/repos/jo/clusters/pulls", head="grow", base="main", title="Grow")
                assert runner.run_next("pull_request")[0]
            [comment] = read_comments()
            assert "+ work-1 " in comment and "work-2" not in comment

            type_in("sloth nodes cordon control-1; sloth nodes uncordon control-1; sloth nodes exec --pool control -- true")
            gitea.merge(1)
            assert runner.run_next("push")[0]
            assert type_in("sloth kube get nodes -o name").split() == ["node/control-1", "node/work-1"]

            type_in(f"git fetch -q {remote} main; git switch -qC main FETCH_HEAD; echo more >README.md; {push}")
            assert runner.run_next("push")[0]

            bed.write(workers=2, extra=state)
            type_in(push)
            has_passed, log = runner.run_next("push")
            assert not has_passed and "No pull request has a plan" in log
            assert len(json.loads(type_in("sloth kube get nodes -o json"))["items"]) == 2
        finally:
            type_in("sloth down --yes")


def test_merges_add_an_addon_and_a_secret_and_leave_no_drift(bed, gitea, machine, tmp_path):
    """Each job has an empty cache, and only the job that applies has the application's secret."""
    env = {**machine, **SECRETS, "HOME": str(tmp_path), "SLOTH_DATA_DIR": bed.env["SLOTH_DATA_DIR"]}
    on_runner = {name: value for name, value in machine.items() if name != "SLOTH_CACHE_DIR"}
    runner = Runner(gitea, tmp_path, on_runner)
    gitea.call("PUT", "/repos/jo/clusters/actions/secrets/STRIPE_KEY", data="the-stripe-value")
    remote = gitea.url.replace("//", f"//jo:{gitea.token}@")
    push = f"git add sloth.* .gitea *.md; git commit -qm change; git push -q {remote} HEAD"
    pull = f"git fetch -q {remote} main; git switch -qC main FETCH_HEAD"

    def type_in(script):
        return run(script, bed.folder, env)

    def merge(number, branch, addons):
        bed.write(workers=0, extra=f"{fields}  addons: {json.dumps(addons)}\n")
        type_in(f"git switch -qc {branch}; {push}")
        gitea.repeat("POST", "/repos/jo/clusters/pulls", head=branch, base="main", title=branch)
        assert runner.run_next("pull_request")[0]
        gitea.merge(number)
        assert runner.run_next("push")[0]
        type_in(pull)
        run(
            f"git clone -q {remote} {branch}; cd {branch}; sloth plan --exit-code",
            tmp_path,
            drift | {"HOME": f"{tmp_path}/{branch}"},
        )
        return gitea.call("GET", f"/repos/jo/clusters/issues/{number}/comments")[0]["body"]

    with serving() as bucket:
        bucket.reset()
        drift = {**on_runner, **SECRETS}
        fields = f"  state: s3://{BUCKET}/prod?endpoint={bucket.url}&region=us-east-1\n"
        fields += f"  artifacts: {{mirror: {cache_dir() / 'mirror'}}}\n"
        bed.write(workers=0, extra=f"{fields}  addons: [{{name: local-path, enabled: false}}]\n")
        shutil.copytree(ROOT / "templates/ci/github", bed.folder / ".gitea/actions/sloth")
        (bed.folder / ".gitea/workflows").mkdir()
        workflow = read_example("docs/reference/ci.md", ".gitea/actions")
        (bed.folder / ".gitea/workflows/cluster.yml").write_text(workflow)
        type_in("git init -qb main; git config user.name jo; git config user.email jo@example.com; touch README.md")
        try:
            type_in(f"sloth up --yes; {push}")
            assert runner.run_next("push")[0]
            assert re.search(r"\+ addons +local-path", merge(1, "storage", ["local-path"]))

            helper = type_in("sloth kube get configmap local-path-provisioner -n kube-system -o yaml")
            values = {
                "image": re.search(r"\S*busybox[^\s\"\\]*", helper)[0],
                "entrypoint": [],
                "command": "busybox sleep 1000000",
                "user": 1000,
            }
            shop = {"name": "shop", "use": "app", "values": values}
            merge(2, "shop", ["local-path", shop])
            comment = merge(3, "payments", ["local-path", shop | {"secrets": {"STRIPE_KEY": {"env": "STRIPE_KEY"}}}])
            assert "is planned without its value" in comment
            assert "STRIPE_KEY=the-stripe-value" in type_in("sloth app exec shop -- busybox env </dev/null")

            type_in(f"echo more >README.md; {push}")
            assert runner.run_next("push")[0]
            type_in(f"sloth status --drift --cluster {bed.name}")
        finally:
            type_in("sloth down --yes")


def test_job_creates_and_deletes_a_throw_away_cluster(bed, machine, tmp_path):
    """Its spec has the recipe for a file of the API server, which does not start without that file."""
    bed.write(workers=0, extra=read_example("docs/reference/host-setup.md", "apiServer").removeprefix("spec:\n"))
    shutil.copy(bed.spec, tmp_path / "test.yaml")
    (tmp_path / "run-tests.sh").write_text('#!/bin/sh\nsloth kube --kubeconfig "$KUBECONFIG" get nodes -o name >seen\n')
    (tmp_path / "run-tests.sh").chmod(0o755)
    run(read_example("docs/guide/ci.md", "run-tests.sh"), tmp_path, {**machine, "HOME": str(tmp_path)})
    assert (tmp_path / "seen").read_text() == "node/control-1\n"
    assert run(f"docker ps --all --quiet --filter name=sloth-{bed.name}-", tmp_path, machine) == ""


def test_jobs_without_a_bucket_need_only_a_key_in_an_agent():
    with realistic_lab(["a"]) as lab:
        key = generate_key_pair("pipeline")
        lab.laptop.write("pipeline-key", key.private.reveal())
        addons = [{"name": name, "enabled": False} for name in ("metrics-server", "network-policy")]  # to save time
        fields = {"providers": {"ssh": {"user": "root"}}, "addons": addons}
        commit = "git add sloth.*; git -c user.name=jo -c user.email=jo@example.com commit -qm change"

        def run_as_owner(line):
            # Not in ~/.ssh: as OpenSSH does, sloth finds that folder whatever HOME a job has.
            lab.laptop.type(f"ssh-agent sh -ec 'ssh-add -q id; {line}'")

        def run_job(name, line, code=0):
            start = f"mkdir {name}; git clone -q . {name}/clone; cd {name}/clone; export HOME={HOME}/{name}"
            lab.laptop.type(f"{start}; ssh-agent sh -ec 'ssh-add -q {HOME}/pipeline-key; {line}'", code)

        lab.write_spec(["a"], {}, host={"authorizedKeys": [key.public.strip()]}, **fields)
        run_as_owner(f"sloth up --yes; git init -q; {commit}")
        lab.write_spec(
            ["a"],
            {},
            host={"authorizedKeys": [key.public.strip()], "files": [{"path": "/etc/greeting", "content": "hello"}]},
            **fields,
        )
        lab.laptop.type(commit)

        run_job("plan", f"sloth plan --or-validate --exit-code --out {HOME}/change.plan", 3)
        run_as_owner("sloth nodes exec -- true")
        run_job("apply", f"sloth up {HOME}/change.plan")
        assert lab.inside("a", "cat /etc/greeting").strip() == "hello"
        run_job("again", f"sloth up {HOME}/change.plan")
        run_as_owner("sloth plan --exit-code")
        assert "No plan was made" in lab.laptop.type(
            f"mkdir fork; cp sloth.* fork; cd fork; HOME={HOME}/fork sloth plan --or-validate --summary plan.md && cat plan.md"
        )
