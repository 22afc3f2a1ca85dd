"""Turns the `cpp` blocks of the manual into test cases. CONTRIBUTING.md gives the conventions.

usage: extract_examples.py OUTPUT PAGE...
"""

import pathlib
import re
import sys

BLOCK = re.compile(r"^```cpp\n(.*?)^```$", re.M | re.S)
INCLUDE = re.compile(r"^#include .*", re.M)
PRINTS = re.compile(r"// Prints: (.*)")

PROGRAM = """
namespace {name} {{
{code}}}
BOOST_AUTO_TEST_CASE({name}_runs) {{
  const CapturedOutput captured;
  BOOST_TEST({name}::main() == 0);
  BOOST_TEST(captured.text() == R"output({output})output");
}}
"""
FRAGMENT = """
BOOST_FIXTURE_TEST_CASE({name}_runs, ExampleSwarm) {{
  const CapturedOutput captured;
  {{
{code}  }}
  BOOST_TEST(captured.text() == R"output({output})output");
}}
"""


def main(output, *pages):
    includes = {"#include <boost/test/unit_test.hpp>", '#include "tests/docs/example_support.h"'}
    cases = []
    for page in map(pathlib.Path, pages):
        text = page.read_text("utf-8")
        for block in BLOCK.finditer(text):
            code = block[1]
            line = text.count("\n", 0, block.start(1)) + 1
            includes.update(INCLUDE.findall(code))
            cases.append((PROGRAM if "int main()" in code else FRAGMENT).format(
                name=re.sub(r"\W", "_", f"{page.parent.name}_{page.stem}_line_{line}"),
                code=f'#line {line} "{page}"\n{INCLUDE.sub("", code)}',
                output="".join(f"{printed}\n" for printed in PRINTS.findall(code))))
    pathlib.Path(output).write_text("\n".join([*sorted(includes), *cases]), "utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
