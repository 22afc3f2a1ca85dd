"""One driver per front end. driver.py has their common interface."""

from .commands import CommandsDriver
from .cpp import CppDriver
from .http_api import HttpDriver
from .http_member import HttpMemberDriver
from .json_lines import JsonLinesDriver
from .mcp import McpDriver
from .mcp_http import McpHttpDriver
from .python import PythonDriver
from .typescript import TypeScriptDriver

FRONT_ENDS = {
    "commands": CommandsDriver,
    "json_lines": JsonLinesDriver,
    "cpp": CppDriver,
    "python": PythonDriver,
    "mcp": McpDriver,
    "http": HttpDriver,
    "http_member": HttpMemberDriver,
    "mcp_http": McpHttpDriver,
    "typescript": TypeScriptDriver,
}
