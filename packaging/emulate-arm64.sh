#!/usr/bin/env bash
# Runs a command in a user namespace in which qemu starts arm64 programs, with the libraries below
# ROOT. The rest of the machine is not changed. This needs Linux 6.7 or later.
set -euo pipefail

if [[ ${1:-} != --inside ]]; then
    [[ $# -ge 2 ]] || { echo "usage: emulate-arm64.sh ROOT COMMAND..." >&2 && exit 2; }
    WAGGLE_SYSROOT="$(readlink -f "$1")"
    export WAGGLE_SYSROOT QEMU_LD_PREFIX="$WAGGLE_SYSROOT"
    exec unshare --user --map-root-user --mount "$0" --inside "${@:2}"
fi

formats=/proc/sys/fs/binfmt_misc
if ! mount -t binfmt_misc none "$formats"; then
    echo "dev: running arm64 programs needs Linux 6.7 or later, with binfmt_misc and user namespaces" >&2
    exit 1
fi
# Debian's own registration opens qemu at once, so that it also works within a minimal root.
grep '^:' /usr/lib/binfmt.d/qemu-aarch64.conf >"$formats/register"
# As an ordinary user, because PostgreSQL refuses root and this root could not become another user.
exec unshare --user --map-user=1000 --map-group=1000 "${@:2}"
