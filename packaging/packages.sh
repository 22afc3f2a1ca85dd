# shellcheck shell=bash disable=SC2154
# The part of ./dev that builds and checks packages. It uses the functions and variables of ./dev.

packages_folder="$root/build/release/packages"

# Collects the profile that the release build is optimized with, unless the sources are unchanged.
train_release() {
    local build="$root/build/release" sources
    sources="$(cd "$root" && find CMakeLists.txt cmake include packaging/train_profile.py base crdt \
        protocol consensus resolver features capnp memory coordinator agent client runtime ops -type f \
        -exec sha256sum {} + | sort | sha256sum) $(c++ -dumpfullversion)"
    if [[ $sources != "$(cat "$build/trained" 2>/dev/null)" ]]; then
        rm -f "$build/trained"
        WAGGLE_PROFILE=generate build_python_module release /usr/bin/python3
        find "$build" -name '*.gcda' -delete
        say "collecting a profile"
        env -i PYTHONPATH="$build/bindings/python" /usr/bin/python3 -B \
            "$root/packaging/train_profile.py" >&2 || die "the training workload failed"
        printf '%s\n' "$sources" >"$build/trained"
    fi
}

# Makes the release builds that follow use the profile and our build of RocksDB, as the packages do.
use_profile() {
    ensure_packages rocksdb
    "$root/packaging/build-rocksdb.sh" "$root/build/rocksdb" >&2 || die "building RocksDB failed"
    export WAGGLE_ROCKSDB_ARCHIVE="$root/build/rocksdb/librocksdb.a"
    train_release
    export WAGGLE_PROFILE=use
}

# pack_typescript: prints the path of the tarball.
pack_typescript() {
    local tarball
    ensure_node
    tarball="$("$root/bindings/typescript/pack.sh" "$root/build/typescript")"
    install -D -m 644 -t "$packages_folder" "$tarball"
    printf '%s\n' "$packages_folder/${tarball##*/}"
}

# portable SCRIPT [ARGS]: runs a script of packaging/portable.
portable() {
    /usr/bin/python3 -B "$root/packaging/portable/$1.py" "${@:2}"
}

# build_python_module PRESET PYTHON: uses the pybind11 of that interpreter, or else Debian's.
build_python_module() {
    local -a options=(-U WAGGLE_PYBIND11_INCLUDE "-DPython_EXECUTABLE=$2")
    local headers
    # CMake has cached the headers and the version of the previous interpreter.
    [[ $(python_of "$1") == "$2" ]] || options+=(--fresh)
    if headers="$("$2" -c 'import pybind11; print(pybind11.get_include())' 2>/dev/null)"; then
        options+=("-DWAGGLE_PYBIND11_INCLUDE=$headers")
    fi
    # A cross-build looks for headers only in its own root.
    [[ $1 == release ]] ||
        options+=("-DPython_INCLUDE_DIR=$("$2" -c 'import sysconfig; print(sysconfig.get_path("include"))')")
    (cd "$root" && cmake --preset "$1" "${options[@]}" &&
        cmake --build --preset "$1" --target waggle_python) >&2 ||
        die "building the module for $2 failed; it needs that Python's headers and a pybind11 that supports it"
}

