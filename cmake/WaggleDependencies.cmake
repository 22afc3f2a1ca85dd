# Finds every library and tool that the build needs, and names all that are missing in one error.

set(waggle_missing "")

# waggle_require(<variable> <name> <Debian package>) notes <name> as missing if <variable> is false.
function(waggle_require variable name debian_package)
  if(NOT ${variable})
    set(waggle_missing "${waggle_missing}  ${name} (${debian_package})\n" PARENT_SCOPE)
  endif()
endfunction()

# waggle_find_package(<package> <name> <Debian package> [<argument of find_package>...])
macro(waggle_find_package package name debian_package)
  find_package(${package} ${ARGN} QUIET)
  waggle_require(${package}_FOUND "${name}" "${debian_package}")
endmacro()

# waggle_find_module(<pkg-config module> <name> <Debian package>) defines PkgConfig::<module>.
macro(waggle_find_module module name debian_package)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${module} QUIET IMPORTED_TARGET ${module})
    waggle_require(${module}_FOUND "${name}" "${debian_package}")
  else()
    waggle_require(PKG_CONFIG_FOUND "${name}, which only pkg-config can find" "${debian_package}")
  endif()
endmacro()

find_package(Threads REQUIRED)
waggle_find_package(PkgConfig pkg-config pkg-config)

waggle_find_module(libzmq ZeroMQ libzmq3-dev)
# The package file of cppzmq stops CMake if ZeroMQ is missing.
if(libzmq_FOUND)
  waggle_find_package(cppzmq "cppzmq 4.9 or later" cppzmq-dev 4.9)
else()
  waggle_require(libzmq_FOUND "cppzmq 4.9 or later, which needs ZeroMQ" cppzmq-dev)
endif()
waggle_find_package(CapnProto "Cap'n Proto" libcapnp-dev CONFIG)
find_program(WAGGLE_CAPNP NAMES ${CAPNP_EXECUTABLE} capnp)
waggle_require(WAGGLE_CAPNP "the Cap'n Proto compiler" capnproto)
waggle_find_package(RocksDB "RocksDB, with the libraries that it was built with"
  "librocksdb-dev libgflags-dev libsnappy-dev libbz2-dev" CONFIG)

waggle_find_package(CLI11 CLI11 libcli11-dev)
waggle_find_package(fmt fmt libfmt-dev)
waggle_find_package(nlohmann_json nlohmann/json nlohmann-json3-dev)
waggle_find_package(OpenSSL "OpenSSL 3 or later" libssl-dev 3)
waggle_find_package(tomlplusplus toml++ libtomlplusplus-dev)
# Abseil needs the compiler's libatomic. A CMake from conda-forge would find its own, and bring its
# other libraries into the search path.
set(pkgcfg_lib_absl_time_atomic atomic)
waggle_find_module(absl_time Abseil libabsl-dev)
waggle_find_module(geographiclib GeographicLib libgeographiclib-dev)
waggle_find_module(liblz4 LZ4 liblz4-dev)
waggle_find_module(libpq libpq libpq-dev)
waggle_find_module(libsodium libsodium libsodium-dev)
waggle_find_module(libxxhash xxHash libxxhash-dev)
waggle_find_module(libzstd Zstandard libzstd-dev)
waggle_find_module(re2 RE2 libre2-dev)
waggle_find_module(zlib zlib zlib1g-dev)

# With the static variant, the program has one library less to load. Some systems have only the other.
block(PROPAGATE waggle_missing)
  set(Boost_USE_STATIC_LIBS ON)
  find_package(Boost 1.74 QUIET CONFIG COMPONENTS context)
  if(NOT TARGET Boost::context)
    set(Boost_USE_STATIC_LIBS OFF)
    unset(boost_context_FOUND)
    find_package(Boost 1.74 QUIET CONFIG COMPONENTS context)
  endif()
  if(NOT TARGET Boost::context)
    set(Boost_FOUND OFF)
  endif()
  waggle_require(Boost_FOUND "Boost.Context 1.74 or later" libboost-context-dev)
endblock()

if(WAGGLE_BUILD_TESTS)
  waggle_find_package(Boost "Boost.Test 1.74 or later, for the tests" libboost-test-dev
    1.74 CONFIG COMPONENTS unit_test_framework)
  # The system's Python comes first: PATH may lead to a wrapper that is slow to start.
  find_program(WAGGLE_PYTHON3 python3 HINTS /usr/bin)
  waggle_require(WAGGLE_PYTHON3 "Python 3, for the tests" python3)
endif()

if(waggle_missing)
  message(FATAL_ERROR
    "Waggle needs these, which were not found. Debian's packages are in parentheses.\n"
    "${waggle_missing}"
    "Install them with their headers, or add their location to CMAKE_PREFIX_PATH.")
endif()

# Optional.
pkg_check_modules(libczmq libczmq)
# The first run hides the cached list with a longer one, so the second would recompile its users.
unset(libczmq_INCLUDE_DIRS)
pkg_check_modules(jemalloc IMPORTED_TARGET jemalloc)
