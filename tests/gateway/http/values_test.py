"""Values as raw bodies: /v1/value and /v1/value/upload."""

import base64
import http.client
import json
import pathlib
import random

import program
from http_case import HttpCase

MIB = 1 << 20
CHUNK = 256 << 10
DATA = random.Random(1).randbytes(3 * MIB + 5)
VALUE = "/v1/value?key=k"
UPLOAD = "/v1/value/upload?key=k&upload=first"
RULES = """
[[rule]]
agents = ["boss", "deputy"]
allow = ["read", "write"]

[[rule]]
agents = ["guest"]
keys = ["public"]
allow = ["read", "write"]
"""


class ValueCase(HttpCase):
    def write(self, body, query="", **options):
        return self.call(VALUE + query, body, method="PUT", **options)

    def append(self, offset, body, **options):
        headers = {"Content-Range": f"bytes {offset}-{offset + len(body) - 1}/*"}
        return self.call(UPLOAD, body, headers, "PUT", **options)

    def read(self, headers=None, path=VALUE, status=200, method=None):
        connection = self.begin(path, headers=headers, method=method)
        response = connection.getresponse()
        response.body = response.read()
        connection.close()
        self.assertEqual(response.status, status, response.body[:200])
        return response

    def begin_put(self, path, size, **headers):
        """Sends only the head."""
        return self.begin(path, None, {"Content-Length": str(size), **headers}, "PUT")


