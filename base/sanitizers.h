#pragma once

// Calls that tell a sanitizer what it cannot see. Other builds leave them out.

#ifdef WAGGLE_ASAN
#include <sanitizer/asan_interface.h>
#define WAGGLE_IF_ASAN(call) call
#else
#define WAGGLE_IF_ASAN(call)
#endif

#ifdef WAGGLE_TSAN
#include <sanitizer/tsan_interface.h>
// The runtime defines these, but its header does not declare them.
extern "C" void AnnotateIgnoreReadsBegin(const char* file, int line);
extern "C" void AnnotateIgnoreReadsEnd(const char* file, int line);
#define WAGGLE_IF_TSAN(call) call
#else
#define WAGGLE_IF_TSAN(call)
#endif
