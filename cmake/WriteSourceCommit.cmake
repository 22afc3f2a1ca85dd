# Run at each build: cmake -DSOURCE_DIR=<root> -DOUTPUT=<file> -P WriteSourceCommit.cmake
# Defines source_commit() of cli/source_commit.h. An unchanged OUTPUT keeps its timestamp.

set(commit "")
# Without this test, git would describe any repository that an unpacked archive lies in.
if(EXISTS "${SOURCE_DIR}/.git")
  set(git git --no-optional-locks -C "${SOURCE_DIR}")
  execute_process(COMMAND ${git} rev-parse --short=12 HEAD
    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  execute_process(COMMAND ${git} status --porcelain --untracked-files=no
    OUTPUT_VARIABLE changes ERROR_QUIET)
endif()
if(NOT commit MATCHES "^[0-9a-f]+$")
  set(commit unknown)
elseif(changes)
  string(APPEND commit -modified)
endif()

file(CONFIGURE OUTPUT "${OUTPUT}" @ONLY CONTENT [[
#include "cli/source_commit.h"

const char* waggle::cli::source_commit() {
  return "@commit@";
}
]])
