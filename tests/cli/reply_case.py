"""Agents and HTTP callers that check every reply and event against its schema."""

import functools
import http.client
import itertools
import json
import subprocess
import time
import urllib.parse

import program
import reply_check


@functools.cache
def reference(topic):
    return json.loads(subprocess.check_output([program.PROGRAM, "reference", topic, "--json"],
                                              timeout=program.PATIENCE))


class Caller:
    def ask(self, call):
        ok, reply = self.run(call)
        assert ok, (call, reply)
        return reply


class LinesAgent(Caller):
    def __init__(self, process, lines):
        self.process = process
        self._lines = lines
        self._ids = itertools.count()
        self._replies = []

    def run(self, call):
        line = self.process.ask(id=next(self._ids), **call)
        self._replies.append(line)
        self._lines.check_reply(call["op"], line)
        ok = line["event"] != "error" and line.get("ok", True)
        return ok, line["result"] if line["event"] == "result" else line

    def check_events(self):
        for line in self.process.events:
            if line not in self._replies:
                self._lines.check_event(line)


class HttpCaller(Caller):
    def __init__(self, case, swarm, headers):
        self.headers = headers
        self._case = case
        self._query = f"swarm={swarm}"

    def run(self, call):
        status, body = self._case.request("POST", f"/v1/{call['op']}", self._query, call,
                                          self.headers)
        return status == 200, body


class ReplyCase(program.Case):
    def setUp(self):
        super().setUp()
        self.lines = reply_check.Lines(reference("operations"))
        self.responses = reply_check.Responses(reference("openapi"))

    def serve_http(self, *arguments, **options):
        ready = self.serve("--http", "127.0.0.1:0", "--timeout", "30s", *arguments, **options).ready
        self.port = urllib.parse.urlsplit(ready["http"]).port
        self.connection = self.connect()

    def lines_agent(self, name, swarm, *arguments):
        agent = LinesAgent(self.attached_agent(name, "--swarm", swarm, *arguments), self.lines)
        self.addCleanup(agent.check_events)
        return agent

    def client(self, swarm):
        return HttpCaller(self, swarm, {})

    def member(self, name, swarm, **settings):
        status, opened = self.request("POST", "/v1/members", f"swarm={swarm}",
                                      {"id": name, "ttl": "1h", **settings})
        self.assertEqual(status, 200, opened)
        return HttpCaller(self, swarm, {"Waggle-Member": opened["member"]})

    def connect(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=program.PATIENCE)
        self.addCleanup(connection.close)
        return connection

    def request(self, method, path, query="", body=None, headers=None):
        data = None if body is None else json.dumps(body).encode()
        self.connection.request(method, f"{path}?{query}", data, headers or {})
        response = self.connection.getresponse()
        reply = json.load(response)
        self.responses.check_body(method, path, response.status, reply)
        return response.status, reply

    def events(self, path, query="", headers=None):
        """Yields the name and data of each server-sent event."""
        connection = self.connect()
        deadline = time.monotonic() + program.PATIENCE
        connection.request("GET", f"{path}?{query}", headers=headers or {})
        for line in connection.getresponse():
            field, _, text = line.decode().rstrip("\n").partition(": ")
            if field == "event":
                name = text
            elif field == "data":
                self.responses.check_event(path, name, json.loads(text))
                self.assertLess(time.monotonic(), deadline, "the expected event did not come")
                yield name, json.loads(text)
