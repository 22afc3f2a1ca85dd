"""The rows of docs/operate/troubleshooting.md that concern HTTP."""

import http.client
import json
import shutil
import socket
import subprocess

import program
from remedy_case import RemedyCase

NGINX = """
daemon off;
master_process off;
pid nginx.pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    scgi_temp_path scgi;
    uwsgi_temp_path uwsgi;
    server {{
        listen 127.0.0.1:{port};
        location / {{
            proxy_pass http://127.0.0.1:{upstream};
            proxy_http_version 1.1;
            {settings}
        }}
    }}
}}
"""


def status(port, path, body=None, **headers):
    """Sends a GET, or a POST if there is a body."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=program.PATIENCE)
    try:
        connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
        return connection.getresponse().status
    finally:
        connection.close()


def accepts(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


class Http(RemedyCase):
    def setUp(self):
        super().setUp()
        self.port = self.reserve_ports(1)
        self.http = ("--memory", "--http", f"127.0.0.1:{self.port}", "--timeout", "30s")

    def nginx(self, settings=""):
        """Starts nginx in front of the coordinator, and returns its port."""
        executable = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin")
        self.assertTrue(executable, "cannot find nginx; install the nginx package")
        port = self.reserve_ports(1)
        prefix = self.directory / f"nginx-{port}"
        prefix.mkdir()
        file = prefix / "nginx.conf"
        file.write_text(NGINX.format(port=port, upstream=self.port, settings=settings))
        process = self.enterContext(
            subprocess.Popen([executable, "-p", prefix, "-c", file, "-e", "stderr"]))
        self.addCleanup(process.kill)
        self.until(lambda: accepts(port), "nginx listens")
        return port

    def test_connections_are_refused_until_http_is_turned_on(self):
        server = self.serve("--memory")
        self.assertRaises(ConnectionRefusedError, status, self.port, "/v1/whoami")
        self.restart(server, *self.http)
        self.assertEqual(status(self.port, "/v1/whoami"), 200)

    def test_a_new_token_ends_a_401(self):
        file = ("--tokens", "tokens")

        def new_token(agent):
            return {"Authorization": "Bearer " + self.out("token", "new", agent, *file).strip()}

        new_token("bob")
        revoked = new_token("ada")
        self.out("token", "revoke", "ada", *file)
        server = self.serve(*self.http, "--http-tokens", "tokens")
        self.assertEqual([one["agent"] for one in self.json("token", "ls", *file)["tokens"]],
                         ["bob"])
        for headers in ({}, revoked):
            self.assertEqual(status(self.port, "/v1/whoami", **headers), 401)
        added = new_token("ada")
        server.wait_for_message("HTTP credentials reloaded")
        self.assertEqual(status(self.port, "/v1/whoami", **added), 200)

    def test_an_allowed_and_unchanged_host_ends_a_403_through_a_proxy(self):
        server = self.serve(*self.http)
        rewriting, passing = self.nginx(), self.nginx("proxy_set_header Host $http_host;")
        write = ("/v1/put", {"key": "plan", "value": "north"})
        browser = {"Host": "waggle.example:8080", "Origin": "http://waggle.example:8080"}
        self.assertEqual(status(passing, *write, **browser), 403)
        token = self.out("token", "new", "ada", "--tokens", "tokens").strip()
        browser["Authorization"] = f"Bearer {token}"
        self.restart(server, *self.http, "--http-allowed-hosts", "waggle.example",
                     "--http-tokens", "tokens")
        self.assertEqual(status(rewriting, *write, **browser), 403)
        self.assertEqual(status(passing, *write, **browser), 200)

    def test_higher_limits_of_nginx_end_a_413_and_a_504(self):
        self.serve(*self.http)
        low = self.nginx("client_max_body_size 1k; proxy_read_timeout 100ms;")
        high = self.nginx("client_max_body_size 4m; proxy_read_timeout 1h;")
        write = ("/v1/put", {"key": "plan", "value": "x" * 2000})
        self.assertEqual([status(port, *write) for port in (low, high)], [413, 200])
        self.out("claim", "take", "gate", "--ttl", "1h")
        self.assertEqual(status(low, "/v1/claim", {"pattern": "gate", "wait": "1h"}), 504)
        self.out("claim", "take", "door", "--ttl", "500ms")
        self.assertEqual(status(high, "/v1/claim", {"pattern": "door", "wait": "1h"}), 200)


if __name__ == "__main__":
    program.main()
