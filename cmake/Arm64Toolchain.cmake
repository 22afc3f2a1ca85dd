# Cross-compiles against the Debian packages and GCC's libraries that `./dev package --arch arm64`
# unpacks. The build runs arm64 programs, so it needs packaging/emulate-arm64.sh.

set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
file(GLOB gcc_folder "${CMAKE_CURRENT_LIST_DIR}/../build/arm64-gcc/lib/gcc/*/*")
foreach(language IN ITEMS C CXX)
  set(CMAKE_${language}_COMPILER_TARGET aarch64-linux-gnu)
  set(CMAKE_${language}_FLAGS_INIT "\"--gcc-install-dir=${gcc_folder}\"")
endforeach()
set(CMAKE_CROSSCOMPILING_EMULATOR /usr/bin/env)

set(CMAKE_SYSROOT "$ENV{WAGGLE_SYSROOT}")
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)

# This machine's schema compiler has the same version.
set(CAPNP_EXECUTABLE /usr/bin/capnp CACHE FILEPATH "")
set(CAPNPC_CXX_EXECUTABLE /usr/bin/capnpc-c++ CACHE FILEPATH "")

set(libraries "${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu")
set(ENV{PKG_CONFIG_SYSROOT_DIR} "${CMAKE_SYSROOT}")
set(ENV{PKG_CONFIG_LIBDIR} "${libraries}/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig")
foreach(kind IN ITEMS EXE SHARED MODULE)
  set(CMAKE_${kind}_LINKER_FLAGS_INIT "\"-Wl,-rpath-link,${libraries}\"")
endforeach()
