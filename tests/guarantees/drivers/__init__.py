"""One driver per front end. driver.py has their common interface."""

from .commands import CommandsDriver
from .cpp import CppDriver
from .http_api import HttpDriver
from .json_lines import JsonLinesDriver
from .mcp import McpDriver
from .python import PythonDriver

FRONT_ENDS = {
    "commands": CommandsDriver,
    "json_lines": JsonLinesDriver,
    "cpp": CppDriver,
    "python": PythonDriver,
    "mcp": McpDriver,
    "http": HttpDriver,
}
