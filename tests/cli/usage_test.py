"""What the command line refuses, and how it says so. No coordinator is needed."""

import contextlib
import fcntl
import json
import os
import select
import socket
import struct
import subprocess
import termios
import threading

import program


class Usage(program.Case):
    def refused(self, *arguments, says, **options):
        done = self.expect(2, *arguments, **options)
        self.assertEqual(done.stdout, "")
        self.assertIn(says, done.stderr)

    def test_a_wrong_line_ends_with_2_and_a_hint(self):
        self.refused(says="a command is needed")
        self.refused("serv", says="did you mean 'serve'?")
        self.refused("xyzzy", says="expected one of: serve, relay, agent, mcp, state")
        self.refused("state", "gte", says="unknown command 'state gte', did you mean 'get'?")
        # Of agents only, and never taken for a slip of the pen.
        for verb in ("reserve", "release", "handover"):
            self.refused("state", verb, "fuel", "2", "ada",
                         says='write {"op":"%s",...} to waggle agent run' % verb)
        self.refused("reserve", "fuel", "2", says="unknown command 'reserve'")
        self.refused("state", says="needs a command: get, ls, put")
        self.refused("state", "get", says="KEY is required")
        self.refused("state", "get", "a", "b", says="unexpected argument 'b'")
        self.refused("serve", "--lisen", "x", says="did you mean '--listen'?")
        self.refused("state", "get", "k", "--jsn", says="did you mean '--json'?")
        self.refused("status", "--timeout", "5", says="'5' is not a duration")
        self.refused("status", "--timeout", "0s", says="greater than 0")
        self.refused("sync", says="either KEY to synchronize or --all")
        self.refused("sync", "k", "--all", says="not both")
        self.refused("sync", "k", "--count", "2", says="needs --every")
        self.refused("sync", "k", "--priority", "urgent", says="normal|high|critical")
        self.refused("agent", "run", says="--id is required")
        self.refused("agent", "run", "--id", "a b", says="--id")
        self.refused("state", "put", "k", "v", "--if-version", "x", says="--if-version")
        self.refused("state", "put", "k", "v", "--if-version", "1", "--if-absent", says="excludes")
        self.refused("status", "--coordinator", "localhost", says="--coordinator")
        self.refused("status", "--swarm", "a b", says="--swarm")
        self.refused("serve", "--memory", "--data", "x", says="excludes")
        self.refused("help", "sttae", says="did you mean 'state'?")

    def test_with_json_an_error_is_one_json_line(self):
        done = self.expect(2, "state", "gte", "--json")
        error = json.loads(done.stderr)
        self.assertEqual((error["event"], error["code"], error["exit"]), ("error", "usage", 2))

    def test_help_and_version_are_data(self):
        self.assertIn("Exit codes: 0 done", self.out("--help"))
        self.assertIn("Usage: waggle state put", self.out("help", "state", "put"))
        self.assertEqual(self.out("help", "state", "put"), self.out("state", "put", "--help"))
        self.assertEqual(self.out("help", "state", "put"), self.out("--json", "help", "state", "put"))
        build = self.json("version")
        self.assertRegex(build["version"], r"^\d+\.\d+\.\d+$")
        self.assertRegex(build["commit"], r"^([0-9a-f]{12,}(-modified)?|unknown)$")
        self.assertEqual(self.out("version"), self.out("--version"))
        self.assertEqual(self.out("version"),
                         f"waggle {build['version']} (commit {build['commit']})\n"
                         f"time zone database {build['time_zone_version']}\n")
        self.assertEqual(self.json("version")["contract"], 1)

    def test_nobody_there_is_5_and_names_the_endpoint(self):
        self.endpoint = "tcp://127.0.0.1:1"
        for command in (["state", "get", "k"], ["state", "put", "k", "v"], ["state", "ls"],
                        ["status"], ["agent", "ls"], ["sync", "k"], ["delta", "--since", "0"],
                        ["tail"], ["clear", "--yes"], ["compact"]):
            done = self.expect(5, *command, "--timeout", "200ms")
            self.assertEqual(done.stdout, "")
            self.assertIn("no coordinator answers at tcp://127.0.0.1:1", done.stderr)
            self.assertIn("waggle serve", done.stderr)
        done = self.expect(5, "state", "get", "k", "--timeout", "200ms", "--json")
        self.assertEqual(json.loads(done.stderr)["code"], "unavailable")
        self.endpoint = "ipc:///nowhere/waggle"
        done = self.expect(5, "state", "get", "k", "--timeout", "200ms")
        self.assertIn("there is no socket '/nowhere/waggle'", done.stderr)

    def test_a_proxy_with_nobody_behind_it_is_5_with_keys_and_without(self):
        proxy = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(proxy.close)

        def hang_up():
            while True:
                try:
                    proxy.accept()[0].close()
                except OSError:
                    return

        thread = threading.Thread(target=hang_up)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(proxy.shutdown, socket.SHUT_RDWR)  # wakes the thread
        self.endpoint = f"tcp://127.0.0.1:{proxy.getsockname()[1]}"
        for name in ("a.key", "b.key"):
            self.out("keys", "new", name, coordinator=False)
        # So long that a coordinator with other keys would have been called one.
        for keys in ([], ["--key", "a.key", "--coordinator-key", "b.key.pub"]):
            done = self.expect(5, "status", "--timeout", "4s", *keys)
            self.assertIn("a proxy or forwarded port cannot reach it", done.stderr)

    def test_the_end_of_an_outage_behind_a_proxy_is_no_wrong_key(self):
        self.serve("--memory")
        upstream = ("127.0.0.1", int(self.endpoint.rpartition(":")[2]))
        proxy = self.enterContext(socket.create_server(("127.0.0.1", 0)))

        def copy(source, target):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    target.sendall(data)

        def serve():
            # ZeroMQ sends its greeting at once. The client's probe only listens, and ends the outage.
            down = True
            with contextlib.suppress(OSError), contextlib.ExitStack() as opened:
                while near := opened.enter_context(proxy.accept()[0]):
                    down = down and bool(select.select([near], [], [], 0.5)[0])
                    if down:
                        near.close()
                        continue
                    far = opened.enter_context(socket.create_connection(upstream))
                    for pair in (near, far), (far, near):
                        threading.Thread(target=copy, args=pair, daemon=True).start()

        thread = threading.Thread(target=serve)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(proxy.shutdown, socket.SHUT_RDWR)
        self.endpoint = f"tcp://127.0.0.1:{proxy.getsockname()[1]}"
        self.out("status")

    def test_a_value_that_can_not_be_read_is_not_written(self):
        self.serve("--memory")
        for source in ("<&-", "< /"):
            script = f'"{program.PROGRAM}" state put k --coordinator {self.endpoint} {source}'
            done = subprocess.run(["sh", "-c", script], cwd=self.directory, capture_output=True,
                                  env=program.environment(), timeout=program.PATIENCE, text=True)
            self.assertNotEqual(done.returncode, 0, source)
            self.assertIn("standard input", done.stderr)
        self.expect(3, "state", "get", "k")

    def test_an_option_without_its_value_takes_no_other_word(self):
        self.assertIn("expected a value", self.expect(2, "tail", "--from=", "--json").stderr)
        self.assertIn("expected a value", self.expect(2, "propose", "x", "--threshold", "").stderr)

    def test_a_full_or_closed_output_is_a_failure(self):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([program.PROGRAM, "version"], stdout=full, stderr=subprocess.PIPE,
                                  env=program.environment())
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"can't be written", done.stderr)

    def test_an_output_that_does_not_wait_gets_everything(self):
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        size = fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
        os.set_blocking(writer, False)  # as some who start us leave theirs
        process = subprocess.Popen([program.PROGRAM, "config", "default"], stdout=writer,
                                   env=program.environment())
        os.close(writer)
        waiting = lambda: struct.unpack("i", fcntl.ioctl(reader, termios.FIONREAD, b"0000"))[0]
        self.until(lambda: waiting() == size or process.poll() is not None, "the pipe is full")
        with open(reader, "rb", closefd=False) as pipe:
            text = pipe.read()
        self.assertEqual(process.wait(), 0)
        self.assertEqual(text.decode(), self.out("config", "default"))

    def test_bytes_that_json_can_not_hold_are_refused_and_not_replaced(self):
        for words in (["task", "add", b"caf\xe9"], ["propose", "x", "--write", b"k=\xff"],
                      ["task", "done", "t", "--token", "1", "--result", b"\xff"]):
            done = subprocess.run([program.PROGRAM, *words], env=program.environment(),
                                  capture_output=True, timeout=program.PATIENCE)
            self.assertEqual(done.returncode, 2)
            self.assertIn(b"expected UTF-8", done.stderr)


