#!/usr/bin/env bash
# Runs ./dev commands as a new user would: in a minimal Debian system that debootstrap has just
# made, as an ordinary user with sudo. Fails if a command fails or prints a build warning.
set -euo pipefail

script="$(readlink -f "${BASH_SOURCE[0]}")"
checkout="${script%/*/*}"

usage() {
    cat <<'END'
usage: ./dev fresh [--keep] RELEASE|conda [COMMAND]...

Installs a minimal Debian system in a temporary directory, and runs ./dev there as an ordinary user.
It needs root or sudo and a network, and fails if a command fails or prints a build warning. The demo
and the tests take about 35 minutes on two cores.

RELEASE is a Debian release, such as bookworm (12) or trixie (13). Each COMMAND holds the arguments of
one ./dev call, such as package or 'bench --quick'. The default is: demo test. They run on a copy of this
checkout, with its uncommitted changes and without the files that git ignores.

The system gets GCC, CMake and Node.js from conda-forge, with this machine's micromamba. With conda,
it is Debian 12 without those, and the user has micromamba instead of sudo.

  --keep           do not delete the root afterwards

Environment:
  TMPDIR           where the root is made (default: /var/tmp); it needs up to 10 GB
  DEBIAN_MIRROR    the mirror to install from (default: that of debootstrap)
  CCACHE_DIR       a compiler cache to use in the root (default: an empty one)
END
}

say() { printf 'dev: %s\n' "$*" >&2; }

die() {
    say "$@"
    exit 1
}

# Runs as root in new mount and process namespaces, so no mount or process outlives it.
# Unlike chroot, pivot_root lets the commands create user namespaces.
enter() {
    local root="$1" cache="$2"
    mount --bind "$root" "$root"
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    mount --rbind /sys "$root/sys"
    [[ -z $cache ]] || mount --bind "$cache" "$root/home/user/.cache/ccache"
    cd "$root"
    pivot_root . mnt
    hash -r
    umount --lazy /mnt
    cd /waggle
    # This shell stays as process 1, which reaps orphans.
    setpriv --reuid=user --regid=user --init-groups env -i HOME=/home/user USER=user LANG=C.UTF-8 \
        PATH=/usr/local/bin:/usr/bin:/bin "${@:3}" || exit
}

if [[ ${1:-} == --enter ]]; then
    enter "${@:2}"
    exit
fi

keep=false
arguments=()
for argument; do
    case "$argument" in
        --keep) keep=true ;;
        -h | --help) usage && exit ;;
        -*) die "unknown option: $argument; see ./dev fresh --help" ;;
        *) arguments+=("$argument") ;;
    esac
