#!/usr/bin/env bash
# Installs a wheel or a git URL into a new virtual environment outside the checkout, and runs a
# CRDT round and a delta sync there. Needs no package index.
set -euo pipefail

package="${1:?usage: check-python.sh WHEEL|git+URL}"
[[ ! -f $package ]] || package="$(readlink -f "$package")"
scratch="$(mktemp -d)"
trap 'rm -rf -- "$scratch"' EXIT
cp "$(dirname "${BASH_SOURCE[0]}")/../examples/python_swarm.py" "$scratch"
cd "$scratch"
unset PYTHONPATH LD_LIBRARY_PATH WAGGLE_BUILD_DIR

/usr/bin/python3 -m venv environment
# Debian keeps the build requirements in /usr/share/python-wheels.
environment/bin/pip install --quiet --no-cache-dir --no-index \
    --find-links /usr/share/python-wheels "$package"
environment/bin/python -I python_swarm.py >output
diff - output <<'END'
vote: approved
pages: 127
regions: ['north', 'south', 'west']
END
echo "checked $package"
