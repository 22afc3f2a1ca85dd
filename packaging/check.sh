#!/usr/bin/env bash
# Unpacks the Debian packages and the tarball outside the checkout, and builds a program with the
# library of each. Then installs all packages in plain roots of Debian, which needs root or sudo.
set -euo pipefail

tarball="${1:?usage: packaging/check.sh TARBALL WHEEL... DEBIAN_PACKAGE...}"
root="$(cd "$(dirname "$0")/.." && pwd)"
tests="$root/tests"
mapfile -t packages < <(realpath -- "$@")
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

fail() {
    echo "package check: $*" >&2
    exit 1
}

# check_prefix PREFIX [LIBRARY_PATH]
check_prefix() {
    local prefix="$1" file pc_file
    local -a flags
    for file in lib/systemd/system/waggle.service share/man/man1/waggle.1 \
        share/bash-completion/completions/waggle share/zsh/vendor-completions/_waggle \
        share/fish/vendor_completions.d/waggle.fish; do
        [[ -s $prefix/$file ]] || fail "$prefix/$file is missing or empty"
    done

    WAGGLE_PROGRAM="$prefix/bin/waggle" python3 -B "$tests/cli/smoke_test.py"

    cmake --fresh -S "$tests/cpp/consumer" -B consumer -G Ninja -DCMAKE_PREFIX_PATH="$prefix"
    cmake --build consumer
    consumer/consumer

    pc_file="$(find "$prefix" -name waggle.pc)"
    read -ra flags < <(pkg-config --cflags --libs "$pc_file")
    "${CXX:-c++}" -std=c++23 "$tests/cpp/consumer/main.cc" "${flags[@]}" -o with-pkg-config
    LD_LIBRARY_PATH="${2:-}" ./with-pkg-config
}

for package in "${@:2}"; do
    [[ $package != *.deb ]] || dpkg-deb --extract "$package" "$scratch"
done
tar -xzf "$tarball" -C "$scratch" --strip-components=1 --one-top-level=tarball
cd "$scratch"
check_prefix "$scratch/tarball"
check_prefix "$scratch/usr" "$(dirname "$(find "$scratch/usr" -name libwaggle.so)")"

as_root=()
[[ $EUID -eq 0 ]] || as_root=(sudo)
"${as_root[@]}" env DEBIAN_MIRROR="${DEBIAN_MIRROR:-}" http_proxy="${http_proxy:-}" \
    /usr/bin/python3 -B "$root/packaging/portable/check_debian.py" "${packages[@]}" \
    consumer/consumer "$("${CXX:-c++}" -print-file-name=libstdc++.so.6)"
echo "package check: passed"
