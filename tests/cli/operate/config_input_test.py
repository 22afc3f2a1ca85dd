"""Configuration and access files with globs, other encodings, or beyond the limits."""

import program


class ConfigInput(program.Case):
    def file(self, text, encoding="utf-8"):
        path = self.directory / "input.toml"
        path.write_bytes(text.encode(encoding))
        path.chmod(0o600)
        return path

    def assert_refused(self, cause, *arguments):
        done = self.waggle(*arguments)
        self.assertIn(done.returncode, (1, 2), done.stderr)
        self.assertIn(cause, done.stderr)

    def test_check_shows_the_guards_that_each_prefix_inherits(self):
        path = self.file("""policy = [
            {prefix = "plan/draft", time_to_live = "1h"},
            {prefix = "plan/open", vote = "none", schema = "none", voters = "all"},
            {prefix = "plan/", vote = "unanimous", voters = ["ada"], schema = '{}', history = 2},
        ]""")
        shown = {one.pop("prefix"): one for one in self.json("config", "check", path)["effective"]}
        self.assertEqual(shown["plan/draft"],
                         {"time_to_live": "1h", "schema": "{}", "vote": 1, "voters": ["ada"]})
        self.assertEqual(shown["plan/open"], {"vote": "none", "schema": "none", "voters": "all"})

    def test_check_refuses_what_serve_refuses(self):
        self.file("nonsense\n").rename(self.directory / "bad")
        self.out("keys", "new", "good")
        local = 'coordinator.listen = "ipc://hive"\n'
        http = local + 'http.listen = "127.0.0.1:0"\n'
        for text in (local + 'coordinator.access_rules = "bad"',
                     local + 'coordinator.key = "absent"',
                     local + 'coordinator.key = "good"\ncoordinator.authorized_keys = "bad"',
                     local + 'coordinator.store_key = "bad"',
                     local + f'cluster.database = "host={self.directory}"',
                     http + 'http.tokens = "bad"',
                     http + 'http.tls_cert = "bad"\nhttp.tls_key = "bad"',
                     'coordinator.listen = "inproc://hive"'):
            with self.subTest(text):
                served = self.waggle("serve", "--data", "store", "--config", self.file(text))
                checked = self.expect(served.returncode, "config", "check", self.file(text))
                self.assertIn(checked.stderr.removeprefix("waggle: "), served.stderr)

    def test_check_foresees_what_serve_cannot_open(self):
        for exit_code, text, cause in (
                (1, f'coordinator.data = "{__file__}"', "is a file"),
                (1, 'coordinator.listen = "tcp://127.0.0.1:4601"\nhttp.listen = "127.0.0.1:4601"',
                 "both use port 4601"),
                (0, 'coordinator.access_log = "absent/log"', "for its access log")):
            self.assertIn(cause, self.expect(exit_code, "config", "check", self.file(text)).stderr)

    def test_serve_refuses_a_certificate_without_its_key(self):
        self.assert_refused("together", "serve", "--memory", "--listen", "ipc://hive",
                            "--http", "127.0.0.1:0", "--http-tls-cert", "cert")

    def test_check_warns_of_missing_options_and_creates_nothing(self):
        path = self.file(f"""
            coordinator = {{listen = "tcp://0.0.0.0:0", data = "store", access_log = "log"}}
            http = {{listen = "0.0.0.0:0", tls_cert = "cert"}}
            cluster.database = "host={self.directory}"
            snapshots.directory = "backups"
            client.key = "absent"
            """)
        before = set(self.directory.rglob("*"))
        self.assertRegex(self.expect(0, "config", "check", path).stderr,
                         "(?s)--insecure-listen.*--cluster-advertise.*--http-tokens.*together")
        self.assertEqual(set(self.directory.rglob("*")), before)

    def test_a_trailing_star_in_a_policy_prefix_matches(self):
        self.serve("--memory", config='[[policy]]\nprefix = "n/*"\ntype = "counter"\n')
        self.assert_refused("counter", "state", "put", "n/a", "text")
        self.out("state", "put", "other", "text")

    def test_a_star_inside_a_policy_prefix_is_refused(self):
        self.assert_refused("'*' only at the end", "config", "check",
                            self.file('[[policy]]\nprefix = "a/*/b"\n'))

    def test_a_glob_among_agent_ids_gets_a_warning(self):
        path = self.file('[[role]]\nname = "r"\nagents = ["w-*"]\n')
        self.assertIn("'w-*' is matched literally", self.expect(0, "config", "check", path).stderr)

    def test_a_prefix_in_an_access_rule_covers_its_keys(self):
        path = self.file('[[rule]]\nagents = ["*"]\nkeys = ["plan/"]\nallow = ["write"]\n')
        self.serve("--memory", "--access-rules", path)
        self.out("state", "put", "plan/goal", "north")
        self.expect(7, "state", "put", "plans", "north")

    def test_nan_is_not_a_fraction(self):
        for value in ("nan", '"nan%"'):
            self.assert_refused("policy.coverage", "config", "check",
                                self.file(f'[[policy]]\nprefix = ""\ncoverage = {value}\n'))

    def test_every_toml_file_is_checked_before_parsing(self):
        self.serve("--memory")
        key = "k." * 50_000 + "k"
        for text, encoding, cause in (
                (f"{key} = 1", "utf-8", "limit of 8 parts"),
                (f"[{key}]", "utf-8", "limit of 8 parts"),
                ('"=".' * 50_000 + "k = 1", "utf-8", "limit of 8 parts"),
                (f'a = """x""""\nb = \'\\\'\n{key} = 1', "utf-8", ":3: a dotted key"),
                ("a = " + "[" * 50_000, "utf-8", "depth"),
                ("#" * (5 << 20), "utf-8", "limit of 4 MiB"),
                ("# comment\r[limits]\r", "utf-8", "UTF-8"),
                ("[limits]\n", "utf-16", "UTF-8")):
            path = self.file(text, encoding)
            for command in (("config", "check"), ("what-if", "--policy"),
                            ("serve", "--memory", "--listen", "tcp://127.0.0.1:0",
                             "--access-rules")):
                with self.subTest(text=text[:20], command=command[0]):
                    self.assert_refused(cause, *command, path)

    def test_dots_in_strings_and_comments_are_not_key_parts(self):
        dots = "." * 20
        self.out("config", "check",
                 self.file(f'# it\'s {dots}\r\n[[policy]]\r\nprefix = "\\"{dots}"', "utf-8-sig"))


if __name__ == "__main__":
    program.main()
