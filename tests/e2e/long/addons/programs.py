"""Programs of addons, built from the Go modules in `source`, for machines that reach no image registry.

All controllers are in one module, so Go compiles the Kubernetes client and the clouds' libraries once. An older version is built
with the libraries of the newest, for the same reason.
"""

import hashlib
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from sloth.artifacts.build_from_source.find_go_toolchain import find_toolchain
from tests.tools import cache

SOURCE = Path(__file__).parent / "source"
# These programs run for a minute, which does not repay the time that optimising takes.
FLAGS = ("-trimpath", "-gcflags=all=-N -l -dwarf=false", "-gcflags=std=-dwarf=false")
_KUBERNETES = "api apimachinery apiserver client-go cloud-provider component-base component-helpers controller-manager kms"
_KUBECTL = "apiextensions-apiserver cli-runtime kube-aggregator kubectl streaming"
# Libraries that a module, or one version of it, needs in another version than the shared one.
OWN = {
    "github.com/argoproj/argo-cd/v3@v3.5.1": [
        # Argo CD builds its engine from its own folder, which its module lacks. This commit is a month newer than the release.
        "github.com/argoproj/argo-cd/gitops-engine@v0.0.0-20260914071520-c9c369efcc5b",
        "github.com/gobwas/glob@v0.2.3",
        "k8s.io/kubernetes@v1.36.1",
        "sigs.k8s.io/controller-runtime@v0.24.1",
        *(f"k8s.io/{name}@v0.36.1" for name in f"{_KUBERNETES} {_KUBECTL}".split()),
    ],
    "github.com/prometheus/prometheus": ["github.com/gobwas/glob@v0.2.3"],
    "github.com/vmware-tanzu/velero": ["github.com/gobwas/glob@v0.2.3"],
    "github.com/vmware-tanzu/velero@v1.18.1": [
        "github.com/hashicorp/go-hclog@v0.14.1",
        "github.com/hashicorp/go-plugin@v1.6.0",
        "github.com/vmware-tanzu/crash-diagnostics@v0.3.7",
        "github.com/vladimirvivien/gexe@v0.1.1",
        "go.starlark.net@v0.0.0-20230525235612-a134d8f9ddca",
    ],
    "sigs.k8s.io/cloud-provider-azure": [f"k8s.io/{name}@v0.35.4" for name in _KUBERNETES.split()],
    "sigs.k8s.io/gcp-compute-persistent-disk-csi-driver": ["sigs.k8s.io/controller-runtime@v0.24.1"],
}


@dataclass(frozen=True)
class Program:
    """A main package. `stamp` is the variable that its project sets to the version."""

    module: str
    package: str = ""
    stamp: str = ""
    tags: str = ""
    source: str = "controllers"

    def build(self, version=""):
        """The file; by default in the version that go.mod names."""
        recipe = f"{self} {FLAGS} {(SOURCE / self.source / 'go.mod').read_text()}"
        name = f"addon-{self.module.split('/')[:3][-1]}-{version}-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"
        return cache(name, lambda folder: self._build(version, folder)) / "program"

    def _build(self, version, folder):
        shutil.copytree(SOURCE / self.source, folder)
        if version:
            go(folder, "mod", "edit", f"-require={self.module}@{version}")
        for library in (*OWN.get(self.module, ()), *OWN.get(f"{self.module}@{version}", ())):
            go(folder, "mod", "edit", f"-replace={library.partition('@')[0]}={library}")
        stamp = f"-X {self.stamp}={version or 'test'}" if self.stamp else ""
        package = f"{self.module}/{self.package}".rstrip("/")
        go(folder, "build", "-mod=mod", *FLAGS, f"-tags={self.tags}", f"-ldflags=-s -w {stamp}", "-o", "program", package)
        assert f"\tmod\t{self.module}\t{version}" in go(folder, "version", "-m", "program"), "another module requires a newer one"


def go(folder, *words):
    """Run Go, which downloads a newer toolchain if go.mod asks for one."""
    env = {**find_toolchain([]).environment("amd64"), "GOTOOLCHAIN": "auto"}
    done = subprocess.run(["go", *words], cwd=folder, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr[-4000:]
    return done.stdout


_SEALED, _VELERO, _ARGO = "github.com/bitnami/sealed-secrets", "github.com/vmware-tanzu/velero", "github.com/argoproj/argo-cd/v3"
# Without the parts that talk to others than the coordination server: logs, updates, routers, clouds' metadata.
_QUIET = ",".join(f"ts_omit_{part}" for part in ("logtail", "clientupdate", "captiveportal", "portmapper", "cloud", "aws"))

REGISTRY = Program("github.com/distribution/distribution/v3", "cmd/registry")
SEALED_SECRETS = Program(_SEALED, "cmd/controller", "main.VERSION")
KUBESEAL = Program(_SEALED, "cmd/kubeseal")
HEADSCALE = Program("github.com/juanfont/headscale", "cmd/headscale", tags=_QUIET, source="headscale")
TAILSCALE = Program("tailscale.com", "cmd/tailscaled", tags=f"{_QUIET},ts_include_cli", source="headscale")
SOURCE_CONTROLLER = Program("github.com/fluxcd/source-controller")
KUSTOMIZE_CONTROLLER = Program("github.com/fluxcd/kustomize-controller")
EXTERNAL_DNS = Program("sigs.k8s.io/external-dns", stamp="sigs.k8s.io/external-dns/pkg/apis/externaldns.Version")
VELERO = Program(_VELERO, "cmd/velero", f"{_VELERO}/pkg/buildinfo.Version")
VELERO_HELPER = Program(_VELERO, "cmd/velero-restore-helper")
VELERO_PLUGIN = Program(f"{_VELERO}-plugin-for-aws", "velero-plugin-for-aws")
VELERO_COPY = Program(f"{_VELERO}-plugin-for-aws", "hack/cp-plugin")
PROMETHEUS = Program("github.com/prometheus/prometheus", "cmd/prometheus", tags="remove_all_sd,enable_kubernetes_sd")
ARGOCD = Program(_ARGO, "cmd", f"{_ARGO}/common.version")
MINIFLUX = Program("miniflux.app/v2", stamp="miniflux.app/v2/internal/version.Version", source="miniflux")
