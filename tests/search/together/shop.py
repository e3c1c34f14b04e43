"""The cluster of the search, and what a visitor or the team can observe of it without sloth."""

import base64
import json
import os
from contextlib import suppress
from itertools import count
from pathlib import Path

from sloth.applications.application import Application
from sloth.applications.issue_and_revoke_access_tokens import issue_token
from tests.search.together.kube import BROKEN, is_ready, read_tag
from tests.search.together.runs import Runs
from tests.search.together.team import APPS, Team
from tests.search.together.world import World

CLAIMS = ("shop/shop-db", "team/blog-db", "team/blog-data")


class Shop(World):
    """It is built once, and `reset` before each sequence."""

    def __init__(self):
        super().__init__()
        self.runs, self.team, self._rows = Runs(self), Team(self), count()
        self.passed_sequences = 0
        self.change_counts = {}  # verb -> the changes of its last run, so that a disturbance falls within the run

    def build(self):
        alice = self.team.alice
        self.must(alice, "up --yes")
        self.api.patch("namespaces", "team", {"metadata": {"labels": {"sloth.dev/tenant": "team"}}})
        self.must(alice, "tenants create team --yes")
        self.must(alice, "up --yes")  # toys apply the encryption key only now
        self.write_rows()
        self.must(alice, "backup create")
        (self.home / "passphrase").write_text("what only the operator knows")
        self.must(alice, f"state export {self.home}/shop.sloth --passphrase-file {self.home}/passphrase")
        alice.push()
        for computer in (self.team.bob, self.team.monitor):
            computer.pull()
            self.must(computer, "plan --exit-code")
        for app, namespace in APPS.items():
            token, _ = issue_token(Application(name=app, namespace=namespace), "ci", 86400, self.api)
            (self.home / f"{app}.kubeconfig").write_text(self.write_kubeconfig(token, namespace))
        # A cluster with a past finds more: Bob's copy of a secret is outdated, and no spec names the image that runs.
        self.team.tokens["shop"] = alice.tokens["shop"] = 1
        self.must(alice, "up")
        self.must(self.team.start_job(), f"app deploy shop registry.test/shop:1 --kubeconfig {self.home}/shop.kubeconfig")
        self.team.save()
        self.save()

    def reset(self):
        self.runs.stop()
        self.runs.history.clear()
        self.team.reset()
        super().reset()
        self.runs.finish()

    def type(self, computer, line):
        run = self.runs.type(computer, line)
        self.runs.finish()
        return run

    def must(self, computer, line):
        run = self.type(computer, line)
        assert run.code == 0, f"{run.title}: {run.output}"

    def ask_status(self, computer):
        run = self.type(computer, "status --output json")
        report = json.loads(run.stdout)
        assert report["data"], run.output
        problems = [each for each in report["data"]["findings"] if each["severity"] != "healthy"]
        problems = [each for each in problems if each["code"] != "backup-log-unused"]  # no PostgreSQL runs, so there is no WAL
        lines = [f"{each['severity']} {each['code']} {each['subject']}: {each['summary']}; {each['hint']}" for each in problems]
        self.runs.history[-1] = "\n    ".join([f"{run.title}: {report['data']['severity']}", *lines])
        return report["data"] | {"findings": problems}

    def write_rows(self):
        """Let each running program write a file to its volume. Return the PVC of each new file."""
        written = {}
        with self.kube.lock:
            for container in self.kube.containers.values():
                for claim, folder in container.mounts.items():
                    name = f"row-{next(self._rows)}"
                    with suppress(FileNotFoundError):  # the directory was deleted, so nothing is acknowledged
                        with open(os.open(name, os.O_WRONLY | os.O_CREAT, dir_fd=folder), "w") as file:
                            file.write(name)
                        written[name] = f"{container.pod['metadata']['namespace']}/{claim}"
        return written

    def read_rows(self, claim):
        """Return the files that a running program sees in a PVC; None if no program uses the PVC."""
        namespace, _, name = claim.partition("/")
        with self.kube.lock:
            for container in self.kube.containers.values():
                if container.pod["metadata"]["namespace"] == namespace and name in container.mounts:
                    return set(os.listdir(container.mounts[name]))
        return None

    def list_stored_rows(self, *, but=""):
        """Map each file to the directories that have it, on the machines that are not lost."""
        found = {}
        for (node, folder), files in self.folders().items():
            for file in files if self.world.is_on(node) and node != but else ():
                found.setdefault(file, set()).add(folder)
        return found

    def name_folder(self, claim):
        volume = self.kube.objects["pvc"].get(tuple(claim.split("/")), {"spec": {}})["spec"].get("volumeName")
        return volume and Path(self.kube.objects["pv"][None, volume]["spec"]["local"]["path"]).name

    def read_settings(self, app):
        """Return the numbers of the image, the edit and the secret that the cluster has for an application."""
        template = self.api.get("deployments", app, APPS[app])["spec"]["template"]
        (edit,) = [each["value"] for each in template["spec"]["containers"][0]["env"] if each["name"] == "EDIT"]
        token = base64.b64decode(self.api.get("secrets", f"{app}-env", APPS[app])["data"]["TOKEN"]).decode()
        return {"image": int(read_tag(template).removesuffix(BROKEN)), "edit": int(edit), "token": int(token.rpartition("-")[2])}

    def list_versions(self, app):
        """Return the images that an application's site and workers are told to run."""
        return {read_tag(each["spec"]["template"]) for each in self._list_parts(app) if each["kind"] == "Deployment"}

    def judge_site(self, app):
        """Return `works` if every process runs, `down` if the site or its database has no pod, and else `limps`."""
        pods = [each.pod["metadata"] for each in list(self.kube.containers.values())]
        running = {
            part["metadata"]["name"]: sum(
                meta["namespace"] == APPS[app] and part["spec"]["selector"]["matchLabels"].items() <= meta["labels"].items()
                for meta in pods
            )
            for part in self._list_parts(app)
        }
        if not (running[app] and running[f"{app}-db"]):
            return "down"
        is_whole = all(running[part["metadata"]["name"]] == part["spec"]["replicas"] > 0 for part in self._list_parts(app))
        is_calm = all(
            is_ready(pod)
            for pod in self.kube.list("pods")
            if pod["metadata"]["namespace"] == APPS[app] and pod["status"]["phase"] != "Succeeded"
        )
        return "works" if is_whole and is_calm else "limps"

    def _list_parts(self, app):
        parts = [*self.kube.list("deployments"), *self.kube.list("statefulsets")]
        return [part for part in parts if part["metadata"]["namespace"] == APPS[app]]
