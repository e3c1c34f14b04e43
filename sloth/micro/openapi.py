"""Generates the OpenAPI 3.1 document of a service class."""

from __future__ import annotations

import inspect
from http import HTTPStatus
from typing import Any

import msgspec

from sloth.micro.actions import Action
from sloth.micro.encode_and_parse_arguments import REQUIRED, Parameter
from sloth.micro.faults import PROBLEM_TYPE, Fault, Problem
from sloth.micro.files import File
from sloth.micro.forms import MULTIPART, URLENCODED
from sloth.micro.generate_json_schemas import Schemas
from sloth.micro.guard_results import list_service_guards
from sloth.micro.read_and_validate_routes import read_error_type
from sloth.micro.route_types_and_checks import MAX_BYTES_EXTENSION, OPENAPI_EXTENSION
from sloth.micro.security_schemes import GUARDS_EXTENSION, Schemes, describe_guards, describe_security
from sloth.micro.service import Service, find_custom_body_limit

STREAM_EXTENSION = "x-sloth-stream"  # the schemas of a WebSocket's messages, for which OpenAPI has no words
Document = dict[str, Any]


def create_openapi(service: type[Service]) -> Document:
    """Return the OpenAPI document of a service class. Raises ConfigError that lists the mistakes in the class."""
    actions = service.actions()
    errors = {"application/json": read_error_type(service), PROBLEM_TYPE: Problem}
    inputs = [part.kind for action in actions for it in action.parameters for part in it.members or [it]]
    schemas = Schemas(inputs, [*errors.values(), *(action.returns for action in actions)])
    content = {name: {"schema": schemas.get_output_schema(kind)} for name, kind in errors.items() if kind is not None}
    problem = {"description": "An error", "content": content}
    media_types = [codec.media_type for codec in service.service_codecs]
    paths: Document = {}
    schemes: Schemes = {}
    for action in actions:
        operation = _describe_operation(action, schemas, media_types, problem) | {"tags": [service.service_name()]}
        if guards := describe_guards((*list_service_guards(service), *action.guards)):
            operation[GUARDS_EXTENSION] = guards
        if security := describe_security(action.rules, guards, schemes):
            operation["security"] = security
        if limit := find_custom_body_limit(service, action):
            operation[MAX_BYTES_EXTENSION] = limit
        paths.setdefault(action.path, {})[action.method.lower()] = operation
    info = {"title": service.service_name(), "version": "1", "description": inspect.cleandoc(service.__doc__ or "")}
    document = {
        "openapi": "3.1.0",
        "info": info,
        "paths": paths,
        "components": {"schemas": schemas.components, "securitySchemes": schemes},
    }
    return dict(msgspec.json.decode(msgspec.json.encode(document)))


def _describe_operation(action: Action, schemas: Schemas, media_types: list[str], problem: Document) -> Document:
    summary, _, description = action.doc.partition("\n")
    status = 101 if action.websocket else action.status
    answer: Document = {"description": next((it.phrase for it in HTTPStatus if it == status), "OK")}
    if status not in (101, 204):
        offered = ["*/*"] if action.returns is File else media_types
        answer["content"] = {name: {"schema": schemas.get_output_schema(action.returns)} for name in offered}
    in_head = [it for it in action.parameters if it.place in ("path", "query", "header")]
    rules, messages = action.rules, action.find("messages")
    operation = {
        "operationId": action.name,
        "summary": summary,
        "description": description.strip(),
        "parameters": [_describe_parameter(it, schemas) for it in in_head],
        "requestBody": _describe_body(action.body, schemas, media_types) if action.body else _describe_form(action.form, schemas),
        "responses": {str(status): answer, "default": problem},
        OPENAPI_EXTENSION: msgspec.to_builtins(rules) | ({"websocket": True} if action.websocket else {}),
    }
    if action.websocket:
        received = {"receives": schemas.get_input_schema(messages.kind)} if messages else {}
        operation[STREAM_EXTENSION] = {"sends": schemas.get_output_schema(action.returns), **received}
    return {key: value for key, value in operation.items() if value}


def _describe_body(body: Parameter, schemas: Schemas, media_types: list[str]) -> Document:
    accepted = ["*/*"] if body.takes_files else media_types
    return {
        "required": _is_required(body),
        "content": {name: {"schema": schemas.get_input_schema(body.kind)} for name in accepted},
    }


def _describe_form(parameters: list[Parameter], schemas: Schemas) -> Document:
    fields = [part for it in parameters for part in it.members or [it]]
    if not fields:
        return {}
    required = [it.key for it in fields if _is_required(it)]
    schema = {
        "type": "object",
        "properties": {it.key: _create_parameter_schema(it, schemas) for it in fields},
        "required": required,
    }
    accepted = [MULTIPART] if any(it.takes_files for it in fields) else [URLENCODED, MULTIPART]
    return {"required": bool(required), "content": {name: {"schema": schema} for name in accepted}}


def _create_parameter_schema(parameter: Parameter, schemas: Schemas) -> Document:
    schema = schemas.get_input_schema(parameter.kind)
    return schema if parameter.default in (REQUIRED, None, msgspec.UNSET) else {**schema, "default": parameter.default}


def _describe_parameter(parameter: Parameter, schemas: Schemas) -> Document:
    schema = _create_parameter_schema(parameter, schemas)
    required = parameter.place == "path" or _is_required(parameter)
    return {"name": parameter.key, "in": parameter.place, "required": required, "schema": schema}


def _is_required(parameter: Parameter) -> bool:
    try:
        parameter.absent()
    except Fault:
        return True
    return False
