#!/usr/bin/env bash
# Runs the steps of `./dev package` on the check build, unless this system cannot.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"

skip() {
    echo "skipped: $*"
    exit 77
}

grep -qx 'Python_EXECUTABLE:[A-Z]*=/usr/bin/python3' "$root/build/check/CMakeCache.txt" ||
    skip "the packages need a build with Debian's libraries and Python"
while read -r package _; do
    [[ $(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>/dev/null) == installed ]] ||
        skip "the packages need Debian's $package"
done < <(grep '^[^#]' "$root/packaging/apt-packages-package.txt")
# The image is checked without root's privileges.
unprivileged=()
[[ $EUID -ne 0 ]] || unprivileged=(setpriv --reuid=65534 --regid=65534 --clear-groups)
"${unprivileged[@]}" bwrap --unshare-all --ro-bind / / --proc /proc true ||
    skip "checking the packages needs user namespaces"
[[ $EUID -eq 0 ]] || sudo --non-interactive true ||
    skip "installing the packages in plain roots of Debian needs root or sudo"

exec "$root/dev" package check
