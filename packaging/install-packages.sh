#!/usr/bin/env bash
# Installs the Debian packages that the lists name and this machine lacks, without starting or
# enabling their services. A list has one package on each line, and comments after "#".
set -euo pipefail

policy=/usr/sbin/policy-rc.d
as_root=()

say() { printf 'dev: %s\n' "$*" >&2; }

die() {
    say "$@"
    exit 1
}

is_installed() {
    dpkg-query --show --showformat '${db:Status-Status}\n' "$1" 2>/dev/null | grep -x installed >/dev/null
}

# Packages ask this program before they start a service. Ours refuses only during our own
# installation, so it does no harm if it is left behind. A policy of the administrator stays.
forbid_starting_services() {
    [[ ! -e $policy ]] || grep -qs WAGGLE_INSTALLING "$policy" || return 0
    trap '"${as_root[@]}" rm -f "$policy"' EXIT
    "${as_root[@]}" tee "$policy" >/dev/null <<'END'
#!/bin/sh
[ -z "$WAGGLE_INSTALLING" ] || exit 101
END
    "${as_root[@]}" chmod 755 "$policy"
}

enabled_units() {
    [[ -d /run/systemd/system ]] || return 0
    systemctl list-unit-files --state=enabled --no-legend | cut -d ' ' -f 1 | sort
}

# disable_units_except UNITS: the others would start at the next boot.
disable_units_except() {
    local -a added
    mapfile -t added < <(comm -13 <(printf '%s\n' "$1") <(enabled_units))
    [[ ${#added[@]} -gt 0 ]] || return 0
    say "disabling the new services: ${added[*]}"
    "${as_root[@]}" systemctl disable --quiet --now "${added[@]}"
}

apt_get() {
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive WAGGLE_INSTALLING=1 apt-get -q "$@" >&2
}

[[ $# -gt 0 ]] || die "usage: install-packages.sh LIST..."
wanted="$(awk '{ sub(/#.*/, ""); sub(/\r$/, "") } NF { print $1 }' "$@")"
if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
    say "this system has no apt, so install the equivalents of the packages in $*"
    exit 0
fi
missing=()
while read -r name; do
    [[ -z $name ]] || is_installed "$name" || missing+=("$name")
done <<<"$wanted"
[[ ${#missing[@]} -gt 0 ]] || exit 0

if [[ $(id -u) -ne 0 ]]; then
    command -v sudo >/dev/null || die "these packages are missing: ${missing[*]}
dev: installing them needs root or sudo; as root, run: $0 $*"
    as_root=(sudo)
fi
say "installing: ${missing[*]}"
apt_get update || die "apt-get update failed; check the network and apt's sources"
forbid_starting_services
units="$(enabled_units)"
status=0
# --no-remove: Debian has pairs of packages where one silently removes the other.
apt_get install -y --no-remove --no-install-recommends "${missing[@]}" || status=$?
disable_units_except "$units"
[[ $status -eq 0 ]] || die "could not install: ${missing[*]}"
