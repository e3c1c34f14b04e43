"""Serves the assistant's tools over the Model Context Protocol."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from typing import Any

from mcp import MCPError, types
from mcp.server import Server
from mcp.server.stdio import stdio_server

from sloth import __version__
from sloth.assistant.model.choose_llm_and_shared_data import find_shared_data
from sloth.assistant.model.token_budget import LARGEST_RESULT, truncate_middle
from sloth.assistant.tools.definitions import TOOLS
from sloth.assistant.tools.run_tool_calls import INSTRUCTIONS, Result, Toolbox
from sloth.errors import SlothError
from sloth.fleet.request_scope import Scope

OpenScope = Callable[[], AbstractAsyncContextManager[Scope]]


def build_server(open_scope: OpenScope) -> Server[Any]:
    """Build the MCP server. Each call reopens the cluster, since a server runs for days while credentials and settings change."""

    async def list_tools(context: object, params: object) -> types.ListToolsResult:
        hints = types.ToolAnnotations(read_only_hint=True, destructive_hint=False, open_world_hint=False)
        return types.ListToolsResult(
            tools=[
                types.Tool(name=each.name, description=each.description, input_schema=each.schema, annotations=hints)
                for each in TOOLS.values()
            ]
        )

    async def call_tool(context: object, params: types.CallToolRequestParams) -> types.CallToolResult:
        if params.name not in TOOLS:
            raise MCPError(types.INVALID_PARAMS, f"unknown tool; the tools are: {', '.join(TOOLS)}")
        try:
            async with open_scope() as scope:
                result = await Toolbox(scope, await find_shared_data(scope)).call(params.name, params.arguments or {})
        except SlothError as error:
            result = Result(f"error: {error.summary}\nhint: {error.hint}", failed=True)
        return types.CallToolResult(
            content=[types.TextContent(text=truncate_middle(result.text, LARGEST_RESULT))], is_error=result.failed
        )

    return Server("sloth", version=__version__, instructions=INSTRUCTIONS, on_list_tools=list_tools, on_call_tool=call_tool)


async def serve_stdio(open_scope: OpenScope) -> None:
    """Serve MCP on standard input and output until the input ends."""
    server = build_server(open_scope)
    async with stdio_server() as (reading, writing):
        await server.run(reading, writing, server.create_initialization_options())
