"""Memory, descriptors and the disk's writes run out, and the remedy ends the condition."""

import contextlib
import json
import os
import resource
import socket

import program
from database_case import DatabaseCase
from remedy_case import RemedyCase, probe

FAULTY_DISK = os.environ["WAGGLE_FAULTY_DISK"]
MEBIBYTE = 1 << 20


class FaultyDisk:
    def __init__(self, case):
        self._control = case.directory / "fault"
        self.environment = program.environment(
            LD_PRELOAD=FAULTY_DISK, DISK_FAULT=self._control,
            ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")

    @contextlib.contextmanager
    def fault(self, text):
        self._control.write_text(text)
        try:
            yield
        finally:
            self._control.unlink()


class Resources(RemedyCase):
    @program.without_quarantine
    def test_deleting_ends_a_lack_of_memory(self):
        empty = self.serve()
        budget = self.counter("memory_resident_bytes") + program.MEMORY_FACTOR * 120 * MEBIBYTE
        server = self.restart(empty, config=f'[coordinator]\nmemory_budget = "{budget}B"\n')
        value = self.directory / "value"
        value.write_bytes(os.urandom(MEBIBYTE))
        for number in range(program.MEMORY_FACTOR * 120):
            done = self.waggle("state", "put", f"big/{number}", "--file", value, "--type", "bytes",
                               "--timeout", program.BRIEF_TIMEOUT, "--json")
            self.assertNotEqual(done.stdout, "", done.stderr)
            if json.loads(done.stdout).get("reason") == "state_full":
                break
        self.assertIn("used up its memory budget", done.stdout)
        self.assertGreater(number, 20)
        self.await_warning("memory", "delete keys")
        server.wait_for_message("of its memory budget")
        self.out("state", "rm", "--prefix", "big/")
        self.out("compact")
        self.await_check("memory", "ok")
        server.wait_for_message("there is room again")
        self.put("after", "x")

    @program.without_quarantine
    def test_ended_tasks_keep_only_a_share_of_the_memory_budget(self):
        share = (30 if program.SANITIZERS else 10) * MEBIBYTE  # a sanitizer uses up a small budget
        server = self.serve("--memory", config=f'[coordinator]\nmemory_budget = "{16 * share}B"\n')
        agent = self.agent("ada")
        for number in range(6 * share // MEBIBYTE):
            agent.ask(op="task_add", title="t", task_id=f"t{number}", body="x" * 200_000)
            self.assertTrue(agent.ask(op="task_cancel", task_id=f"t{number}")["ok"])
        server.wait_for_message(f"exceed {share} bytes")

    def fill_descriptors(self, server):
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (160, 4096))
        for number in range(30):
            self.agent(f"worker-{number}")

    def test_raising_the_limit_admits_clients_again(self):
        server = self.serve("--http", "127.0.0.1:0")
        self.put("k", "v")
        self.fill_descriptors(server)
        server.wait_for_message("new connections are refused")
        self.await_warning("connections", "Raise the open file limit", probe(server))

        def is_told():
            done = self.waggle("state", "get", "k", "--timeout", "2s")
            self.assertNotIn("key", done.stderr)
            return "no room for more connections" in done.stderr

        self.until(is_told, "a command is refused with the reason")
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (4096, 4096))
        self.await_check("connections", "ok")
        self.assertEqual(self.get("k"), "v")
        server.wait_for_message("new connections are accepted again")

    @program.without_vptr_check
    def test_a_unix_socket_outlives_the_last_descriptor(self):
        path = self.directory / "socket"
        server = self.serve(listen=f"ipc://{path}")
        self.put("k", "v")
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (8, 4096))
        with socket.socket(socket.AF_UNIX) as caller:
            caller.connect(str(path))
            self.expect(5, "state", "get", "k", "--timeout", "500ms")
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (4096, 4096))
        self.assertEqual(self.get("k"), "v")

    def test_a_failed_background_task_is_shown_until_it_succeeds(self):
        disk = FaultyDisk(self)
        server = self.serve("--http", "127.0.0.1:0", env=disk.environment)
        for file, task in (("/HEAD", "head marker"), ("/CHECK", "manifest check"),
                           (".sst", "write buffers")):
            with self.subTest(task):
                self.put("k", task)
                with disk.fault(f"fail {file}"):
                    self.out("state", "rm", "k", "--purge")
                    server.wait_for_message(f"{task} failed; retrying")
                    self.await_warning("store", "The tasks are retried", probe(server))
                self.await_check("store", "ok")
                server.wait_for_message(f"{task} works again")
                self.until(lambda: self.counter("store_purge_pending") == 0, "the purge is done")


