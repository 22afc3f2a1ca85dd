"""Cross-origin requests, and the headers of every response."""

import email.utils
import time

import program
from http_case import HttpCase

APP = "https://app.example"
FROM_APP = {"Origin": APP}
ALLOW_ORIGIN = "Access-Control-Allow-Origin"


class Cors(HttpCase):
    def preflight(self, origin):
        return self.fetch("/v1/put", method="OPTIONS", headers={
            "Origin": origin, "Access-Control-Request-Method": "POST"})

    def test_it_is_off_by_default(self):
        self.serve_http("--memory")
        refused = self.preflight(APP)
        self.assertEqual((refused.status, refused.headers[ALLOW_ORIGIN]), (403, None))
        self.assertIn("http.allowed_origins", refused.text)
        sent = email.utils.parsedate_to_datetime(refused.headers["Date"])
        self.assertAlmostEqual(sent.timestamp(), time.time(), delta=600)

    def test_only_an_allowed_origin_may_call_and_read(self):
        token = self.out("token", "new", "ada", "--tokens", "tokens").strip()
        self.serve_http("--memory", "--http-tokens", "tokens", "--http-allowed-origins",
                        "http://[::1]:5173, HTTPS://App.example:443/",
                        config='[http]\nbody_bytes = "1KiB"\n')
        allowed = self.preflight(APP)
        self.assertEqual((allowed.status, allowed.headers["Content-Length"]), (204, None))
        self.assertIn("DELETE", allowed.headers["Access-Control-Allow-Methods"])
        for name in ("Authorization", "Idempotency-Key", "Last-Event-ID", "Waggle-Member",
                     "Mcp-Session-Id"):
            self.assertIn(name, allowed.headers["Access-Control-Allow-Headers"])
        self.assertEqual(self.preflight("http://[::1]:5173").status, 204)

        responses = [allowed, self.fetch("/v1/list", headers=FROM_APP)]
        self.token = token
        responses += [self.fetch("/v1/incr", body, FROM_APP) for body in ({"key": "n"}, "x" * 2000)]
        responses.append(self.stream(headers=FROM_APP))
        self.assertEqual([response.status for response in responses], [204, 401, 200, 413, 200])
        for response in responses:
            self.assertEqual(response.headers[ALLOW_ORIGIN], APP)
            self.assertEqual(response.headers["Vary"], "Origin")
            self.assertIn("Retry-After", response.headers["Access-Control-Expose-Headers"])
            self.assertRegex(response.headers["Date"], r"^\w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT$")

        for origin in ("http://app.example", APP + ":444", APP + ".example", "null"):
            for refused in (self.preflight(origin),
                            self.fetch("/v1/incr", {"key": "n"}, {"Origin": origin})):
                self.assertEqual((refused.status, refused.headers[ALLOW_ORIGIN]), (403, None))
        self.assertEqual(self.call("/v1/get?key=n")["value"], 1)

    def test_the_setting_takes_only_exact_origins(self):
        for origin in ("*", "null", "app.example", "https://*.example", APP + "/path"):
            refused = self.expect(2, "serve", "--memory", "--listen", "tcp://127.0.0.1:0",
                                  "--http", "127.0.0.1:0", "--http-allowed-origins", origin)
            self.assertIn("origins without paths or wildcards", refused.stderr)


if __name__ == "__main__":
    program.main()
