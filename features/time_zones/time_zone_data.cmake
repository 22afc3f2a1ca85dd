# Compiles the time zone database TZDATA with ZIC, and writes it to the source file OUTPUT.
cmake_minimum_required(VERSION 3.25)

set(folder "${OUTPUT}.zones")
file(REMOVE_RECURSE "${folder}" "${OUTPUT}")
# Older versions of zic write wrong slim files for a few zones.
execute_process(COMMAND "${ZIC}" -b fat -d "${folder}" "${TZDATA}" COMMAND_ERROR_IS_FATAL ANY)
file(STRINGS "${TZDATA}" version REGEX "^# version " LIMIT_COUNT 1)
string(REPLACE "# version " "" version "${version}")

file(GLOB_RECURSE names RELATIVE "${folder}" "${folder}/*")
list(REMOVE_ITEM names Factory)  # stands for an unknown zone
list(SORT names CASE INSENSITIVE)
foreach(name IN LISTS names)
  file(READ "${folder}/${name}" bytes HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  # The compiler merges the equal literals of a zone's aliases.
  string(APPEND rows "{\"${name}\"sv, \"${bytes}\"sv},\n")
endforeach()
file(REMOVE_RECURSE "${folder}")
configure_file("${CMAKE_CURRENT_LIST_DIR}/time_zone_data.cc.in" "${OUTPUT}" @ONLY)
