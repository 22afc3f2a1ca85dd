"""Text written by other agents cannot control a terminal or forge a message."""

import program

HOSTILE = "x\x1b[31m\u009b\nwaggle: y"


class Escaping(program.Case):
    def setUp(self):
        super().setUp()
        self.serve("--memory")

    def test_an_error_stays_on_one_line(self):
        self.out("claim", "take", "k", "--as", HOSTILE)
        line, = self.waggle("state", "put", "k", "v").stderr.splitlines()
        self.assertIn(r"x\x1b[31m\u009b\nwaggle: y", line)

    def test_a_value_is_escaped_on_a_terminal_and_exact_in_a_pipe(self):
        self.out("state", "put", "k", HOSTILE)
        self.assertEqual(self.out("state", "get", "k"), HOSTILE)
        screen = self.on_a_terminal("state", "get", "k")
        self.assertEqual(screen.readline(), b"x\\x1b[31m\\u009b\r\n")


if __name__ == "__main__":
    program.main()
