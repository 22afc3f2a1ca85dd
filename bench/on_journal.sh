#!/usr/bin/env bash
# on_journal.sh COMMAND...: runs it with TMPDIR on a new ext4 file system that has a journal, on a
# loop device. It needs root.
set -euo pipefail

scratch="$(mktemp -d)"
trap 'umount -q "$scratch/disk" || true; rm -rf --one-file-system "$scratch"' EXIT
# Written blocks, so that the outer file system allocates nothing during the run.
dd if=/dev/zero of="$scratch/image" bs=4k count=512k conv=fsync status=none
mkfs.ext4 -q -E nodiscard,assume_storage_prezeroed=1 "$scratch/image"
mkdir "$scratch/disk"
mount -o loop "$scratch/image" "$scratch/disk"
TMPDIR="$scratch/disk" "$@"
