#!/usr/bin/env bash
# Installs the Debian packages that the lists name and this machine lacks. No service starts, and
# the listed servers do not start at boot. A list has one package on each line, and comments after "#".
# Without root, a package whose comment begins with "optional" may stay missing.
# The exit status is 3 if apt cannot provide the packages on this system, or to this user.
set -euo pipefail

policy="${DPKG_ROOT:-}/usr/sbin/policy-rc.d"
init_scripts="${DPKG_ROOT:-}/etc/init.d"
as_root=()

say() { printf 'dev: %s\n' "$*" >&2; }

die() {
    say "$@"
    exit 1
}

cannot_use_apt() {
    say "$@"
    exit 3
}

is_installed() {
    dpkg-query --show --showformat '${db:Status-Status}\n' "$1" 2>/dev/null | grep -x installed >/dev/null
}

# Packages ask this program before they start a service. Ours refuses only during our own
# installation, so it does no harm if it is left behind. A policy of the administrator stays.
forbid_starting_services() {
    [[ ! -e $policy ]] || grep -qs WAGGLE_INSTALLING "$policy" || return 0
    "${as_root[@]}" tee "$policy" >/dev/null <<'END'
#!/bin/sh
[ -z "$WAGGLE_INSTALLING" ] || exit 101
END
    "${as_root[@]}" chmod 755 "$policy"
}

list_services() {
    [[ ! -d $init_scripts ]] || ls "$init_scripts"
}

# Disables each new service that belongs to a listed package, as etcd does to etcd-server.
# update-rc.d and service also work with systemd.
finish_installation() {
    local service
    if grep -qs WAGGLE_INSTALLING "$policy"; then "${as_root[@]}" rm -f "$policy"; fi
    for service in $(list_services | grep -vxF "$earlier_services"); do
        [[ " ${missing[*]} " == *" $service"[\ -]* ]] || continue
        say "disabling the new service $service"
        # An administrator's policy may have let it start.
        "${as_root[@]}" service "$service" stop >/dev/null 2>&1 || true
        "${as_root[@]}" update-rc.d "$service" disable >&2 || say "$service may start at boot"
    done
}

apt_get() {
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive WAGGLE_INSTALLING=1 apt-get -q "$@" >&2
}

[[ $# -gt 0 ]] || die "usage: install-packages.sh LIST..."
wanted="$(awk '{ sub(/#.*/, ""); sub(/\r$/, "") } NF { print $1 }' "$@")"
if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
    cannot_use_apt "this system has no apt to install the packages of ${*##*/}"
fi
missing=()
while read -r name; do
    [[ -z $name ]] || is_installed "$name" || missing+=("$name")
done <<<"$wanted"
[[ ${#missing[@]} -gt 0 ]] || exit 0

if [[ $(id -u) -ne 0 ]]; then
    as_root=(sudo)
    if ! command -v sudo >/dev/null || ! sudo true; then
        optional="$(awk '/^[^#]+# optional/ { print $1 }' "$@")"
        if printf '%s\n' "${missing[@]}" | grep -vxF "$optional" >/dev/null; then
            cannot_use_apt "these packages are missing, and apt needs root or sudo: ${missing[*]}"
        fi
        say "going on without these optional packages: ${missing[*]}"
        exit 0
    fi
fi
say "installing: ${missing[*]}"
apt_get update || die "apt-get update failed; check the network and apt's sources"
known="$(apt-cache pkgnames)"
for name in "${missing[@]}"; do
    grep -qxF "$name" <<<"$known" || cannot_use_apt "apt has no package $name on this system"
done
earlier_services="$(list_services)"
trap finish_installation EXIT
forbid_starting_services
# --no-remove: Debian has pairs of packages where one silently removes the other.
apt_get install -y --no-remove --no-install-recommends "${missing[@]}" ||
    die "could not install: ${missing[*]}"
