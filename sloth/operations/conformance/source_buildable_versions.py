"""Lists the Kubernetes minor versions whose conformance suite can be built from source."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.errors import MachinesError
from sloth.model.kubernetes_version_rules import format_minor_version, minor


@dataclass(frozen=True, kw_only=True)
class Recipe:
    """How to build one minor version's suite: a module directory below source/, and the image tags (`e2e.test --list-images`)."""

    version: str  # of Kubernetes in the folder's go.mod
    folder: str
    agnhost: tuple[str, ...]
    shells: tuple[str, ...]
    nginx: tuple[str, ...]
    etcd: str

    @property
    def ldflags(self) -> str:
        """Linker flags that make the programs report their version."""
        major_number, minor_number = minor(self.version)
        stamp = {"gitVersion": self.version, "gitMajor": major_number, "gitMinor": minor_number, "gitCommit": "source"}
        return " ".join(["-s -w", *(f"-X k8s.io/component-base/version.{key}={value}" for key, value in stamp.items())])


RECIPES = (
    Recipe(
        version="v1.37.2",
        folder="suite-1.37",
        agnhost=("agnhost:2.66.1", "agnhost:2.55"),
        shells=("busybox:1.37.0-2", "busybox:1.36.1-1", "glibc-dns-testing:2.1.1"),
        nginx=("nginx:1.28.0-2", "nginx:1.27.0-2"),
        etcd="etcd:3.7.0-0",
    ),
    Recipe(
        version="v1.36.3",
        folder="suite",
        agnhost=("agnhost:2.63.0", "agnhost:2.55"),
        shells=("busybox:1.37.0-1", "busybox:1.36.1-1", "glibc-dns-testing:2.0.0"),
        nginx=("nginx:1.27-0", "nginx:1.15-4"),
        etcd="etcd:3.6.8-0",
    ),
)


def require_recipe(version: str) -> Recipe:
    """Return the build recipe for the minor release of Kubernetes `version`. Raises MachinesError if no recipe exists."""
    for recipe in RECIPES:
        if minor(recipe.version) == minor(version):
            return recipe
    known = ", ".join(format_minor_version(recipe.version) for recipe in RECIPES)
    summary = f"cannot build the conformance tests of {version} from source: the recipes are for {known}"
    raise MachinesError("artifacts/no-recipe", summary, hint="fill in `sloth conformance --registry HOST/PATH`")
