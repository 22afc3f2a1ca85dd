waggle_sources(sources)
waggle_test(NAME runtime_test SOURCES ${sources} LIBS waggle fmt::fmt
  LABELS integration TIMEOUT 240${waggle_tenfold}
  ENVIRONMENT "TSAN_OPTIONS=suppressions=${PROJECT_SOURCE_DIR}/tests/io/tsan.supp")
