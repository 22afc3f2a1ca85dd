"""Installs a wheel or tarball offline in a minimal root, and runs the README's quickstart there."""

import argparse
import re
import shlex
import subprocess
import sys
import time
from pathlib import Path

from minimal_root import MinimalRoot
from shared_libraries import CROSS, PAGE_BYTES, output

ROOT = Path(__file__).resolve().parents[2]
SECONDS = 900  # only ends a check that hangs

# Both commands must get past loading their library, to fail for want of a server or a network.
ON_DEMAND = """
waggle cluster status --cluster 'host=/nonexistent user=waggle' --timeout 100ms || true
waggle status --coordinator auto || true
"""
ON_DEMAND_OUTPUT = ["/nonexistent/.s.PGSQL.5432", "cannot open UDP port"]
# The clocks skip this hour. The minimal root has no time zone files to say so, but the image has.
TIME_ZONE = """
waggle presence set bar --space street --at 0,0 \
    --timetable '{"from":"2026-03-29T02:30","time_zone":"Europe/Berlin"}' || true
"""
TIME_ZONE_OUTPUT = ["install tzdata"]
# qemu reads the variable. A large value goes through the store's files, and is read back.
OTHER_PAGES = """
export QEMU_PAGESIZE={size}
coproc waggle serve --listen 127.0.0.1:0 --data pages-{size}
read -r _ _ _ _ endpoint _ <&"${{COPROC[0]}}"
printf '%2000000s pages of {size} bytes work' |
    waggle state put page - --coordinator "$endpoint" --timeout 60s
value=$(waggle state get page --coordinator "$endpoint" --timeout 60s)
echo "${{value:2000000}}"
kill "$COPROC_PID" && wait "$COPROC_PID"
"""
# ssl is imported last, so that it would meet our OpenSSL if that had kept its name.
PYTHON = """
python -I /packages/python_swarm.py
python -I -c 'import waggle, ssl; ssl.create_default_context()'
"""
PYTHON_OUTPUT = ["vote: approved", "pages: 127", "regions: ['north', 'south', 'west']"]


def quickstart() -> tuple[str, list[str]]:
    """The README's commands, which include a CRDT round and a delta sync, and their output."""
    blocks = re.findall(r"^```console\n(.*?)^```", (ROOT / "README.md").read_text(), re.M | re.S)
    lines = "".join(blocks).splitlines()
    commands = "".join(f"{line[2:]}\n" for line in lines if line.startswith("$ "))
    if "waggle sync" not in commands or "waggle delta" not in commands:
        sys.exit("the README's quickstart no longer has a sync round and a delta sync")
    return commands, [line for line in lines if not line.startswith("$ ")]


def check_output(name: str, done: subprocess.CompletedProcess[str], expected: list[str]) -> None:
    """Exits unless the script succeeded and printed these lines in order."""
    if done.returncode != 0:
        sys.exit(f"{done.stdout}\n{name}: the check ended with status {done.returncode}")
    rest = done.stdout
    for line in expected:
        _, found, rest = rest.partition(line)
        if not found:
            sys.exit(f"{done.stdout}\n{name}: the output lacks this line: {line}")


def add_python(root: MinimalRoot, python: Path) -> Path:
    """Returns the interpreter's path within the root."""
    query = "import sys, sysconfig; print(sys.base_prefix); print(sysconfig.get_path('stdlib'))"
    prefix, library = map(Path, output(python, "-c", query).splitlines())
    if prefix == Path("/usr"):
        root.add(library)
        root.add(Path("/usr/share/python-wheels"))  # where Debian keeps pip for ensurepip
        root.add(Path("/etc/ssl/certs/ca-certificates.crt"))  # which its pip loads even offline
    else:
        root.add(prefix)
    root.add_binary(python.resolve())
    for name in "_ssl", "_hashlib", "_ctypes", "zlib":
        for module in library.glob(f"lib-dynload/{name}.*"):
            root.add_binary(module)
    return python.resolve()


def check(package: Path, python: Path) -> None:
    root = MinimalRoot(["bash", "sleep", "tar", "gzip"])
    root.add(package, Path("/", package.name))
    commands, expected = quickstart()
    commands += TIME_ZONE + ON_DEMAND
    expected += TIME_ZONE_OUTPUT + ON_DEMAND_OUTPUT
    name = shlex.quote(f"/{package.name}")
    if package.suffix == ".whl":
        root.add(ROOT / "examples/python_swarm.py", Path("/packages/python_swarm.py"))
        install = f"""{shlex.quote(str(add_python(root, python)))} -m venv 'my venv'
            PATH="$PWD/my venv/bin:$PATH"
            python -m pip install --quiet --no-index {name}
            test -s 'my venv'/lib/*/site-packages/waggle_swarm-*/THIRD-PARTY-NOTICES.txt"""
        commands += PYTHON
        expected += PYTHON_OUTPUT
    else:
        install = f"""tar -xzf {name} --no-same-owner --strip-components=1 --one-top-level='my copy'
            PATH="$PWD/my copy/bin:$PATH"
            test -s 'my copy/THIRD-PARTY-NOTICES.txt'"""
        for size in PAGE_BYTES if CROSS else []:
            commands += OTHER_PAGES.format(size=size)
            expected.append(f"pages of {size} bytes work")

    started = time.monotonic()
    try:
        done = root.run(f"{install}\n{commands}", SECONDS)
    except subprocess.TimeoutExpired as expired:
        printed = (expired.output or b"").decode(errors="replace")
        sys.exit(f"{printed}\n{package.name}: not finished after {SECONDS} s")
    check_output(package.name, done, expected)
    print(f"checked {package.name} in {time.monotonic() - started:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("package", type=Path)
    parser.add_argument("--python", type=Path, default=Path(sys.executable),
                        help="the interpreter that a wheel is for")
    options = parser.parse_args()
    check(options.package.resolve(), options.python)


if __name__ == "__main__":
    main()
