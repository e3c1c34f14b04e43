"""Implements `sloth micro generate client`."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from sloth.errors import UsageError
from sloth.files.parse_yaml_like_go import decode_yaml_bytes, parse_documents
from sloth.model.common_command_options import Outcome
from sloth.model.text_formatting import make_printable
from sloth.net.http_client import Rules, read_url
from sloth.operations.micro.load_project import describe_project, load_project
from sloth.operations.micro.openapi_client.render_client_source import Module, render_client_module
from sloth.operations.micro.read_local_env_variables import read_local_variables
from sloth.operations.micro.scaffold.check_names_and_write_files import create_files, find_module_file, normalize_name

_LIMIT = 20_000_000  # bytes
_HINT = "sloth micro generate client billing --from http://127.0.0.1:8000/openapi.json"


def add_client(folder: Path, text: str, source: str, file: Path | None) -> Outcome:
    """Generate a typed client from an OpenAPI document. Without `source`, `text` names a service of the project.

    Raises SlothError.
    """
    name, identifier = normalize_name(text, _HINT)
    document = _read_document(folder, source) if source else _read_service_openapi(folder, name)
    module = _generate_client_module(name, document, forward_token=not source)
    target = folder / file if file else _find_output_directory(folder) / f"{identifier}_client.py"
    create_files({target: module.source}, "delete the file to generate it again, or choose another with --out")
    shown = target.relative_to(folder) if target.is_relative_to(folder) else target
    count = f"{len(module.methods)} method{'s' * (len(module.methods) > 1)}"
    data = {"name": name, "file": str(shown), "class": module.class_name, "methods": module.methods, "skipped": module.skipped}
    warnings = tuple(f"left out {make_printable(each)[:300]}" for each in module.skipped)
    return Outcome("MicroClient", data=data, text=f"Created {shown}: {module.class_name}.client() has {count}", warnings=warnings)


def _bad_openapi_error(summary: str, detail: object) -> UsageError:
    return UsageError("micro/bad-openapi", summary, detail=make_printable(str(detail))[:1000], hint=_HINT)


def _read_document(folder: Path, source: str) -> Any:
    is_url = source.lower().startswith(("http://", "https://"))
    try:
        if is_url and "@" in urlsplit(source).netloc:
            raise ValueError("the URL has a password; download the document, and name the file")
        if is_url:
            content = read_url(source, Rules(plain_http=True, redirects=3), limit=_LIMIT)
        else:
            with (folder / Path(source).expanduser()).open("rb") as stream:
                content = stream.read(_LIMIT + 1)
        if len(content) > _LIMIT:
            raise ValueError(f"it is larger than {_LIMIT} bytes")
        text = decode_yaml_bytes(content)
        return json.loads(text) if text.lstrip().startswith("{") else next(parse_documents(text), (None,))[0]
    except (OSError, ValueError, RecursionError) as error:
        # A URL's query may hold a key, so the URL is not repeated.
        raise _bad_openapi_error("cannot read the OpenAPI document", error) from None


def _read_service_openapi(folder: Path, name: str) -> Any:
    project = load_project(folder)
    found = {each.name: each.openapi for each in describe_project(project, read_local_variables(project))}
    if name not in found:
        raise _bad_openapi_error(f"the project has no service {name}", f"it has {', '.join(found)}; for another API, use --from")
    return found[name]


def _generate_client_module(name: str, document: Any, *, forward_token: bool) -> Module:
    if not (isinstance(document, dict) and str(document.get("openapi")).startswith("3") and "paths" in document):
        old = isinstance(document, dict) and "swagger" in document
        raise _bad_openapi_error(
            "this is not an OpenAPI 3 document", "it is Swagger 2" if old else "it lacks `openapi: 3…` or `paths`"
        )
    try:
        module = render_client_module(name, document, forward_token=forward_token)
    except ValueError as error:
        raise _bad_openapi_error("the OpenAPI document is not valid", error) from None
    except (TypeError, LookupError, AttributeError) as error:
        raise _bad_openapi_error(
            "the OpenAPI document is not valid", f"a field is missing or has the wrong type: {error}"
        ) from None
    if not module.methods:
        raise _bad_openapi_error("the document has no operation that a client can call", "; ".join(module.skipped))
    return module


def _find_output_directory(folder: Path) -> Path:
    """Return the directory of the project's first service, or `folder` outside a project."""
    try:
        project = load_project(folder)
    except UsageError:
        return folder
    first = find_module_file(project, project.services[0].partition(":")[0])
    return first.parent if first else project.folder
