"""Each module imports with the libraries of its own extra, in every form in which sloth is installed."""

import ast
import re
import tomllib
from functools import cache

import pytest

from sloth.operations.micro.dependencies.pinned_framework_libraries import read_pins
from sloth.operations.micro.dependencies.read_and_check_declarations import parse_requirement_name
from sloth.operations.micro.images.library_layers import _LIBRARY
from sloth.runtime.maintenance import pack_sloth_code
from tests.packaging.import_graph import ROOT, Import, find_imports, find_missing, name_module, read_modules, resolve
from tools.release import libraries

COVERS = ("pyproject.toml", "requirements", "tools/release/libraries.py", "sloth/runtime/maintenance/pack_sloth_code.py")

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
CLOUDS = ("aws", "azure", "digitalocean", "gcp", "hcloud", "linode", "openstack", "vultr")
SERVICES = ("aks", "eks", "gke")
# Besides the extras: what the extras of all clouds share, and what a service with pydantic's models brings itself.
EXTRAS = {**PROJECT["optional-dependencies"], "any-cloud": ["pulumi"], "pydantic": ["pydantic"]}

# Modules that are only loaded with an extra. All others, such as each plugin's `__init__`, must load without one.
OWN_EXTRA = {
    **{rf"providers\.{name}\..+": name for name in CLOUDS},
    **{rf"distributions\.{name}\..+": name for name in SERVICES},
    r"pulumi\.(list_resources_with_mocks|translate_grpc_resource_calls|front_server)": "any-cloud",
    r"operations\.export\.crossplane_(composition|resources)": "any-cloud",
    r"web\..+|cli\.ui_(accounts|start)": "web",
    r"micro\..+|operations\.micro\.(?!command).+": "micro",
    r"assistant\.mcp_server": "mcp",
    r"kube\.protobuf\.(message_to_dict|decoding|descriptors|negotiation)": "protobuf",
    r"operations\.autoscaler\.(grpc_handlers|grpc_messages|grpc_server)": "autoscaler",
    r"testing\.fake_kube_http2": "http2",
    r"tracing\.tracer": "otel",
}
# Modules whose functions import further extras. Add a row only where users without the extra get `extra_hint` or a fallback.
LATE_EXTRAS = {
    r"cli\.mcp": "mcp",
    r"cli\.(web_ui_command|ui_account_commands)": "web",
    r"contracts\.(assume_aws_roles|aws_session)|state\.kms_aws": "awskms",
    r"contracts\.(patch_pulumi_null_results|pulumi_output_helpers)|operations\.export\.crossplane": "any-cloud",
    r"pulumi\.(build_stack_program|command|preserve_external_values|read_resources_outside_stacks)": "any-cloud",
    r"pulumi\.(reserve_and_tag_public_ips|silence_failed_program_leftovers|stack|workspace)": "any-cloud",
    r"kube\._a?sync\.(base|core)|testing\.fake_kube_request_handlers": "protobuf",
    r"kube\.telemetry\.spans|tracing": "otel",
    r"micro\.(pydantic_models|pydantic_parameters)": "pydantic",
    r"dns\.publish_api_records": "octodns",
    r"object_store\.google_workload_identity": "state gcs",
    r"object_store\.(boto3_fallback_client|compare_and_swap_store|create_obstore_client|transfers)": "state",
    r"operations\.autoscaler\.command": "autoscaler",
    r"operations\.micro\.command_\w+": "micro",
    r"state\.passphrase": "keyring",
    r"testing\.kube": "http2",
}


def look_up(table, module):
    return next((extras.split() for pattern, extras in table.items() if re.fullmatch(pattern, module.removeprefix("sloth."))), [])


@cache
def list_extras(module):
    """Return the extras with which the module loads, and those with which its functions run."""
    own = tuple(look_up(OWN_EXTRA, module))
    return own, (*own, *look_up(LATE_EXTRAS, module))


def list_failures(modules, installed, extras=EXTRAS, shipped=None):
    """Describe the imports of these modules that fail with the installed libraries and each module's extras."""
    by_extras = {}
    for module in sorted(modules):
        own, late = list_extras(module)
        by_extras.setdefault(own, []).append((module, "import"))
        by_extras.setdefault(late, []).extend((each.name, module) for each in read_modules()[module] if each.is_late)
    failures = []
    for names, imports in by_extras.items():
        added = resolve(line for name in names for line in extras[name])
        failures += [f"{list(names)}: {each}" for each in find_missing(imports, shipped or modules, installed | added)]
    return failures


def name_modules(files):
    return {name_module(file) for file in files if file.endswith(".py")}


def test_the_wheel():
    failures = list_failures(read_modules(), resolve(PROJECT["dependencies"]))
    assert not failures, "\n".join(["add the library to pyproject.toml, or the module to a table above:", *failures])


@pytest.mark.parametrize(("library", "module"), [("python-dotenv", "dotenv"), ("truststore", "truststore")])
def test_a_missing_dependency_is_found_at_the_top_and_in_a_function(library, module):
    failures = list_failures(read_modules(), resolve(PROJECT["dependencies"]) - {library})
    assert failures and all(f"-> {module}" in each for each in failures)


def test_the_smaller_wheels(tmp_path):
    modules, requirements, extras = set(), [], {"micro": [], "pydantic": EXTRAS["pydantic"]}
    for library in libraries.LIBRARIES:  # each is installed with those before it
        folder = libraries.stage(ROOT, tmp_path / library.name, "1", library)
        project = tomllib.loads((folder / "pyproject.toml").read_text())["project"]
        modules |= name_modules(str(path.relative_to(folder / libraries.HOME)) for path in folder.rglob("*.py"))
        requirements += project["dependencies"]
        extras |= project["optional-dependencies"]
        assert list_failures(modules, resolve(requirements), extras) == [], library.name


def test_the_image_of_a_service():
    shipped = {"sloth"} | {name for name in read_modules() if f"{name}.".split(".")[1] in map(name_module, _LIBRARY)}
    used = [name for name in shipped if name.startswith("sloth.micro")]
    assert list_failures(used, set(map(parse_requirement_name, read_pins())), {**EXTRAS, "micro": []}, shipped) == []


def test_the_code_on_nodes():
    assert (
        list_failures(name_modules(pack_sloth_code.list_source_files()), {pin.name for pin in pack_sloth_code.select_pins([])})
        == []
    )


@pytest.mark.parametrize("extra", ["", "state", *(name for name in CLOUDS if name != "vultr")])  # Vultr's SDK has no wheel
def test_nodes_get_all_libraries_of_an_extra_for_every_python(extra):
    pinned = {pin.name for pin in pack_sloth_code.select_pins(extra.split())}
    for python in ("3.11", "3.12", "3.13", "3.14", "3.15"):
        platform = {"sys_platform": "linux", "python_version": python, "python_full_version": f"{python}.2"}
        assert resolve([*PROJECT["dependencies"], *EXTRAS.get(extra, ())], **platform) - pinned == set(), python


def test_each_clouds_extra_has_what_all_share():
    assert [name for name in (*CLOUDS, *SERVICES) if not resolve(EXTRAS["any-cloud"]) <= resolve(EXTRAS[name])] == []


def test_only_imports_that_can_run_count():
    source = "if TYPE_CHECKING: import a\ntry: from .b import c\nexcept OSError: import d\nclass E:\n def f(self): import g.h"
    assert list(find_imports(ast.parse(source), "p")) == [Import("p.b.c", False), Import("d", False), Import("g.h", True)]
