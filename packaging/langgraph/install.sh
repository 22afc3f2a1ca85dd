#!/usr/bin/env bash
# Installs LangGraph below a build directory, for the demo, the tests and the benchmark.
#
#   install.sh BUILD typescript   prints a folder in which scripts can import it and waggle-swarm
#   install.sh BUILD python       prints an interpreter that has it, or exits with 77
set -euo pipefail

build="$(readlink -f "${1:?usage: install.sh BUILD python|typescript}")"
source="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
target="$build/langgraph/${2:-}"
mkdir -p "$build/langgraph"
exec 9>"$target.lock"
flock 9

case "${2:-}" in
    typescript)
        tarball="$("$source/../../bindings/typescript/pack.sh" "$build/bindings/typescript")"
        inputs=("$source"/package*.json "$source"/../../{examples,tests,bench}/langgraph/*.mjs)
        digest="$(sha256sum "${inputs[@]}" "$tarball" | sha256sum)"
        if [[ $digest != "$(cat "$target/node_modules/.installed" 2>/dev/null)" ]]; then
            mkdir -p "$target"
            cp "${inputs[@]}" "$target"
            npm ci --prefix "$target" --ignore-scripts --prefer-offline --no-audit --no-fund \
                --loglevel=error >&2
            mkdir "$target/node_modules/waggle-swarm"
            tar -xzf "$tarball" -C "$target/node_modules/waggle-swarm" --strip-components=1
            echo "$digest" >"$target/node_modules/.installed"
        fi
        echo "$target"
        ;;
    python)
        # The native module was built for this interpreter's version.
        python="$(sed -n 's/^Python_EXECUTABLE:[A-Z]*=//p' "$build/CMakeCache.txt")"
        # Only this interpreter can load a sanitized module. It borrows the candidate's packages.
        sanitized="$build/tests/sanitized_python"
        [[ ! -x $sanitized ]] || unset PYTHONPATH
        wrap_sanitized() {
            folders="$("$1" -c 'import site; print(*site.getsitepackages(), sep=":")')"
            # shellcheck disable=SC2016
            printf '#!/usr/bin/env bash\nPYTHONPATH="${PYTHONPATH:+$PYTHONPATH:}"%q exec %q "$@"\n' \
                "$folders" "$sanitized" >"$target.new"
            chmod +x "$target.new"
            mv "$target.new" "$target.sanitized"
            echo "$target.sanitized"
        }
        find_langgraph() {
            for candidate in "$python" "$target/bin/python"; do
                if "$candidate" -c 'from langgraph.graph import StateGraph' 2>/dev/null; then
                    if [[ -x $sanitized ]]; then wrap_sanitized "$candidate"; else echo "$candidate"; fi
                    exit 0
                fi
            done
        }
        find_langgraph
        if [[ -n $python ]] && command -v micromamba >/dev/null; then
            version="$("$python" -c 'import sys; print("%d.%d" % sys.version_info[:2])')"
            mapfile -t packages < <(grep -v '^#' "$source/conda-packages.txt")
            micromamba create -y -q -p "$target" --override-channels -c conda-forge \
                "python=$version" "${packages[@]}" >&2 || true
            find_langgraph
        fi
        echo "LangGraph for Python cannot be imported, nor installed with micromamba" >&2
        exit 77
        ;;
    *)
        echo "usage: install.sh BUILD python|typescript" >&2
        exit 2
        ;;
esac
