"""Request bodies that are sent in parts."""

import program
from http_case import HttpCase

BODY = b'{"key":"plan","value":"north"}'


class Uploads(HttpCase):
    def part(self, upload: str, offset: int, data: bytes, status: int = 200) -> None:
        self.call("/v1/parts", f"{upload} {offset}\n".encode() + data, status=status)

    def finish(self, upload: str, status: int = 200, body: bytes = b"") -> None:
        self.call("/v1/parts/put", body, {"Waggle-Upload": f"{upload} {len(BODY)}"}, status=status)

    def test_parts_may_repeat_and_come_in_any_order_and_are_used_once(self) -> None:
        self.serve_http("--memory")
        for offset in (20, 0, 20, 10):
            self.part("a", offset, BODY[offset:offset + 10])
        self.finish("a", 400, b"{}")
        self.finish("a")
        self.assertEqual(self.call("/v1/get?key=plan")["value"], "north")
        self.finish("a", 503)

    def test_an_upload_with_a_gap_runs_nothing(self) -> None:
        self.serve_http("--memory")
        for offset in (0, 20):
            self.part("a", offset, BODY[offset:offset + 10])
        self.finish("a", 503)
        self.call("/v1/get?key=plan", status=404)

    def test_an_upload_belongs_to_its_token(self) -> None:
        ada, bob = (self.out("token", "new", name, "--tokens", "tokens").strip()
                    for name in ("ada", "bob"))
        self.serve_http("--memory", "--http-tokens", "tokens")
        self.part("a", 0, BODY, 401)
        self.token = ada
        self.part("a", 0, BODY)
        self.token = bob
        self.finish("a", 503)
        self.token = ada
        self.finish("a")

    def test_malformed_parts_are_refused(self) -> None:
        self.serve_http("--memory")
        for line in (b"", b"a", b" 0\n", b"a -1\n", b"a b\n", b"a" * 65 + b" 0\n",
                     b"a 18446744073709551615\nxx"):
            self.call("/v1/parts", line, status=400)
        self.call("/v1/parts", status=405)
        self.call("/v1/put", b"", {"Waggle-Upload": "a"}, status=400)

    def test_uploads_are_bounded_alone_and_together(self) -> None:
        self.serve_http("--memory", config='[http]\nbody_bytes = "1KiB"\n')
        self.part("a", 1000, b"x" * 25, 400)
        for number in range(64):
            self.part(str(number), 0, b"x" * 896)
        self.part("a", 0, BODY, 429)
        self.finish("0", 503)
        self.part("a", 0, BODY)


if __name__ == "__main__":
    program.main()
