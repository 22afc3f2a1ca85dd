"""What the server holds for its HTTP clients stays within their share of the memory budget."""

import concurrent.futures
import json

import program
from members_test import Member, MemberCase

SHARE = 32 << 20
SLACK = 8 << 20  # the requests in progress, and what each client may always hold


class ClientMemory(MemberCase):
    def setUp(self):
        super().setUp()
        self.serve_http("--memory", config='[coordinator]\nmemory_budget = "128MiB"\n')

    def held(self):
        return self.metrics()["http_client_bytes"]

    def test_members_that_read_no_replies_share_one_limit(self):
        self.put("large", "x" * 500_000)
        members = [Member(self, id=f"m{n}", sequenced=True, ttl="10m") for n in range(8)]
        lines = [{"seq": 1}, *[{"op": "get", "key": "large"}] * 100]
        for member in members:
            self.call("/v1/members/calls", "\n".join(map(json.dumps, lines)), member.headers)
        self.until(lambda: self.held() > SHARE / 2, "the replies are counted")
        self.put("small")
        self.assertLess(self.held(), SHARE + SLACK)
        for member in members:
            self.fetch("/v1/members", headers=member.headers, method="DELETE")
        self.until(lambda: self.held() < 1 << 20, "the memory is returned")

    def test_concurrent_listings_are_whole_or_refused(self):
        self.out("state", "import", "-", input="".join(
            json.dumps({"key": f"k/{n}", "value": "x" * 1_000}) + "\n" for n in range(5_000)))
        with concurrent.futures.ThreadPoolExecutor(40) as pool:
            replies = [json.loads(one.text) for one in pool.map(self.fetch, ["/v1/list"] * 40)]
        outcomes = {len(one["records"]) if "records" in one else one["code"] for one in replies}
        self.assertIn(outcomes, ({5_000}, {5_000, "overloaded"}))
        self.until(lambda: self.held() < 1 << 20, "the memory is returned")


if __name__ == "__main__":
    program.main()
