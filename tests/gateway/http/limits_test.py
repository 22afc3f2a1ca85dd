"""HTTP framing, and the limits on size, time and connections."""

import concurrent.futures
import http.client
import json
import re
import select
import socket
import time

import program
from http_case import HttpCase

GET = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n"
POST = b"POST /v1/incr HTTP/1.1\r\nHost: localhost\r\n"
CHUNKED = POST + b"Transfer-Encoding: chunked\r\n\r\n"


class Limits(HttpCase):
    def statuses(self, request, finish=True):
        """Sends raw bytes and reads until the server closes the connection."""
        with socket.create_connection(("127.0.0.1", self.port), program.PATIENCE) as peer:
            peer.sendall(request)
            if finish:
                peer.shutdown(socket.SHUT_WR)
            with peer.makefile("rb") as replies:
                return [int(code) for code in re.findall(rb"HTTP/1.1 (\d+)", replies.read())]

    def test_pipelined_chunked_and_continued_requests_are_served(self):
        self.serve_http("--memory")
        requests = (CHUNKED + b'7\r\n{"key":\r\n4\r\n"n"}\r\n0\r\n\r\n' + GET + b"\r\n"
                    + POST + b'Expect: 100-continue\r\nContent-Length: 11\r\n\r\n{"key":"n"}')
        self.assertEqual(self.statuses(requests), [200, 200, 100, 200])
        self.assertEqual(self.call("/v1/get?key=n")["value"], 2)

    def test_empty_lines_around_requests_are_ignored(self):
        self.serve_http("--memory")
        post = POST + b'Content-Length: 11\r\n\r\n{"key":"n"}\r\n'
        self.assertEqual(self.statuses(b"\r\n\r\n" + post + post), [200, 200])
        self.assertEqual(self.statuses(b"\r\n" * 9000 + post), [400])

    def test_the_host_of_an_absolute_target_is_the_one_that_is_checked(self):
        self.serve_http("--memory")
        self.put("k")
        for target, headers, status in [
                ("http://localhost/v1/list?limit=1", "Host: localhost", 200),
                ("HTTPS://localhost?a=b", "Host: other.example", 200),
                ("http://other.example/v1/list", "Host: localhost", 403),
                ("http://localhost/", "Host: other.example\r\nOrigin: http://other.example", 403),
                ("http://ada@localhost/", "Host: localhost", 400),
                ("http:///", "Host: localhost", 400),
                ("ftp://localhost/", "Host: localhost", 400),
                ("http://localhost/", "Accept: */*", 400)]:
            request = f"GET {target} HTTP/1.1\r\n{headers}\r\n\r\n"
            self.assertEqual(self.statuses(request.encode()), [status], request)

    def test_probes_need_no_host(self):
        self.serve_http("--memory")
        self.until(lambda: self.statuses(b"GET /readyz HTTP/1.0\r\n\r\n") == [200], "readiness")
        for request, status in [(b"GET /healthz HTTP/1.1\r\n", 200),
                                (b"OPTIONS /readyz?swarm=any HTTP/1.0\r\n", 200),
                                (b"GET /readyz?swarm=a%20b HTTP/1.0\r\n", 400),
                                (b"GET /readyz HTTP/1.1\r\nHost: other.example\r\n", 403),
                                (b"GET /metrics HTTP/1.0\r\n", 400)]:
            self.assertEqual(self.statuses(request + b"\r\n"), [status], request)

    def test_bad_requests_get_one_clear_status(self):
        self.serve_http("--memory", config='[http]\nbody_bytes = "1KiB"\n')
        for request, status in [
                (b"\x16\x03\x01 hello\r\n\r\n", 400),
                (b"GET /v1/list HTTP/1.1\r\n\r\n", 400),
                (GET + b"Host: localhost\r\n\r\n", 400),
                (GET + b"Filler: x\r\n" * 2000 + b"\r\n", 431),
                (POST + b"Content-Length: 99\r\n\r\n{}", 400),
                (POST + b"Content-Length: 50000\r\n\r\n" + b"x" * 50000, 413),
                (POST + b"Content-Length: 1025\r\nExpect: 100-continue\r\n\r\n", 413),
                (POST + b"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 400),
                (POST + b"Transfer-Encoding: gzip\r\n\r\n" + GET + b"\r\n", 400),
                (POST + b"Origin: null\r\nContent-Length: 42\r\n\r\n" + GET + b"\r\n", 403),
                (CHUNKED + b"1\r\nx\r\n" * 1025, 413),
                (CHUNKED + b"0\r\nTrailer: " + b"x" * 50000, 431)]:
            with self.subTest(request[:90]):
                self.assertEqual(self.statuses(request), [status])
        self.assertEqual(self.put("k")["revision"], 1)

    def test_a_large_result_must_be_paged(self):
        self.serve_http("--memory", config='[http]\nresult_bytes = "2MiB"\n')
        for key in range(16):
            self.put(str(key), "v" * 200_000)
        for path in ("/v1/list", "/v1/changes?since=0") * 3:
            self.assertIn("http.result_bytes", self.call(path, status=400)["text"])
        self.assertEqual(len(self.call("/v1/list?limit=2")["records"]), 2)

    def test_slow_requests_time_out(self):
        self.serve_http("--memory", config='[http]\nio_timeout = "200ms"\n')
        self.assertEqual(self.statuses(b"", finish=False), [])
        for request in (GET, POST + b"Content-Length: 9\r\n\r\n{"):
            # A busy machine may delay even the first byte, and then there is no request to answer.
            self.until(lambda: self.statuses(request, finish=False) == [408], "status 408")

    def test_a_body_may_take_any_time_unless_it_trickles(self):
        def status(piece_bytes):
            body = b'{"key":"n"}'.ljust(25 * piece_bytes)
            connection = self.begin("/v1/incr", b"", {"Content-Length": str(len(body))})
            for at in range(0, len(body), piece_bytes):
                if select.select([connection.sock], [], [], 0.2)[0]:
                    break
                connection.send(body[at:at + piece_bytes])
            return connection.getresponse().status

        self.serve_http("--memory", config='[http]\nio_timeout = "3s"\n')
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            self.assertEqual(list(pool.map(status, (4096, 1))), [200, 408])

    def test_a_slow_reader_gets_a_response_that_exceeds_the_socket_buffers(self):
        self.serve_http("--memory", config='[http]\nio_timeout = "3s"\n')
        for key in range(4):
            self.out("state", "put", key, "-", input="\x01" * 500_000)  # 3 MB as JSON
        response = self.begin("/v1/list").getresponse()
        body = b""
        for _ in range(50):
            body += response.read(16_384)
            time.sleep(0.1)
        self.assertEqual(len(json.loads(body + response.read())["records"]), 4)

    def test_a_proxy_may_have_no_room_for_longer_than_a_host_may_be_silent(self):
        self.serve_http("--memory")
        self.put("k", "v" * 300_000)
        with socket.socket() as proxy:
            proxy.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16_384)
            proxy.settimeout(program.PATIENCE)
            proxy.connect(("127.0.0.1", self.port))
            proxy.sendall(b"GET /v1/get?key=k HTTP/1.1\r\nHost: localhost\r\n\r\n")
            time.sleep(33)  # the 30 s cannot be configured to be shorter
            response = http.client.HTTPResponse(proxy)
            response.begin()
            self.assertEqual(len(json.load(response)["value"]), 300_000)

    def test_a_reader_that_stops_is_disconnected(self):
        self.serve_http("--memory", config='[http]\nio_timeout = "3s"\n')
        self.stream()
        for key in range(8):
            self.out("state", "put", key, "-", input="\x01" * 500_000)  # 3 MB as JSON
        self.await_metrics({"http_streams": 0})

    def test_idle_connections_make_room(self):
        self.serve_http("--memory", config='[http]\nconnections = 8\nio_timeout = "1h"\n')
        for _ in range(20):
            self.connect().connect()
        self.put("k")

    def test_a_new_connection_has_a_second_before_it_is_closed_to_make_room(self):
        self.serve_http("--memory", config='[http]\nconnections = 8\nio_timeout = "1h"\n')
        connections = [self.connect() for _ in range(9)]
        started = time.monotonic()
        for connection in connections:
            connection.connect()
        self.assertEqual(connections[0].sock.recv(1), b"")
        self.assertGreater(time.monotonic() - started, 0.99)

    def test_streams_and_waiters_leave_room_for_short_requests_and_those_for_probes(self):
        self.serve_http("--memory", config='[http]\nconnections = 12\nio_timeout = "1h"\n')
        held = [self.stream() for _ in range(3)]
        held += [self.begin("/v1/task_claim", {"wait": "1h"}) for _ in range(6)]
        self.await_metrics({"http_operations": 6, "http_waits": 6, "http_streams": 3})
        self.call("/v1/events", status=429)
        self.call("/v1/claim", {"pattern": "k", "wait": "1h"}, status=429)
        self.put("k")
        held += [self.begin("/v1/put", "{", {"Content-Length": "9"}) for _ in range(2)]
        self.await_metrics({"http_operations": 8})
        self.put("k", status=429)
        self.call("/healthz")
        for connection in held:
            connection.close()
        self.await_metrics({"http_operations": 0, "http_streams": 0})
        self.call("/v1/claim", {"pattern": "k", "wait": "1h"})

    def test_large_bodies_in_progress_are_bounded_together(self):
        self.serve_http("--memory", config='[http]\nbody_bytes = "64KiB"\nio_timeout = "1h"\n')
        held = [self.begin("/v1/put", b" " * 65_535, {"Content-Length": "65536"})
                for _ in range(260)]
        refused, _, _ = select.select([one.sock for one in held], [], [], program.PATIENCE)
        self.assertIn(b"HTTP/1.1 429", refused[0].recv(100))
        self.put("small")
        for connection in held:
            connection.close()
        self.await_metrics({"http_operations": 0})
        self.assertEqual(self.put("large", "v" * 60_000)["revision"], 2)

    def test_the_coordinator_s_rate_limits_apply(self):
        self.serve_http("--memory", config='[limits]\nwrites_per_second = 1\nburst = "1ms"\n')

        def limited():
            for connection in [self.begin("/v1/incr", {"key": "n"}) for _ in range(10)]:
                connection.getresponse().read()
                connection.close()
            return "over_limit_writes" in self.call("/v1/coordinator_status")["counters"]

        self.until(limited, "a write over the limit")


if __name__ == "__main__":
    program.main()