class Writing(ValueCase):
    def test_a_body_of_any_size_comes_back_unchanged(self):
        self.serve_http()
        for size in (0, 1, MIB, MIB + 1, 2 * MIB, len(DATA)):
            pieces = (DATA[at:min(at + 70_001, size)] for at in range(0, size, 70_001))
            for body in (DATA[:size], pieces):
                with self.subTest(size=size, chunked=body is pieces):
                    self.assertEqual(self.write(body)["code"], "committed")
                    response = self.read()
                    self.assertTrue(response.body == DATA[:size])
                    self.assertEqual(response.headers["Content-Length"], str(size))
                    self.assertEqual("stub" in self.call("/v1/get?key=k"), size > MIB)
                    self.call("/v1/delete", {"key": "k"})

    def test_the_content_type_comes_from_the_header_or_the_query(self):
        self.serve_http("--memory")
        for media, query, expected in [("application/json; charset=utf-8", "", "json"),
                                       ("text/html", "", "text"), ("image/png", "", "bytes"),
                                       ("text/html", "&type=json", "json")]:
            for body in (b'"a"', b'"%s"' % (b"a" * MIB)):
                self.write(body, query, headers={"Content-Type": media})
                self.assertEqual(self.call("/v1/get?key=k")["type"], expected)
        self.assertIn("JSON", self.write(b"{", "&type=json", status=400)["text"])

    def test_the_options_of_put_apply(self):
        self.serve_http("--memory")
        self.write(DATA, "&if_absent&ttl=1h")
        self.assertIn("~ttl_ms", self.call("/v1/get?key=k")["metadata"])
        self.write(DATA[1:], "&if_absent", status=409)
        self.write(DATA[1:], f"&if_version={self.read().headers['Waggle-Version']}")
        token = self.call("/v1/claim", {"pattern": "k", "ttl": "1h"})["token"]
        self.write(DATA, status=403)
        self.write(b"small", f"&token={token}&detach")
        self.assertEqual(self.read().body, b"small")

    def test_an_idempotency_key_writes_once(self):
        self.serve_http()
        once = {"Idempotency-Key": "a"}
        first = self.write(DATA, "&if_absent", headers=once)
        self.assertEqual(self.write(DATA, "&if_absent", headers=once), first)
        self.write(DATA[1:], "&if_absent", headers=once, status=422)

    def test_a_bad_request_is_refused_before_its_body(self):
        self.serve_http("--memory", config='[limits]\ndetached_bytes_max = "8MiB"\n')
        for path, size, headers, status in [
                (VALUE, (1 << 30) + 1, {}, 413), (VALUE + "&tll=1h", 9, {}, 400),
                ("/v1/value", 9, {}, 400), (VALUE + "&value=1", 9, {}, 400),
                (VALUE, 9, {"Content-Range": "bytes 1-9/10"}, 400),
                (VALUE, 9, {"If-Match": '"a"'}, 400), (VALUE, 9, {"Waggle-Member": "m"}, 400),
                (VALUE, 9, {"Origin": "https://other.example"}, 403),
                (VALUE, 9, {"Content-Encoding": "gzip"}, 415),
                (VALUE, 9 * MIB, {}, 429), (UPLOAD, 9 * MIB, {}, 429),
                (UPLOAD, CHUNK, {"Content-Range": f"bytes 0-{CHUNK - 1}/{9 * MIB}"}, 429),
                (UPLOAD, CHUNK, {"Content-Range": f"bytes 0-{CHUNK - 1}/{2 << 30}"}, 413),
                *((UPLOAD, 9, {"Content-Range": f"bytes {wrong}"}, 400)
                  for wrong in ("0-7/*", "0-8/8", "0-8/10", "8-0/9", "0-8", "*/9")),
                (UPLOAD, 9, {"Content-Range": "9"}, 400), ("/v1/put", 1 << 30, {}, 405)]:
            with self.subTest(path=path, headers=headers):
                socket = self.begin_put(path, size, Expect="100-continue", **headers).sock
                self.assertEqual(socket.recv(12), b"HTTP/1.1 %d" % status)

    def test_continue_is_sent_once_and_the_connection_stays_open(self):
        self.serve_http("--memory")
        connection = self.begin_put(VALUE, len(DATA), Expect="100-continue")
        self.assertEqual(connection.sock.recv(99), b"HTTP/1.1 100 Continue\r\n\r\n")
        connection.send(DATA)
        self.assertRegex(connection.sock.recv(4096), b"(?s)^HTTP/1.1 200.*keep-alive")

    def test_a_body_that_stalls_or_is_cut_writes_nothing(self):
        self.serve_http("--memory", config='[http]\nio_timeout = "1s"\n')
        self.put("other")
        connection = self.begin_put(VALUE, len(DATA))
        connection.send(DATA[:-1])
        self.assertEqual(connection.getresponse().status, 408)
        connection = self.begin_put(VALUE, len(DATA))
        connection.send(DATA[:-1])
        connection.close()
        self.await_metrics({"http_operations": 0})
        self.read(status=404)

    def test_a_json_put_above_1_mib_works_or_names_the_route(self):
        self.serve_http()
        text = "x" * (2 * MIB)
        for headers in ({}, {"Idempotency-Key": "a"}):
            self.put("k", text, headers=headers)
            self.assertTrue(self.read().body == text.encode())
        self.assertIn("PUT /v1/value", self.put("k", text * 2, status=413)["text"])
        member = {"Waggle-Member": self.call("/v1/members", {})["member"]}
        self.assertIn("/v1/value/upload", self.put("k", text, headers=member, status=400)["text"])
        self.call("/v1/put", {"key": "k", "stub": self.append(0, DATA)["stub"]}, member)
        self.assertTrue(self.read().body == DATA)

    @program.without_quarantine
    def test_the_server_does_not_hold_the_value_in_memory(self):
        self.serve_http()
        status = pathlib.Path(f"/proc/{self.server.process.pid}/status")

        def peak():
            return int(status.read_text().partition("VmHWM:")[2].split()[0]) << 10

        self.write(DATA)
        before, count = peak(), 100
        self.write(DATA for _ in range(count))
        response = self.begin(VALUE).getresponse()
        self.assertEqual((response.status, response.length), (200, count * len(DATA)))
        for _ in range(count):
            part = response.read(len(DATA))
            self.assertEqual((len(part), part == DATA), (len(DATA), True))
        self.assertLess(peak() - before, program.MEMORY_FACTOR * count * len(DATA) / 2)


