// A Python interpreter with the sanitizer's runtime, which the sanitized module needs. Unlike
// LD_PRELOAD, it does not affect the other programs that a test starts.

// Part of Python's stable ABI. Declared here, so that linting this file needs no Python headers.
extern "C" int Py_BytesMain(int argc, char** argv);

// Python does not free everything at exit. The C++ tests look for the library's leaks.
// NOLINTNEXTLINE(bugprone-reserved-identifier): LeakSanitizer calls it by this name
extern "C" int __lsan_is_turned_off() {
  return 1;
}

int main(int argc, char** argv) {
  return Py_BytesMain(argc, argv);
}