done
[[ ${#arguments[@]} -gt 0 ]] || die "name a release; see ./dev fresh --help"
release="${arguments[0]}"
commands=("${arguments[@]:1}")
[[ ${#commands[@]} -gt 0 ]] || commands=(demo test)

as_root=()
if [[ $(id -u) -ne 0 ]]; then
    command -v sudo >/dev/null || die "making a root needs root or sudo"
    as_root=(sudo)
fi
"$checkout/packaging/install-packages.sh" "$checkout/packaging/apt-packages-fresh.txt"
suite="$release" included=sudo,ca-certificates
[[ $release != conda ]] || suite=bookworm included=ca-certificates
micromamba="$(command -v micromamba)" || die "this needs micromamba on the PATH"
[[ $suite =~ ^[a-z]+$ && -f /usr/share/debootstrap/scripts/$suite ]] ||
    die "debootstrap knows no release '$release'; give its code name, such as bookworm or trixie"

proxies=()
for name in http_proxy https_proxy no_proxy; do
    [[ -z ${!name:-} ]] || proxies+=("$name=${!name}")
done
cache=""
user=60000
if [[ -n ${CCACHE_DIR:-} ]]; then
    [[ -d $CCACHE_DIR ]] || die "CCACHE_DIR is not a directory: $CCACHE_DIR"
    cache="$(readlink -f "$CCACHE_DIR")"
    user="$(stat --format %u "$cache")"  # so that the root's user can write to it
    [[ $user -ge 1000 ]] || die "CCACHE_DIR must belong to an ordinary user: $CCACHE_DIR"
fi

copy_checkout() {
    git clone --quiet --no-hardlinks --no-checkout "$checkout" "$1"
    git -C "$1" reset --quiet "$(git -C "$checkout" rev-parse HEAD)"
    git -C "$checkout" ls-files -z --cached --others --exclude-standard |
        while IFS= read -r -d '' file; do
            [[ ! -e $checkout/$file ]] || printf '%s\0' "$file"
        done | tar -C "$checkout" --null --files-from - --create | tar -C "$1" --extract
}

make_root() {
    say "making a $release root in $root"
    "${as_root[@]}" env "${proxies[@]}" debootstrap --variant=minbase --include="$included" \
        "$suite" "$root" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"} >"$scratch/log" 2>&1 ||
        die "debootstrap failed: $(tail -n 5 "$scratch/log")"
    copy_checkout "$scratch/waggle"
    "${as_root[@]}" mv "$scratch/waggle" "$root"
    # The host's names and certificates make its network work in the root too.
    "${as_root[@]}" cp /etc/hosts "$root/etc"
    "${as_root[@]}" cp /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/host.pem"
    "${as_root[@]}" cp "$micromamba" "$root/usr/local/bin"
    "${as_root[@]}" chroot "$root" sh -es "$user" <<'END'
useradd --create-home --uid "$1" user
mkdir -p /home/user/.cache/ccache
chown -R user: /home/user /waggle
[ ! -d /etc/sudoers.d ] || echo 'Defaults env_keep += "http_proxy https_proxy no_proxy"
user ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/user
END
}

# The compiler is made to use Debian's headers and libraries, and its runtime to replace Debian's.
install_tools() {
    "${as_root[@]}" unshare --mount --pid --fork --mount-proc --root "$root" \
        env "${proxies[@]}" MAMBA_SSL_VERIFY=/etc/ssl/host.pem bash -es <<'END'
create() { /waggle/packaging/conda-environment.sh "/opt/$1" "${@:2}"; }
machine="$(uname -m)"
create gcc "gxx_impl_linux-${machine#x86_}>=16" libstdcxx
create tools 'cmake>=4.4' 'nodejs>=26'
for name in cc c++ gcc g++; do
    printf '#!/bin/sh\nexec /opt/gcc/bin/%s-conda-linux-gnu-%s --sysroot=/ "$@"\n' "$machine" "$name" |
        install /dev/stdin "/usr/local/bin/$name"
done
ln -s /opt/tools/bin/{cmake,ctest,node,npm,npx} /usr/local/bin
echo /opt/gcc/lib >/etc/ld.so.conf.d/00-gcc.conf
ldconfig
END
}

clean_up() {
    if $keep; then
        say "the root is in $root"
    else
        "${as_root[@]}" rm -rf --one-file-system -- "$scratch"
    fi
}

# Other users of this machine cannot enter the directory, and so cannot reach the root's sudo.
scratch="$(mktemp -d "$(readlink -f "${TMPDIR:-/var/tmp}")/waggle-$release.XXXXXX")"
root="$scratch/root"
trap clean_up EXIT
make_root
[[ $release == conda ]] || install_tools

for command in "${commands[@]}"; do
    read -ra words <<<"$command"
    say "$release: ./dev $command"
    started=$SECONDS
    "${as_root[@]}" unshare --mount --pid --fork --kill-child "$script" --enter "$root" "$cache" \
        "${proxies[@]}" {NODE_EXTRA_CA_CERTS,MAMBA_SSL_VERIFY}=/etc/ssl/host.pem \
        ./dev "${words[@]}" </dev/null 2>&1 |
        tee "$scratch/log" || die "$release: ./dev $command failed"
    # apt's tools warn about the manual pages and terminal that a minimal system lacks.
    if grep -E ': warning: |^CMake (Deprecation )?Warning|[a-z]Warning: ' "$scratch/log" |
        grep -vE '^(update-alternatives|update-rc.d|dpkg): ' >&2; then
        die "$release: ./dev $command printed the warnings above"
    fi
    say "$release: ./dev $command passed in $((SECONDS - started)) s"
done