class ClusterResources(DatabaseCase, RemedyCase):
    def test_an_owner_with_a_hung_disk_loses_its_shard(self):
        disk = FaultyDisk(self)
        first = self.node("first", lease="4s", env=disk.environment)
        self.put("k", "before")
        self.node("second", lease="4s")
        self.await_shards("standbys", [1])
        with disk.fault("hang /first/shard-"):
            self.put("k", "after")
            self.assertEqual(self.shards("owner"), ["second"])
            first.wait_for_message("the owner has stopped committing")
        self.await_shards("standbys", [1])
        self.assertEqual(self.get("k"), "after")

    def test_without_a_standby_the_owner_continues_when_its_disk_does(self):
        disk = FaultyDisk(self)
        only = self.node("only", lease="4s", env=disk.environment)
        self.put("k", "before")
        terms = self.shards("term")
        with disk.fault("hang /only/shard-"):
            self.waggle("state", "put", "k", "during", "--timeout", program.BRIEF_TIMEOUT)
            only.wait_for_message("the owner has stopped committing")
        self.put("k", "after")
        self.assertEqual(self.shards("term"), terms)

    def test_a_full_database_disk_is_shown_until_space_is_freed(self):
        node = self.node("a", "--http", "127.0.0.1:0")
        self.put("k", "before")
        self.sql("CREATE FUNCTION no_space() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
                 "RAISE disk_full USING MESSAGE = 'No space left on device'; END $$",
                 "CREATE TRIGGER no_space BEFORE INSERT ON waggle.log EXECUTE FUNCTION no_space()")
        self.waggle("state", "put", "k", "during", "--timeout", program.BRIEF_TIMEOUT)
        node.wait_for_message("free space on the database server")
        self.await_warning("store", "The tasks are retried", probe(node))
        self.sql("DROP TRIGGER no_space ON waggle.log")
        self.await_check("store", "ok", probe(node))
        self.put("k", "after")

    def test_a_database_that_returns_ends_its_check(self):
        node = self.node("a", "--http", "127.0.0.1:0")
        self.put("k", "before")
        self.postgres.sql(f"ALTER DATABASE {self.database} ALLOW_CONNECTIONS false",
                          "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                          f"WHERE datname = '{self.database}'")
        self.await_check("cluster_database", "critical", probe(node))
        self.postgres.sql(f"ALTER DATABASE {self.database} ALLOW_CONNECTIONS true")
        self.await_check("cluster_database", "ok", probe(node))
        self.assertEqual(self.get("k"), "before")

    def test_a_damaged_copy_is_rebuilt_without_advice_to_restore(self):
        node = self.node("a")
        self.put("k", "v")
        self.stop(node)
        self.out("doctor", "--store", "a/shard-0")
        for manifest in (self.directory / "a/shard-0/db").glob("MANIFEST-*"):
            manifest.write_text("damaged")
        report = self.expect(1, "doctor", "--store", "a/shard-0/").stdout
        node = self.node("a")
        self.assertEqual(self.get("k"), "v")
        self.stop(node)
        for text in (report, node.messages):
            self.assertIn("the node rebuilds this copy", text)
            self.assertNotIn("backup", text)


if __name__ == "__main__":
    program.main()
