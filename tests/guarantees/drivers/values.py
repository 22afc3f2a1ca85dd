"""Drivers for values of any size, which they exchange with the test through files.

`via` says whether the application hands its front end the "value" or the "file". The applications
of the libraries have five operations for this:

  begin_put    makes the call, and returns a ticket or the outcome
  end_put      waits for the outcome of a ticket
  load         saves a key's value in a file, and returns its type
  follow       starts to follow the changes of a key
  next_change  receives one of them, and stops following
"""

import base64
import contextlib
import http.client
import importlib.util
import json
import pathlib
import sys
import urllib.parse

from invariance.offers import happens_within
from program import PATIENCE
from services import CALL_TIMEOUT

from .commands import CommandsDriver, reply_in
from .cpp import CppDriver
from .http_api import HttpDriver
from .json_lines import JsonLinesDriver
from .mcp import McpDriver
from .mcp_http import McpHttpDriver
from .member import MemberDriver
from .typescript import TypeScriptDriver

PYTHON_SCRIPT = pathlib.Path(__file__).with_name("python_value_agent.py")
MEDIA_TYPES = {"text/plain": "text", "application/json": "json",
               "application/octet-stream": "bytes"}


class Values:
    """The interface of these drivers. By default, a value travels inside a JSON message."""

    reads_stubs = True  # for a get of a large value via "value"

    def ask(self, op, caller=None, **arguments):
        return self.connect()([{"op": op, **arguments}], caller)[0]

    def put(self, key, file, via, made=None, **options):
        """Returns the outcome. If the front end can tell, it sets the event `made` before that."""
        if via == "file":
            return self.put_file(key, file, **options)
        return self.ask("put", key=key, **inline(file, options["type"]), **options)

    def get(self, key, file, via):
        """Saves the value in the file, and returns the rest of the reply."""
        if via == "file":
            return self.get_file(key, file)
        reply = self.ask("get", key=key)
        if "base64" in reply:
            file.write_bytes(base64.b64decode(reply.pop("base64")))
        elif "value" in reply:
            value = reply.pop("value")
            text = json.dumps(value, ensure_ascii=False) if reply["type"] == "json" else value
            file.write_bytes(text.encode())
        return reply


def inline(file, type):
    content = file.read_bytes()
    if type == "bytes":
        return {"base64": base64.b64encode(content).decode()}
    return {"value": json.loads(content) if type == "json" else content.decode()}


class LibraryValues(Values):
    reads_stubs = False

    def put(self, key, file, via, made=None, **options):
        reply = self.ask("begin_put", key=key, file=str(file), via=via, **options)
        if made:
            made.set()
        return self.ask("end_put", "waiter", ticket=reply["ticket"]) if "ticket" in reply else reply

    def get(self, key, file, via):
        return self.ask("load", key=key, file=str(file), via=via)

    def follow(self, key):
        self.ask("follow", "follower", key=key)

    def receive_change(self, key):
        reply = self.ask("next_change", "follower")
        self.case.assertEqual(reply.get("code", "committed"), "committed", "no change arrives")


class PythonValues(LibraryValues, MemberDriver):
    style = "sync"

    def launch(self, endpoint):
        if importlib.util.find_spec("waggle") is None:
            self.case.skipTest("the Python package is not built")
        return self.case.start(PYTHON_SCRIPT, self.style, endpoint, self.name, self.data,
                               program=sys.executable)

    def encode(self, calls, caller):
        return calls

    def put(self, key, file, via, made=None, **options):
        return super().put(key, file, via, made, waits=not made, **options)


class AsyncioValues(PythonValues):
    style = "asyncio"


class CppValues(LibraryValues, CppDriver):
    reads_stubs = True


class TypeScriptValues(LibraryValues, TypeScriptDriver):
    ttl = "1h"


class JsonLinesValues(Values, JsonLinesDriver):
    def put(self, key, file, via, made=None, **options):
        source = {"file": str(file)} if via == "file" else inline(file, options["type"])
        outcome, status = self.start([{"op": "put", "key": key, **source, **options},
                                      {"op": "status"}])
        status()  # a later line waits until the file has been read
        if made:
            made.set()
        return outcome()

    def get_file(self, key, file):
        return self.ask("get", key=key, file=str(file))

    def follow(self, key):
        self.ask("watch")

    def receive_change(self, key):
        """An agent that is busy with a file may print the event only later."""
        happens_within(0.3, lambda: self._channel.has_printed('"event":"change"', f'"{key}"'))
        self.start([{"op": "unwatch"}])


class CommandsValues(Values, CommandsDriver):
    """A "value" passes through standard input or output."""

    reads_stubs = False

    def put(self, key, file, via, made=None, **options):
        flags = [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
        if via == "file":
            return self._reply("put", key, *flags, "--file", file)
        return self._reply("put", key, *flags, input=file.read_bytes())

    def get(self, key, file, via):
        done = self._run("get", key, *(["--output", file] if via == "file" else []))
        if via != "file":
            file.write_bytes(done.bytes)
        return {"code": f"exit {done.returncode}", "text": done.stderr} if done.returncode else {}

    def _reply(self, *arguments, input=None):
        done = self._run(*arguments, "--json", input=input)
        return reply_in(arguments, done.returncode, done.stdout, done.stderr)

    def _run(self, *arguments, input=None):
        return self.case.waggle("state", *arguments, "--coordinator", self.service.endpoint,
                                "--timeout", CALL_TIMEOUT, input=input)


class HttpValues(Values, HttpDriver):
    def put_file(self, key, file, **options):
        return json.loads(self._request("PUT", file.read_bytes(), key=key, **options)[1])

    def get_file(self, key, file):
        reply, content = self.download(key)
        file.write_bytes(content)
        return reply

    def download(self, key):
        response, body = self._request("GET", None, key=key)
        if response.status != 200:
            return json.loads(body), b""
        return {"type": MEDIA_TYPES[response.headers.get_content_type()]}, body

    def version(self, key):
        return int(self._request("HEAD", None, key=key)[0].headers.get("Waggle-Version", 0))

    def _request(self, method, body, **query):
        connection = http.client.HTTPConnection(self.address(), timeout=PATIENCE)
        with contextlib.closing(connection):
            with contextlib.suppress(ConnectionError):  # a refusal may precede the end of the body
                connection.request(method, f"/v1/value?{urllib.parse.urlencode(query)}", body)
            response = connection.getresponse()
            return response, response.read()


class ToolValues(Values):
    def ask(self, op, caller=None, **arguments):
        """Reads the rest of a shortened value, which only then counts as received."""
        reply = super().ask(op, caller, **arguments)
        if op != "get" or "shortened" not in reply:
            return reply
        text, part = "", {"next_offset": 0}
        while "next_offset" in part:
            part = super().ask("result_read", result_id=reply["shortened"]["result_id"],
                               offset=part["next_offset"])
            text += part["part"]
        return json.loads(text)


class McpValues(ToolValues, McpDriver):
    pass


class McpHttpValues(ToolValues, McpHttpDriver):
    ttl = "1h"


VALUE_DRIVERS = {
    "python": PythonValues, "asyncio": AsyncioValues, "json_lines": JsonLinesValues,
    "cpp": CppValues, "typescript": TypeScriptValues, "commands": CommandsValues,
    "http": HttpValues, "mcp": McpValues, "mcp_http": McpHttpValues,
}
