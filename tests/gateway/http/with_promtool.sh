#!/bin/bash
# Runs a command with promtool on the PATH. Debian's prometheus package starts a server when it is
# installed, so a missing promtool is only unpacked, into the current directory.
set -euo pipefail

tools="$PWD/promtool"
PATH="$PATH:$tools/usr/bin"

# Debian 13 has a package for promtool alone.
download() {
    timeout 40 apt-get -q "$@" download promtool || timeout 40 apt-get -q "$@" download prometheus
}

unpack() (
    # Private package lists need no root, and work when the system's are missing or out of date.
    local private=(-o "Dir::State::Lists=$tools/lists" -o "Dir::Cache=$tools/cache")
    rm -rf "$tools" && mkdir -p "$tools"/{lists/partial,cache} && cd "$tools" || exit
    if ! download; then
        timeout 40 apt-get -q "${private[@]}" update || exit
        download "${private[@]}" || exit
    fi
    dpkg-deb --fsys-tarfile prom*.deb | tar -x ./usr/bin/promtool
)

if ! promtool --version >/dev/null 2>&1 && ! unpack; then
    echo "skipped: promtool is not installed and could not be downloaded" >&2
    exit 77
fi
exec "$@"
