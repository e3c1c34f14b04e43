"""The real Helm for tests: conda-forge's build of the version that sloth pins."""

from sloth.manifests.run_helm import VERSION
from tests.tools import conda


def helm() -> str:
    """The folder of the program."""
    return str(conda("kubernetes-helm", VERSION.removeprefix("v")))