class Uploading(ValueCase):
    def test_an_upload_continues_after_a_cut_and_a_restart(self):
        self.serve_http()
        self.assertEqual(self.call(UPLOAD), {"size": 0})
        connection = self.begin_put(UPLOAD, len(DATA))
        connection.send(DATA[:3 * CHUNK + 9])
        self.until(lambda: self.call(UPLOAD)["size"] == 3 * CHUNK, "three chunks arrive")
        connection.close()
        self.server.end()
        self.serve_http()
        self.assertEqual(self.append(0, DATA, status=409)["size"], 3 * CHUNK)
        done = self.append(3 * CHUNK, DATA[3 * CHUNK:])
        self.assertEqual(self.call(UPLOAD), done)
        self.read(status=404)
        self.call("/v1/put", {"key": "other", "stub": done["stub"]}, status=400)
        self.call("/v1/put", {"key": "k", "stub": done["stub"]})
        self.assertEqual(self.call("/v1/get?key=k")["hash"], done["hash"])
        self.assertTrue(self.read().body == DATA)

    def test_a_part_must_match_its_range_and_only_the_last_gives_a_stub(self):
        self.serve_http("--memory")
        start = {"Content-Range": f"bytes 0-{2 * MIB - 1}/{len(DATA)}"}
        self.call(UPLOAD, (piece for piece in [DATA[:9]]), start, "PUT", status=400)
        self.assertEqual(self.call(UPLOAD, DATA[:2 * MIB], start, "PUT"), {"size": 2 * MIB})
        rest = {"Content-Range": f"bytes {2 * MIB}-{len(DATA) - 1}/{len(DATA)}"}
        self.assertIn("stub", self.call(UPLOAD, DATA[2 * MIB:], rest, "PUT"))

    def test_json_is_checked_across_parts_and_restarts(self):
        self.serve_http()
        document = ('[{"a":"' + "€" * MIB + '"}]').encode()
        ends = {"whole": document[MIB:], "cut": document[MIB:-1], "bad": document[MIB:] + b"]"}
        for name in ends:
            self.call(f"{UPLOAD}{name}&type=json", document[:MIB], method="PUT")
        self.server.end()
        self.serve_http()

        def finish(name, **options):
            headers = {"Content-Range": f"bytes {MIB}-{MIB + len(ends[name]) - 1}/*"}
            return self.call(UPLOAD + name, ends[name], headers, "PUT", **options)

        self.assertIn(f"byte {len(document) + 1}", finish("bad", status=400)["text"])
        self.call("/v1/put", {"key": "k", "stub": finish("whole")["stub"]})
        self.call("/v1/put", {"key": "k", "stub": finish("cut")["stub"]}, status=400)
        self.assertTrue(self.read().body == document)

    def test_only_the_last_part_may_end_within_a_chunk(self):
        self.serve_http("--memory")
        self.assertEqual(self.append(0, DATA[:9]), {"size": 9})
        self.assertIn("whole chunks", self.append(9, DATA[9:99], status=400)["text"])


