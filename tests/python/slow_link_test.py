"""The default timeout measures silence, and one that the caller gives is a total."""

import asyncio
import concurrent.futures
import os

import program
import proxy
import waggle

VALUE = os.urandom(240_000)  # takes 12 s, which is more than the default timeout


class SlowLink(program.Case):
    def setUp(self):
        super().setUp()
        self.serve("--memory")

    def far(self, number):
        """The endpoint behind a link of its own."""
        host, port = f"127.0.0.{number + 2}", int(self.endpoint.rpartition(":")[2])
        link = proxy.Proxy(host, "127.0.0.1", [port])
        self.addCleanup(link.close)
        link.rate = 20_000
        return f"tcp://{host}:{port}"

    def test_a_put_waits_while_it_makes_progress_unless_the_caller_has_a_limit(self):
        def blocking():
            with waggle.Agent("blocking", self.far(0), subscribe=[]) as agent:
                return agent.put("a", VALUE)

        async def awaited():
            async with waggle.AsyncAgent("awaited", self.far(1), subscribe=[]) as agent:
                return await agent.put("b", VALUE)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            puts = [pool.submit(blocking), pool.submit(asyncio.run, awaited())]
            with waggle.Agent("limited", self.far(2), subscribe=[], timeout=3) as agent:
                self.assertRaises(waggle.Timeout, agent.put, "c", VALUE)
            self.assertEqual([put.result()["code"] for put in puts], ["committed"] * 2)
        # Closing has waited for the upload.
        self.assertEqual(self.expect(0, "state", "get", "c").bytes, VALUE)


if __name__ == "__main__":
    program.main()
