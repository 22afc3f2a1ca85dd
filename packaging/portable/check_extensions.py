"""Uses the installed wheel in one process with C++ extensions that have the system's libstdc++.

It tries both import orders, with and without RTLD_GLOBAL. Symbols that two runtimes share do not
always cause a crash, so it also reads from the loader's log that they share none.
"""

import itertools
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

OURS = """
import waggle
with waggle.SwarmCoordinator() as hive, waggle.Agent("ada", hive) as ada:
    ada.put("half", 0.5)
    assert ada.get("half") == 0.5
try:
    waggle._native.duration_millis("soon")  # throws in C++
    raise SystemExit("an invalid duration was accepted")
except waggle.WaggleError:
    pass
"""
# apt_pkg formats and parses times with streams and locales.
THEIRS = """
import apt_pkg, numpy
assert numpy.sort(numpy.fft.fft([1, 0, 0, 0]).real).sum() == 4
apt_pkg.init()
assert apt_pkg.time_rfc1123(0) == "Thu, 01 Jan 1970 00:00:00 GMT"
assert apt_pkg.str_to_time("Thu, 01 Jan 1970 00:01:00 GMT") == 60
assert apt_pkg.str_to_time("Thu, no Jan 1970 00:01:00 GMT") is None
"""
BINDING = re.compile(r"binding file (\S+) \[0\] to (\S+) \[0\]: \w+ symbol `(.*)'")
CXX_SYMBOL = re.compile(r"_Z|`|__gxx|__dynamic_cast|__once_|__cxa_(?!atexit|finalize|.*_impl)")


def check(name: str, script: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        log = {"LD_DEBUG": "bindings", "LD_DEBUG_OUTPUT": f"{folder}/log", "LD_BIND_NOW": "1"}
        status = subprocess.call([sys.executable, "-I", "-c", script], env=os.environ | log)
        text = "".join(file.read_text() for file in Path(folder).iterdir())
    if status != 0:
        sys.exit(f"{name}: Python ended with status {status}")
    bindings = [binding for binding in BINDING.findall(text) if CXX_SYMBOL.match(binding[2])]
    if len({source for _, source, _ in bindings if "libstdc++" in source}) != 2:
        sys.exit(f"{name}: the process does not have two C++ runtimes")
    for user, source, symbol in bindings:
        if ("/waggle/" in user) != ("/waggle/" in source):
            sys.exit(f"{name}: {user} takes {symbol} from {source}")


def main() -> None:
    orders = {"waggle first": OURS + THEIRS, "waggle last": THEIRS + OURS}
    for mode, order in itertools.product(("RTLD_LOCAL", "RTLD_GLOBAL"), orders):
        check(f"{order}, with {mode}",
              f"import os, sys; sys.setdlopenflags(os.RTLD_NOW | os.{mode})\n{orders[order] * 2}")


if __name__ == "__main__":
    main()
