"""The package on Deno and Bun from conda-forge: a round, a restart, a copy and a task."""

import os
import subprocess
from pathlib import Path

import program

ROOT = Path(__file__).resolve().parents[2]


class Runtimes(program.Case):
    def check(self, package, name, *options):
        prefix = Path("runtimes", name).resolve()
        made = subprocess.run([ROOT / "packaging/conda-environment.sh", prefix, package])
        if made.returncode == 3:
            self.skipTest("micromamba, mamba or conda is needed to install the runtimes")
        made.check_returncode()
        server = self.serve("--http", "127.0.0.1:0")
        url = server.ready["http"]
        script = self.enterContext(subprocess.Popen(
            [prefix / "bin" / name, *options, "runtimes.mjs", url], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env={**os.environ, "DENO_NO_UPDATE_CHECK": "1", "DO_NOT_TRACK": "1"}))
        self.addCleanup(script.kill)
        self.assertEqual(script.stdout.readline(), "ready\n")
        server.end()
        self.serve("--http", url.removeprefix("http://"))
        printed, _ = script.communicate("\n", timeout=program.HANG_LIMIT)
        self.assertEqual((script.returncode, printed), (0, '[87,{"go":"nörth"},1]\n'))

    def test_deno(self):
        self.check("deno", "deno", "run", "--allow-net", "--allow-env")

    def test_bun(self):
        self.check("bun", "bun")


if __name__ == "__main__":
    program.main()
