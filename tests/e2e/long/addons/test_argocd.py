"""argocd: Applications of a private repository, and those of the spec, become objects."""

import pytest

from tests.e2e.long.addons.lab import becomes
from tests.e2e.long.addons.servers import NODE
from tests.e2e.long.addons.workloads import note, notes

CHILD = """
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: shop}
spec:
  project: default
  source: {repoURL: "REPOSITORY", path: shop}
  destination: {server: "https://kubernetes.default.svc", namespace: shop}
  syncPolicy: {automated: {prune: true}, syncOptions: [CreateNamespace=true]}
"""


@pytest.fixture(scope="module", autouse=True)
def argocd(lab, git):
    files = {f"{path}.yaml": note(path[5:], "one") for path in ("shop/cart", "blog/post", "blog/draft")}
    git.commit({**files, "apps/shop.yaml": CHILD.replace("REPOSITORY", git.url)})
    blog = {"name": "blog", "url": git.url, "path": "blog"}
    values = {"url": git.url, "path": "apps", "token": {"env": "GIT_TOKEN"}, "applications": [blog]}
    trust = {"data": {lab.address(NODE): git.certificate.read_text()}}
    with lab.installed("argocd", values=values, patches=[{"kind": "ConfigMap", "name": "argocd-tls-certs-cm", "patch": trust}]):
        yield


def refreshed(lab, namespace):
    """Argo CD looks at repositories every three minutes, or when it is asked."""
    lab.kubectl("annotate", "applications", "--all", "-n", "argocd", "--overwrite", "argocd.argoproj.io/refresh=normal")
    return notes(lab, namespace)


def test_an_application_in_the_repository_becomes_objects(lab):
    becomes(lambda: refreshed(lab, "shop"), {"cart": "one"}, timeout=240)


def test_an_application_in_the_spec_becomes_objects(lab):
    becomes(lambda: refreshed(lab, "blog"), {"post": "one", "draft": "one"})


def test_an_upgrade_keeps_the_password(lab):
    before = lab.get("secret", "argocd-secret", "-n", "argocd")["data"]["admin.password"]
    lab.upgrade("argocd")
    assert lab.get("secret", "argocd-secret", "-n", "argocd")["data"]["admin.password"] == before


def test_a_commit_changes_and_deletes_objects(lab, git):
    git.commit({"blog/post.yaml": note("post", "two"), "blog/draft.yaml": None})
    becomes(lambda: refreshed(lab, "blog"), {"post": "two"}, timeout=240)


def test_a_removal_keeps_what_the_applications_have_created(lab):
    lab.remove("argocd")
    becomes(lambda: lab.kubectl("get", "applications", "-n", "argocd", "-o", "name"), "application.argoproj.io/shop")
    assert (notes(lab, "shop"), notes(lab, "blog")) == ({"cart": "one"}, {"post": "two"})
