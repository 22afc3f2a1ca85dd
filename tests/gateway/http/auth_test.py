"""Tokens, access rules, TLS, and the Host and Origin checks."""

import http.client
import socket
import ssl
import subprocess

import program
from http_case import HttpCase, next_event

RULES = """
[[rule]]
agents = ["boss"]
allow = ["read", "write", "claim", "administer"]

[[rule]]
agents = ["guest", "~client"]
keys = ["open/*"]
allow = ["read", "write"]
"""
# The server does not recognize this address as loopback, yet no other machine can reach it.
SEEMS_REMOTE = "[::ffff:127.0.0.1]:0"
TOKENS = ("--http-tokens", "tokens")
TLS = ("--http-tls-cert", "cert.pem", "--http-tls-key", "key.pem")


class AuthCase(HttpCase):
    def new_token(self, agent, *arguments):
        return self.out("token", "new", agent, "--tokens", "tokens", *arguments).strip()

    def write(self, name, text):
        (self.directory / name).write_text(text)
        (self.directory / name).chmod(0o600)
        return name

    def refusal(self, code, *arguments, address="127.0.0.1:0"):
        return self.expect(code, "serve", "--memory", "--listen", "tcp://127.0.0.1:0",
                           "--http", address, *arguments).stderr


class Tokens(AuthCase):
    def setUp(self):
        super().setUp()
        self.guest = self.new_token("guest")
        self.token = self.boss = self.new_token("boss")
        self.out("keys", "new", "server.key")
        self.write("authorized_keys", "")
        self.options = (*TOKENS, "--key", "server.key", "--access-log", "access.log",
                        "--access-rules", self.write("rules.toml", RULES), "--log-level", "debug")
        self.serve_http(*self.options)
        self.put("secret")

    def test_without_a_valid_token_only_bare_probes_answer(self):
        stored = (self.directory / "tokens").read_text()
        for self.token in (None, self.boss[:-1], stored.split()[0]):
            for path in ("/v1/list", "/v1/events", "/metrics", f"/v1/whoami?token={self.boss}"):
                self.call(path, status=401)
            self.put("k", status=401)
            self.assertNotIn("checks", self.call("/healthz"))
        self.server.wait_for_message("HTTP POST /v1/put from 127.0.0.1: 401")
        log = self.directory / "access.log"
        self.until(lambda: "a token is required" in log.read_text(), "the access log")
        for text in (self.server.messages, log.read_text(), stored):
            self.assertNotIn(self.boss[:-1], text)

    def test_the_dashboard_s_files_need_no_token(self):
        self.token = None
        page = self.fetch("/")
        self.assertIn("text/html", page.headers["Content-Type"])
        self.assertIn("default-src 'self'", page.headers["Content-Security-Policy"])
        cached = self.fetch("/", headers={"If-None-Match": page.headers["ETag"]})
        self.assertEqual((cached.status, cached.text), (304, ""))

    def test_access_rules_apply_to_the_token_s_agent(self):
        once = {"Idempotency-Key": "shared"}
        self.put("secret", headers=once)
        self.token = self.guest
        self.assertEqual(self.call("/v1/whoami")["agent"], "guest")
        self.put("open/a")
        self.put("secret", headers=once, status=403)
        self.call("/v1/get?key=secret", status=403)
        self.call("/v1/clear", {"yes": True}, status=403)
        for path in ("/v1/list", "/v1/changes?since=0"):
            self.assertNotIn("secret", str(self.call(path)))
        self.assertIn("guest", str(self.call("/v1/log?key=open/a")))

    def test_a_stream_follows_the_current_rules(self):
        self.put("open/a")
        self.token = self.guest
        stream = self.stream("?since=0")
        self.assertEqual(next_event(stream)["key"], "open/a")
        self.write("rules.toml", RULES.replace("open/*", "secret"))
        self.reload()
        self.assertEqual(next_event(stream)["event"], "reset")
        self.assertEqual(next_event(stream)["key"], "secret")

    def test_a_resumed_stream_starts_over_only_if_the_read_rules_changed(self):
        self.put("open/a")
        unrestricted = next_event(self.stream("?since=0"))["id"]
        self.token = self.guest
        last = next_event(self.stream("?since=0"))["id"]
        self.assertEqual(self.call(f"/v1/changes?since={last}")["changes"], [])

        def resume(event_id):
            return self.stream(headers={"Last-Event-ID": event_id})

        self.assertEqual(next_event(resume(last), synced=True)["event"], "synced")
        self.assertEqual(next_event(resume(unrestricted))["event"], "reset")
        self.server.end()
        self.write("rules.toml", RULES.replace("open/*", "secret"))
        self.serve_http(*self.options)
        for stream in (resume(last), self.stream(f"?since={last}")):
            self.assertEqual(next_event(stream)["event"], "reset")
            self.assertEqual(next_event(stream)["key"], "secret")

    def test_streams_that_share_a_poll_each_get_what_they_may_read(self):
        for swarm in ("default", "new"):
            query = f"?swarm={swarm}"
            self.token = self.guest
            polling = self.stream(query)
            self.token = self.boss
            other = self.stream(query)
            for key in ("secret/1", "secret/2", "open/a"):
                self.put(key, query=query)
                self.assertEqual(next_event(other)["key"], key)
            self.assertEqual(next_event(polling)["key"], "open/a")

    def test_coordinator_wide_figures_need_permission_on_every_swarm(self):
        def figures():
            return ({check["name"] for check in self.call("/v1/health")["checks"]},
                    set(self.call("/v1/coordinator_status")["counters"]))

        self.until(lambda: "agents" in figures()[0], "the first sample")
        self.assertIn("sessions", figures()[1])
        nobody = self.new_token("nobody")
        self.reload()
        for self.token in (self.guest, nobody):
            self.assertEqual(figures(), ({"writable"}, {"claims", "ephemeral_keys"}))
            self.assertEqual({name.partition("{")[0] for name in self.metrics()},
                             {"build_info", "writable"})
        self.server.end()
        self.serve_http("--memory", *self.options)  # without any swarm
        self.assertNotIn("sessions", figures()[1])
        self.assertNotIn("checks", self.call("/healthz"))

    def test_metrics_hide_swarms_and_sizes_from_partial_readers(self):
        self.await_metrics({'keys{swarm="default"}': 1})
        self.assertIn("checks", self.call("/healthz"))
        self.token = self.guest
        self.assertIn("writable", self.metrics())
        self.assertNotRegex(str(self.metrics()), "swarm=|bytes")
        self.assertNotIn("checks", self.call("/healthz"))
        self.assertNotIn("MiB", str(self.call("/v1/health")))

    def test_a_token_can_be_limited_to_one_swarm(self):
        self.token = self.new_token("boss", "--swarm", "lab")
        self.reload()
        self.put("k")
        for path in ("/v1/list", "/v1/events"):
            self.call(path + "?swarm=default", status=403)
        self.assertNotIn("default", str(self.await_metrics({'keys{swarm="lab"}': 1})))

    def test_revoking_a_token_ends_its_streams(self):
        stream = self.stream()
        waiting = self.begin("/v1/task_claim", {"wait": "1h"})
        self.await_metrics({"http_waits": 1})
        self.out("token", "revoke", "boss", "--tokens", "tokens")
        self.reload()
        self.assertEqual(waiting.getresponse().status, 401)
        self.assertEqual(next_event(stream)["code"], "denied")
        self.assertIsNone(next_event(stream))
        self.put("k", status=401)
        [left] = self.json("token", "ls", "--tokens", "tokens")["tokens"]
        self.assertEqual(left["agent"], "guest")
        for code in (0, 3):
            self.expect(code, "token", "revoke", left["id"], "--tokens", "tokens")
        self.reload()
        for self.token in (self.guest, None):
            self.call("/v1/whoami", status=401)

    def test_an_invalid_line_admits_nobody_and_leaves_the_other_tokens(self):
        boss = (self.directory / "tokens").read_text().splitlines()[-1]
        self.write("tokens", f"# pasted by mistake\n{self.guest} guest\n{boss}\n")
        self.reload("tokens:2: expected")
        self.assertNotIn(self.guest, self.server.messages)
        self.put("k")
        self.token = self.guest
        self.call("/v1/whoami", status=401)

    def test_a_token_s_claim_survives_a_restart(self):
        token = self.call("/v1/claim", {"pattern": "k", "ttl": "1h"})["token"]
        self.server.end()
        self.serve_http(*self.options)
        self.call("/v1/claim_renew", {"pattern": "k", "token": token})


