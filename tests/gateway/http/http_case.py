"""A coordinator with HTTP, and a client for it."""

import http.client
import json
import signal
import time
import urllib.parse

import program


def next_event(stream, synced=False):
    """The next server-sent event, or None at the end. Skips heartbeats and, by default, synced."""
    deadline = time.monotonic() + program.PATIENCE
    while time.monotonic() < deadline:
        fields = {}
        while line := stream.readline().decode().rstrip("\n"):
            name, _, fields[name] = line.partition(": ")
        if not fields:
            return None
        if fields["event"] != "heartbeat" and (synced or fields["event"] != "synced"):
            return {"event": fields["event"], "id": fields.get("id"), **json.loads(fields["data"])}
    raise AssertionError("no event in time")


class HttpCase(program.Case):
    token = None
    tls = None

    def serve_http(self, *arguments, address="127.0.0.1:0", **options):
        self.server = self.serve("--http", address, "--timeout", "30s", *arguments, **options)
        self.port = urllib.parse.urlsplit(self.server.ready["http"]).port

    def reload(self, message="HTTP credentials reloaded"):
        since = len(self.server.err.lines)
        self.server.signal(signal.SIGHUP)
        self.server.wait_for_message(message, since)

    def connect(self):
        options = {"host": "127.0.0.1", "port": self.port, "timeout": program.PATIENCE}
        connection = (http.client.HTTPSConnection(context=self.tls, **options) if self.tls
                      else http.client.HTTPConnection(**options))
        self.addCleanup(connection.close)
        return connection

    def begin(self, path, body=None, headers=None, method=None):
        """Sends a request and returns its connection."""
        auth = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        connection = self.connect()
        connection.request(method or ("GET" if body is None else "POST"), path,
                           json.dumps(body) if isinstance(body, dict) else body,
                           {**auth, **(headers or {})})
        return connection

    def fetch(self, *arguments, **options):
        connection = self.begin(*arguments, **options)
        response = connection.getresponse()
        response.text = response.read().decode()
        connection.close()
        return response

    def call(self, *arguments, status=200, **options):
        response = self.fetch(*arguments, **options)
        self.assertEqual(response.status, status, response.text)
        body = json.loads(response.text)
        if status != 200:
            self.assertTrue(body["code"] and body["text"], body)
        return body

    def put(self, key, value="x", query="", **options):
        return self.call("/v1/put" + query, {"key": key, "value": value}, **options)

    def stream(self, query="", **options):
        response = self.begin("/v1/events" + query, **options).getresponse()
        self.addCleanup(response.close)
        self.assertEqual(response.headers["Content-Type"], "text/event-stream")
        self.assertEqual(next_event(response)["event"], "ready")
        return response

    def metrics(self):
        lines = self.fetch("/metrics").text.splitlines()
        pairs = (line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
        return {series.removeprefix("waggle_"): float(value) for series, value in pairs}

    def await_metrics(self, expected):
        deadline = time.monotonic() + program.PATIENCE
        while True:
            metrics = self.metrics()
            found = {series: metrics.get(series) for series in expected}
            if found == expected or time.monotonic() > deadline:
                self.assertEqual(found, expected)
                return metrics
            time.sleep(0.05)