class Configuration(program.Case):
    def file(self, text):
        path = self.directory / "waggle.toml"
        path.write_text(text)
        return path

    def test_an_unknown_key_is_named_with_line_and_nearest(self):
        path = self.file("# one\n[coordinator]\nlisen = \"x\"\n")
        for command in (["config", "check", path], ["serve", "--config", path],
                        ["status", "--config", path]):
            done = self.expect(2, *command)
            self.assertIn(f"{path}:3: unknown key 'lisen' in [coordinator], did you mean 'listen'?",
                          done.stderr)

    def test_a_wrong_type_is_named_with_line_and_both_types(self):
        path = self.file("[timing]\nheartbeat = 5\n")
        self.assertIn(f"{path}:2: timing.heartbeat: expected a duration",
                      self.expect(2, "config", "check", path).stderr)

    def test_the_default_file_checks(self):
        path = self.file(self.out("config", "default"))
        self.assertIn("valid", self.out("config", "check", path))
        self.assertEqual(self.json("config", "check", path)["ok"], True)

    def test_flags_before_environment_before_file(self):
        path = self.file('[client]\ncoordinator = "tcp://127.0.0.1:2"\n')
        env = program.environment(HOME=self.directory, WAGGLE_CONFIG=path)
        command = ("status", "--timeout", "100ms")
        self.assertIn("127.0.0.1:2", self.expect(5, *command, env=env).stderr)
        env["WAGGLE_COORDINATOR"] = "tcp://127.0.0.1:3"
        self.assertIn("127.0.0.1:3", self.expect(5, *command, env=env).stderr)
        self.assertIn("127.0.0.1:4", self.expect(5, *command, "--coordinator", "tcp://127.0.0.1:4",
                                                 env=env).stderr)
        env["WAGGLE_TIMEOUT"] = "soon"
        self.assertIn("WAGGLE_TIMEOUT", self.expect(2, "status", env=env).stderr)

    def test_the_default_place_is_used_when_it_is_there(self):
        folder = self.directory / ".config" / "waggle"
        os.makedirs(folder)
        (folder / "waggle.toml").write_text("[nope]\n")
        self.assertIn("unknown section [nope]",
                      self.expect(2, "status", coordinator=False).stderr)


if __name__ == "__main__":
    program.main()