class Exposure(AuthCase):
    def new_certificate(self):
        subprocess.run(
            "openssl req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem -subj /CN=test "
            "-addext subjectAltName=IP:127.0.0.1".split(),
            cwd=self.directory, check=True, capture_output=True, timeout=program.PATIENCE)
        self.tls = ssl.create_default_context(cafile=self.directory / "cert.pem")

    def test_anonymous_requests_have_the_rights_of_the_command_line(self):
        self.serve_http("--memory", "--access-rules", self.write("rules.toml", RULES))
        self.put("open/a")
        self.put("secret", status=403)

    def test_unsafe_or_broken_settings_stop_the_start(self):
        self.out("keys", "new", "server.key")
        self.new_token("boss")
        self.assertIn("needs bearer tokens", self.refusal(7, "--key", "server.key"))
        self.assertIn("bearer tokens", self.refusal(7, "--http-insecure", address=SEEMS_REMOTE))
        self.assertIn("unencrypted", self.refusal(7, *TOKENS, address=SEEMS_REMOTE))
        self.assertIn("and a port", self.refusal(2, address="127.0.0.1"))
        self.assertIn("together", self.refusal(1, *TLS[:2]))
        self.assertIn("cert.pem", self.refusal(1, *TLS))
        (self.directory / "tokens").chmod(0o666)
        self.assertIn("chmod", self.refusal(7, *TOKENS))
        self.serve_http("--memory")
        self.assertIn("in use", self.refusal(5, address=f"127.0.0.1:{self.port}"))

    def test_the_insecure_flag_waives_only_tls(self):
        try:
            with socket.socket(socket.AF_INET6) as probe:
                probe.bind(("::ffff:127.0.0.1", 0))
        except OSError:
            self.skipTest("no IPv6")
        self.new_token("boss")
        self.serve_http("--memory", *TOKENS, "--http-insecure", address=SEEMS_REMOTE)
        self.server.wait_for_message("unencrypted")
        self.put("k", status=401)

    def test_tls_serves_large_bodies_and_reloads_its_certificate(self):
        self.new_certificate()
        self.serve_http("--memory", *TLS)
        self.assertRegex(self.server.ready["http"], "^https://")
        stream = self.stream()
        self.tls = None
        self.assertRaises((OSError, http.client.BadStatusLine), self.fetch, "/healthz")
        self.new_certificate()
        self.reload("TLS certificate reloaded")
        self.put("k", "v" * 900_000)
        self.assertEqual(len(next_event(stream)["value"]), 900_000)

    def test_a_request_through_a_proxy_needs_a_token(self):
        self.serve_http("--memory")
        for name in ("Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Real-IP"):
            refusal = self.put("k", headers={name: "203.0.113.9"}, status=403)
            self.assertIn("--http-tokens", refusal["text"])
        self.token = self.new_token("boss")
        self.serve_http("--memory", *TOKENS)
        self.put("k", headers={"X-Forwarded-For": "203.0.113.9"})

    def test_other_hosts_and_origins_are_refused(self):
        hosts = ("--http-allowed-hosts", "a.example, B.example")
        self.assertIn("needs bearer tokens", self.refusal(7, *hosts))
        self.token = self.new_token("boss")
        self.serve_http("--memory", *hosts, *TOKENS)
        for host in ("localhost:1", "[::1]:1", "b.EXAMPLE"):
            self.put("k", headers={"Host": host, "Origin": f"https://{host}"})
        for host in ("c.example", "127.0.0.1.example", "localhost.example", "x.a.example"):
            self.put("k", headers={"Host": host}, status=403)
        for origin in ("null", "", "http://127.0.0.1:1", f"http://127.0.0.1:{self.port}.example"):
            self.put("k", headers={"Origin": origin}, status=403)


if __name__ == "__main__":
    program.main()
