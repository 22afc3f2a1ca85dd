# Clang with the standard library of the g++ on the PATH. By itself it would take the system's,
# which may be older.

set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
execute_process(COMMAND g++ -print-file-name= OUTPUT_VARIABLE gcc_folder
                OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(REAL_PATH "${gcc_folder}" gcc_folder)
set(CMAKE_CXX_FLAGS_INIT "\"--gcc-install-dir=${gcc_folder}\"")