# find_python PLATFORM VERSION|PATH: prints the interpreter. PLATFORM is conda's name for the target.
find_python() {
    local python prefix="$root/build/pythons/$1/$2"
    if [[ $2 =~ ^3\.[0-9]+$ ]]; then
        [[ ${2#3.} -ge 11 ]] || die "the package needs Python 3.11 or later, not $2"
        CONDA_SUBDIR="$1" "$root/packaging/conda-environment.sh" "$prefix" "python=$2" pybind11 ||
            die "could not install Python $2 from conda-forge, with micromamba, mamba or conda"
        python="$prefix/bin/python3"
    else
        python="$(command -v -- "$2")" || die "there is no program $2"
    fi
    [[ $("$python" -c 'import sys; print(sys.version_info >= (3, 11))' 2>&1) == True ]] ||
        die "$2 is not Python 3.11 or later"
    [[ $("$python" -c 'import platform; print("linux-" + platform.machine().removeprefix("x86_"))') == "$1" ]] ||
        die "$2 is for another architecture than the packages"
    # Debian's pybind11 may not support a later Python than Debian's.
    "$python" -c 'import sys; sys.hexversion >> 16 <= int(sys.argv[1]) or __import__("pybind11")' \
        "$(/usr/bin/python3 -c 'import sys; print(sys.hexversion >> 16)')" 2>/dev/null ||
        die "$2 needs its own pybind11: run $2 -m pip install pybind11"
    "$python" -c 'import sys; print(sys.executable)'
}

# make_portable PRESET PYTHON...: builds and checks the tarball, the image and a wheel for each Python.
make_portable() {
    local build="$root/build/$1" package python
    package="$(portable make_portable "$build" "$packages_folder" tarball)"
    portable check_portable "$package" >&2
    package="$(portable make_image "$package" "$packages_folder")"
    portable check_image "$package" >&2
    WAGGLE_SOURCES_ONLY=1 plain_wheel
    for python in "${@:2}"; do
        [[ $(python_of "$1") == "$python" ]] || build_python_module "$1" "$python"
        package="$(portable make_portable "$build" "$packages_folder" wheel "$root"/build/wheel/*.whl "$python")"
        portable check_portable "$package" --python "$python" >&2
    done
}

plain_wheel() {
    rm -rf -- "$root/build/wheel"
    /usr/bin/python3 -m pip wheel --quiet --no-index --no-build-isolation \
        --wheel-dir "$root/build/wheel" "$root" >&2
}

# package_build PRESET [PYTHON]...: makes and checks all native packages of a finished build.
package_build() {
    local build="$root/build/$1" machine
    machine="$(uname -m)"
    rm -f -- "$packages_folder"/*{.deb,"$machine"*}
    mkdir -p "$packages_folder"
    portable make_debian "$build" "$packages_folder"
    # The system's Python comes last, so that the build directory stays configured for it.
    make_portable "$@" /usr/bin/python3
    "$root/packaging/check.sh" "$packages_folder"/*{"$machine".tar.gz,"$machine".whl,.deb} >&2
    WAGGLE_BUILD_DIR="$build" plain_wheel
    "$root/packaging/check-python.sh" "$root"/build/wheel/*.whl >&2
}

# package_native [VERSION|PATH]...
package_native() {
    local machine python
    local -a pythons=()
    machine="$(uname -m)"
    # The check on Debian 13 needs a wheel for its Python.
    [[ $# -gt 0 || -x /usr/bin/python3.13 ]] || set -- 3.13
    for python; do pythons+=("$(find_python "linux-${machine#x86_}" "$python")"); done
    use_profile
    configure_and_build release waggle_cli waggle
    build_python_module release /usr/bin/python3
    package_build release "${pythons[@]}"
}

# package_arm64 [VERSION|PATH]...: runs within emulate-arm64.sh.
package_arm64() {
    local python
    local -a pythons=()
    # Debian's own Python for arm64 would need packages that configure themselves.
    [[ $# -gt 0 ]] || set -- "$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_python_version())')"
    for python; do pythons+=("$(find_python linux-aarch64 "$python")"); done
    build_python_module arm64 "${pythons[0]}"
    configure_and_build arm64 waggle_cli waggle waggle_demo
    mkdir -p "$packages_folder"
    rm -f -- "$packages_folder"/*aarch64*
    make_portable arm64 "${pythons[@]}"
    WAGGLE_PROGRAM="$root/build/check/cli/waggle" WAGGLE_OTHER_PROGRAM="$root/build/arm64/cli/waggle" \
        WAGGLE_OTHER_DEMO="$root/build/arm64/examples/waggle_demo" \
        PYTHONPATH="$root/tests/integration:$root/tests/cli" \
        /usr/bin/python3 -B -m unittest --verbose architectures
}

# Unpacks the libraries for arm64, and builds the program that the arm64 one is checked against.
prepare_arm64() {
    local -a libraries
    ensure_test_packages arm64
    # Debian's jemalloc fixes the page size when it is built.
    mapfile -t libraries < <(grep -o '^[^# ]*-dev' "$root"/packaging/apt-packages.txt | grep -v jemalloc)
    "$root/packaging/unpack-packages.sh" "$root/build/arm64-root" arm64 "${libraries[@]}" \
        capnproto pybind11-dev libstdc++6 bash coreutils dash gzip tar
    CONDA_SUBDIR=linux-aarch64 "$root/packaging/conda-environment.sh" "$root/build/arm64-gcc" \
        lib{gcc,stdcxx}{,-devel_linux-aarch64}'>=16' ||
        die "could not install GCC 16's libraries from conda-forge, with micromamba, mamba or conda"
    cp --remove-destination "$root"/build/arm64-gcc/lib/lib{atomic.so,stdc++.so.6} \
        "$root/build/arm64-root/usr/lib/aarch64-linux-gnu"
    configure_and_build check waggle_cli
}

# Joins the images, writes the checksums and prints the paths.
finish_packages() {
    portable join_images "$packages_folder"
    (cd "$packages_folder" && rm -f SHA256SUMS && sums="$(sha256sum -- *)" && echo "$sums" >SHA256SUMS)
    printf '%s\n' "$packages_folder"/*
}

# It builds nothing, because other tests use the build meanwhile.
package_check() {
    [[ $(python_of check) == /usr/bin/python3 ]] || die "run ./dev test first, with Debian's packages"
    packages_folder="$root/build/check/packages"
    rm -rf -- "$packages_folder"
    package_build check
    finish_packages
}

cmd_package() {
    local arch=""
    local -a arguments=("$@") pythons=()
    if [[ $* == typescript ]]; then
        pack_typescript
        return
    elif [[ $* == check ]]; then
        package_check
        return
    fi
    while [[ $# -gt 0 ]]; do
        case "$1 ${2:-}" in
            "--arch arm64" | "--arch aarch64") arch=arm64 ;;
            "--python "?*) pythons+=("$2") ;;
            *) die "usage: ./dev package [--arch arm64] [--python VERSION|PATH]... | typescript | check" ;;
        esac
        shift 2
    done
    [[ $(uname -m) != aarch64 ]] || arch=""
    if [[ -z ${WAGGLE_SYSROOT:-} ]]; then
        ensure_packages python cluster package
        # For the image: the installed database may be as old as the system. Debian 13 splits it.
        "$root/packaging/unpack-packages.sh" "$root/build/tzdata" "$(dpkg --print-architecture)" \
            '?or(?exact-name(tzdata),?exact-name(tzdata-legacy))'
        pack_typescript >/dev/null
        if [[ -n $arch ]]; then
            prepare_arm64
            exec "$root/packaging/emulate-arm64.sh" "$root/build/arm64-root" "$root/dev" package "${arguments[@]}"
        fi
    fi
    export TZDIR="$root/build/tzdata/usr/share/zoneinfo"
    "package_${arch:-native}" "${pythons[@]}"
    finish_packages
}
