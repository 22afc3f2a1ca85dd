# Writes OUTPUT, a source file that holds FILES (text files below web/) as string literals.
cmake_minimum_required(VERSION 4.4)

set(type.html text/html)
set(type.css text/css)
set(type.js text/javascript)
set(type.svg image/svg+xml)

foreach(file IN LISTS FILES)
  file(READ "${file}" body)
  file(RELATIVE_PATH path "${CMAKE_CURRENT_LIST_DIR}/web" "${file}")
  cmake_path(GET path EXTENSION LAST_ONLY extension)
  string(REGEX REPLACE "^index[.]html$" "" path "${path}")
  string(APPEND rows
    "{\"/${path}\"sv, \"${type${extension}}; charset=utf-8\"sv, R\"asset(${body})asset\"sv},\n")
endforeach()
file(REMOVE "${OUTPUT}")  # so that it ends up newer than FILES even if its text is the same
configure_file("${CMAKE_CURRENT_LIST_DIR}/assets.cc.in" "${OUTPUT}" @ONLY)
