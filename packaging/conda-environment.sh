#!/usr/bin/env bash
# Makes PREFIX an environment with these packages of conda-forge, unless it is one already.
# The exit status is 3 if there is no program that could.
set -euo pipefail

prefix="${1:?usage: conda-environment.sh PREFIX PACKAGE...}"
shift
record="$prefix/.requested"
[[ $* != "$(cat "$record" 2>/dev/null)" ]] || exit 0

# A shell that has been set up for one of them has it as a function, and its path in a variable.
for program in micromamba mamba conda "${MAMBA_EXE:-}" "${CONDA_EXE:-}"; do
    command -v "$program" >/dev/null || continue
    echo "dev: installing packages of conda-forge in $prefix" >&2
    rm -rf -- "$prefix"
    if ! "$program" create --yes --quiet --prefix "$prefix" --override-channels \
        --channel conda-forge "$@" >&2; then
        echo "dev: $program could not make the environment; check the network and the free disk space" >&2
        exit 1
    fi
    echo "$*" >"$record"
    exit 0
done
exit 3
