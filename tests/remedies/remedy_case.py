"""The base of tests that follow the advice of a message."""

import concurrent.futures
import contextlib
import json
import shutil
import signal
import socket
import unittest

import program
from database_case import fetch


def worst_by_name(checks):
    """The worst check of each name. A cluster node repeats a check for each shard."""
    severity = ("ok", "warning", "critical").index
    return {check["name"]: check
            for check in sorted(checks, key=lambda check: severity(check["status"]))}


def probe(server):
    """A function that returns the checks of the server's /readyz by name."""
    return lambda: worst_by_name(json.loads(fetch(server, "/readyz")[1]).get("checks", []))


class ConcurrentSuite(unittest.TestSuite):
    """Overlaps tests that mostly wait for the coordinator's next sample."""

    def run(self, result):
        cases = [case for suite in self for case in suite]
        with contextlib.ExitStack() as stack:
            for group in {type(case) for case in cases}:
                stack.callback(group.doClassCleanups)
                group.setUpClass()
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                list(pool.map(lambda case: case.run(result), cases))
        return result


class RemedyCase(program.Case):
    def stop(self, process):
        process.signal(signal.SIGTERM)
        self.assertEqual(process.wait(), 0, process.messages)

    def leave(self, agent, code=0):
        agent.close_input()
        self.assertEqual(agent.wait(), code, agent.messages)

    def restart(self, server, *arguments, **options):
        self.stop(server)
        return self.serve(*arguments, listen=server.ready["endpoint"], **options)

    def put(self, key, value, *arguments):
        return self.json("state", "put", key, value, *arguments)["revision"]

    def get(self, key, *arguments):
        return self.out("state", "get", key, *arguments).strip()

    def copy_store(self, source, target):
        shutil.copytree(self.directory / source, self.directory / target)

    def reserve_ports(self, count):
        """The first of `count` consecutive ports, which only a coordinator of this test can take.

        They are bound, but not listening.
        """
        for _ in range(100):
            holders = [self.enterContext(socket.socket()) for _ in range(count)]
            try:
                holders[0].bind(("127.0.0.1", 0))
                first = holders[0].getsockname()[1]
                for offset in range(1, count):
                    holders[offset].bind(("127.0.0.1", first + offset))
            except (OSError, OverflowError):
                continue
            for holder in holders:
                holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            return first
        self.fail(f"there are no {count} consecutive free ports")

    def checks(self):
        return worst_by_name(self.json("health")["checks"])

    def await_check(self, name, status, checks=None):
        """Returns the check once it has the status. `checks` replaces `waggle health`."""
        found = {}

        def matches():
            found.update((checks or self.checks)().get(name, {}))
            return found.get("status") == status

        try:
            self.until(matches, f"the check {name} is {status}")
        except AssertionError as error:
            error.add_note(f"last seen: {found}")
            raise
        return found

    def await_warning(self, name, remedy, checks=None):
        """Waits until the check warns with this remedy, and returns its evidence."""
        check = self.await_check(name, "warning", checks)
        self.assertIn(remedy, check["remedy"])
        return check["evidence"]
