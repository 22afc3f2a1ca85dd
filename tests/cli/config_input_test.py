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

    def test_a_prefix_in_an_access_rule_gets_a_warning(self):
        path = self.file('[[rule]]\nagents = ["*"]\nkeys = ["plan/"]\nallow = ["read"]\n')
        self.serve("--memory", "--access-rules", path).wait_for_message("use 'plan/*'")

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
                ("# comment\r[limits]\r", "utf-8", "LF or CRLF"),
                ("[limits]\n", "utf-16", "UTF-16")):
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
