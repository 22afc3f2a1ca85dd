#!/usr/bin/env bash
# build-rocksdb.sh DIRECTORY: builds Debian's RocksDB source as DIRECTORY/librocksdb.a, without
# RocksDB's own assertions, but with those of the standard library and with the processor's CRC
# instruction. It has the version and the patches of the installed librocksdb-dev, whose headers it
# is used with.
set -euo pipefail

version="$(dpkg-query --show --showformat '${source:Version}' librocksdb-dev)"
stamp="$version $(sha256sum <"$0")"
mkdir -p "$1"
cd "$1"
[[ $stamp != "$(cat built 2>/dev/null)" ]] || exit 0

# The system's package sources, with private lists, so that this needs no root.
rm -rf work
mkdir -p work/lists/partial
cd work
# shellcheck disable=SC2016  # apt expands these
apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) main' 'Origin: Debian' |
    sort -u >sources.list
if [[ ! -s sources.list ]]; then
    echo "apt knows no Debian package source; run apt-get update" >&2
    exit 1
fi
apt=(apt-get -qq -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=-
    -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
"${apt[@]}" update
"${apt[@]}" source "rocksdb=$version"

# Only this file gets the instructions, and only if it checks for them at run time. RocksDB 9 no
# longer does, so the packages would not start on every x86-64 processor.
if [[ $(uname -m) == x86_64 ]] && grep -q 'if (isSSE42())' rocksdb-*/util/crc32c.cc; then
    cat >>rocksdb-*/CMakeLists.txt <<'END'
set_source_files_properties(util/crc32c.cc PROPERTIES
  COMPILE_FLAGS "-DHAVE_SSE42 -DHAVE_PCLMUL -msse4.2 -mpclmul")
END
fi
# RocksDB 7 relies on other standard headers to include <cstdint>.
cmake -S rocksdb-*/ -B objects -G Ninja -DCMAKE_BUILD_TYPE=Release \
    -DCMAKE_CXX_FLAGS_RELEASE="-O2 -DNDEBUG -D_GLIBCXX_ASSERTIONS -fno-semantic-interposition -include cstdint" \
    -DCMAKE_POSITION_INDEPENDENT_CODE=ON -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=40 \
    -DPORTABLE=ON -DUSE_RTTI=ON -DFAIL_ON_WARNINGS=OFF -DROCKSDB_BUILD_SHARED=OFF \
    -DWITH_{LZ4,ZSTD,SNAPPY}=ON -DWITH_{GFLAGS,LIBURING,TESTS,TOOLS,CORE_TOOLS,BENCHMARK_TOOLS}=OFF
cmake --build objects --target rocksdb --parallel "$(nproc)"
cd ..
mv work/objects/librocksdb.a .
rm -rf work
printf '%s\n' "$stamp" >built
