#!/usr/bin/env bash
# Unpacks the current version of Debian packages, and what they depend on, below ROOT. It needs no
# root, runs none of their scripts, and leaves the system's apt alone.
set -euo pipefail

[[ $# -ge 3 ]] || { echo "usage: unpack-packages.sh ROOT ARCHITECTURE PACKAGE..." >&2 && exit 2; }
mkdir -p "$1"
root="$(readlink -f "$1")"
database="$root/var/lib/dpkg"
mkdir -p "$database"/{info,records} "$root"/var/{lib/apt/lists,cache/apt/archives}/partial "$root"/usr/{bin,lib,sbin}
for folder in bin lib sbin; do ln -sfn "usr/$folder" "$root/$folder"; done
touch "$database/status"

apt_get() {
    apt-get -qq -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" \
        -o "Dir::State=$root/var/lib/apt" -o "Dir::State::status=$database/status" \
        -o "Dir::Cache=$root/var/cache/apt" -o "APT::Sandbox::User=$(id -un)" "$@" >&2
}

architecture="$2"
apt_get update
apt_get install --yes --download-only --no-install-recommends "${@:3}"

# The records let apt fetch only what is newer next time, and dpkg-query say where a file is from.
shopt -s nullglob
for package in "$root"/var/cache/apt/archives/*.deb; do
    name="$(dpkg-deb --field "$package" Package)"
    dpkg-deb --fsys-tarfile "$package" |
        tar --extract --verbose --keep-directory-symlink --no-same-owner --directory "$root" |
        sed 's|^\./$|/.|; s|^\./|/|; s|/$||' >"$database/info/$name.list"
    { dpkg-deb --field "$package" && printf 'Status: install ok installed\n\n'; } >"$database/records/$name"
    cat "$database"/records/* >"$database/status"
    rm "$package"
done

# Absolute paths would lead to the files of this machine.
find "$root" -type l -lname '/*' | while read -r link; do
    ln -sfnr "$root$(readlink "$link")" "$link"
done
find "$root/usr" -name '*.cmake' -type f -exec sed -Ei "s|([\"; (])/usr([/\"])|\\1$root/usr\\2|g" {} +