class Reading(ValueCase):
    def test_ranges(self):
        self.serve_http()
        for data in (DATA[:999], DATA):
            self.write(data)
            size = len(data)
            for wanted, first, end in [("0-0", 0, 1), ("7-", 7, size), ("-5", size - 5, size),
                                       (f"5-{size * 2}", 5, size), (f"-{size * 2}", 0, size),
                                       (f"{size // 3}-{size // 2}", size // 3, size // 2 + 1)]:
                with self.subTest(size=size, wanted=wanted):
                    response = self.read({"Range": f"bytes={wanted}"}, status=206)
                    self.assertTrue(response.body == data[first:end])
                    self.assertEqual(response.headers["Content-Range"],
                                     f"bytes {first}-{end - 1}/{size}")
            for outside in (f"{size}-", "-0"):
                response = self.read({"Range": f"bytes={outside}"}, status=416)
                self.assertEqual(response.headers["Content-Range"], f"bytes */{size}")
            for ignored in ("bytes=9-1", "bytes=0-1,5-6", "bytes=-", "lines=1-2", "bytes=a-"):
                self.assertTrue(self.read({"Range": ignored}).body == data, ignored)
            head = self.read(method="HEAD")
            self.assertEqual((head.headers["Content-Length"], head.body), (str(size), b""))

    def test_a_resumed_download_never_mixes_versions(self):
        self.serve_http()
        self.write(DATA)
        stub = self.call("/v1/get?key=k")["stub"].replace("+", "%2B")
        rest = {"Range": "bytes=9-", "If-Range": self.read().headers["ETag"]}
        self.assertTrue(self.read(rest, status=206).body == DATA[9:])
        self.write(DATA[1:])
        self.assertTrue(self.read(rest).body == DATA[1:])
        self.assertTrue(self.read(rest, f"{VALUE}&stub={stub}", 206).body == DATA[9:])
        self.read(path=f"/v1/value?key=other&stub={stub}", status=410)
        self.read(path=f"{VALUE}&stub={base64.b64encode(b'abc').decode()}", status=400)

    def test_preconditions_compare_entity_tags(self):
        self.serve_http("--memory")
        for data in (DATA[:99], DATA):
            self.write(data)
            tag = self.read(method="HEAD").headers["ETag"]
            for tags, if_match, if_none_match in [(tag, 206, 304), (f'"a", {tag}', 206, 304),
                                                  ("*", 206, 304), (f"W/{tag}", 412, 304),
                                                  ('"other"', 412, 206)]:
                self.read({"Range": "bytes=0-9", "If-Match": tags}, status=if_match)
                self.read({"Range": "bytes=0-9", "If-None-Match": tags}, status=if_none_match)

    def test_a_browser_does_not_run_a_value(self):
        self.serve_http("--memory")
        self.write(b"<script>alert(1)</script>", headers={"Content-Type": "text/html"})
        headers = self.read().headers
        self.assertEqual(headers["Content-Type"], "text/plain; charset=utf-8")
        self.assertEqual(headers["Content-Disposition"], "attachment")
        self.assertEqual(headers["X-Content-Type-Options"], "nosniff")
        self.assertIn("sandbox", headers["Content-Security-Policy"])

    def test_only_a_register_has_a_raw_value(self):
        self.serve_http("--memory")
        self.read(status=404)
        self.call("/v1/incr", {"key": "k"})
        self.assertIn("counter", json.loads(self.read(status=400).body)["text"])


class Access(ValueCase):
    def setUp(self):
        super().setUp()
        self.boss, self.deputy, self.guest = (
            self.out("token", "new", name, "--tokens", "tokens").strip()
            for name in ("boss", "deputy", "guest"))
        (self.directory / "rules.toml").write_text(RULES)
        self.serve_http("--http-tokens", "tokens", "--access-rules", "rules.toml")
        self.token = self.boss

    def test_tokens_and_access_rules_apply(self):
        self.write(DATA)
        stub = self.call("/v1/get?key=k")["stub"].replace("+", "%2B")
        for self.token, status in ((None, 401), (self.guest, 403)):
            for path in (VALUE, f"{VALUE}&stub={stub}", UPLOAD):
                self.read(path=path, status=status)
            for body in (b"small", DATA[:MIB + 1]):
                self.write(body, status=status)
        self.read(path=f"/v1/value?key=public&stub={stub}", status=410)

    def test_an_upload_belongs_to_its_agent(self):
        stub = self.append(0, DATA)["stub"]
        self.token = self.deputy
        self.assertEqual(self.call(UPLOAD), {"size": 0})
        self.call("/v1/put", {"key": "k", "stub": stub}, status=400)

    def test_revoking_a_token_ends_its_transfers(self):
        self.write(DATA for _ in range(10))
        download = self.begin(VALUE).getresponse()
        upload = self.begin_put(UPLOAD, len(DATA))
        upload.send(DATA[:CHUNK])
        self.until(lambda: self.call(UPLOAD)["size"] == CHUNK, "a chunk arrives")
        self.out("token", "revoke", "boss", "--tokens", "tokens")
        self.reload()
        upload.send(DATA[:CHUNK])
        self.assertEqual(upload.getresponse().status, 401)
        self.assertRaises(http.client.IncompleteRead, download.read)


if __name__ == "__main__":
    program.main()
