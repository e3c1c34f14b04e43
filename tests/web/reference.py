"""docs/reference/api.md, from the schema that the server gives."""

HEAD = """# HTTP API

Generated from `/api/openapi.json` by `pytest tests/web/api/test_openapi.py --update-golden`. A running server shows the same
reference at `/api/docs`. For examples, see [Using the HTTP API](api-access.md)."""
PAGING = ("limit", "continue")


def list_operations(api):
    return [(method.upper(), path, operation) for path, methods in api["paths"].items() for method, operation in methods.items()]


def name_model(schema):
    return schema["$ref"].rpartition("/")[2]


def name_type(schema):
    if "$ref" in schema:
        name = name_model(schema)
        return f"page of {name[5:].strip('_')}" if name.startswith("Page_") else f"[{name}](#{name.lower()})"
    if choices := schema.get("anyOf") or schema.get("oneOf"):
        return " or ".join(map(name_type, choices))
    if "enum" in schema or "const" in schema:
        return " or ".join(f"`{value}`" for value in schema.get("enum") or [schema["const"]])
    if schema.get("type") == "array":
        return f"list of {name_type(schema.get('items', {}))}"
    return schema.get("format") or schema.get("type", "any")


def write_table(title, fields):
    """`fields` are name, schema, and whether it is required."""
    lines = [f"| {title} | type | about |", "|---|---|---|"]
    for name, schema, required in fields:
        default = "" if schema.get("default") in (None, "", [], {}) else f"Default: `{schema['default']}`."
        about = " ".join(f"{'Required.' if required else ''} {schema.get('description', '')} {default}".split())
        lines.append(f"| `{name}` | {name_type(schema)} | {about.replace('|', '&#124;')} |")
    return "\n".join(lines) if lines[2:] else ""


def write_content(api, title, content):
    names = [name_type(each.get("schema", {})) if kind == "application/json" else f"`{kind}`" for kind, each in content.items()]
    schema = content.get("application/json", {}).get("schema", {})
    if "$ref" in schema and name_model(schema).startswith("Page_"):
        items = api["components"]["schemas"][name_model(schema)]["properties"]["items"]["items"]
        names = [f"a page of {name_type(items)}"]
    return f"{title}: {', '.join(names) or 'no body'}."


def write_operation(api, method, path, operation):
    parameters = [each for each in operation.get("parameters", ()) if each["in"] != "path" and each["name"] not in PAGING]
    answers = {status: each for status, each in operation.get("responses", {}).items() if not status.endswith("XX")}
    facts = [
        *(["Needs no log-in."] if operation.get("security") == [] else []),
        *([write_content(api, "Body", operation["requestBody"]["content"])] if "requestBody" in operation else []),
        *(write_content(api, f"Response {status}", each.get("content", {})) for status, each in answers.items()),
    ]
    table = write_table("parameter", [(each["name"], each["schema"], each["required"]) for each in parameters])
    return [f"### `{method} {path}`", operation.get("description", ""), table, " ".join(facts)]


def write_reference(api):
    blocks, by_tag = [HEAD, api["info"]["description"]], {}
    for method, path, operation in list_operations(api):
        by_tag.setdefault(operation["tags"][0].capitalize(), []).append((method, path, operation))
    sockets = [("WS", path, operation) for path, operation in api["x-websockets"].items()]
    for tag, operations in [*sorted(by_tag.items()), ("WebSockets", sockets)]:
        blocks += [f"## {tag}", *(block for each in operations for block in write_operation(api, *each))]
    blocks += ["## Feeds of /api/live", *(f"### Feed `{name}`\n\n{text}" for name, text in api["x-feeds"].items()), "## Models"]
    for name, model in api["components"]["schemas"].items():
        if not name.startswith("Page_"):
            fields = [(key, each, False) for key, each in model.get("properties", {}).items()]
            blocks += [f"### {name}", model.get("description", ""), write_table("field", fields) or name_type(model)]
    return "\n\n".join(filter(None, blocks)) + "\n"
