#pragma once

// Boost.Test, with its most frequent macros redefined to call functions. The originals build
// streams and result objects at every use, which is much of the code that a test file generates.
// Boost.Test still evaluates and reports each assertion. Only the precompiled header includes this
// file.

#include <boost/test/unit_test.hpp>

namespace waggle::assertions {

namespace tools = boost::test_tools::tt_detail;

// Records the position that Boost.Test names if the test throws.
[[gnu::noinline]] inline void checkpoint(const char* file, unsigned line) noexcept {
  boost::unit_test::unit_test_log.set_checkpoint(file, line);
}

[[gnu::noinline]] inline void check_condition(bool holds, tools::tool_level level, const char* text,
                                              const char* file, unsigned line) {
  tools::report_assertion(holds, BOOST_TEST_LAZY_MSG(text), file, line, level, tools::CHECK_PRED,
                          0);
}

[[gnu::noinline]] inline void report(const boost::test_tools::assertion_result& result,
                                     tools::tool_level level, const char* text, const char* file,
                                     unsigned line) {
  tools::report_assertion(result, BOOST_TEST_LAZY_MSG(text), file, line, level,
                          tools::CHECK_BUILT_ASSERTION, 0);
}

template <typename Expression>
[[gnu::noinline]] void check_expression(const Expression& expression, tools::tool_level level,
                                        const char* text, const char* file, unsigned line) {
  report(expression.evaluate(), level, text, file, line);
}

}  // namespace waggle::assertions

#define WAGGLE_ASSERTION(check, subject, level, text)                                       \
  (BOOST_TEST_PASSPOINT(),                                                                  \
   ::waggle::assertions::check(subject, ::waggle::assertions::tools::level, text, __FILE__, \
                               __LINE__))

#undef BOOST_TEST_PASSPOINT
#define BOOST_TEST_PASSPOINT() ::waggle::assertions::checkpoint(__FILE__, __LINE__)
// Every test case has five of these.
#undef BOOST_TEST_CHECKPOINT
#define BOOST_TEST_CHECKPOINT(message) BOOST_TEST_PASSPOINT()
#undef BOOST_CHECK
#define BOOST_CHECK(P) WAGGLE_ASSERTION(check_condition, !!(P), CHECK, #P)
#undef BOOST_REQUIRE
#define BOOST_REQUIRE(P) WAGGLE_ASSERTION(check_condition, !!(P), REQUIRE, #P)
// BOOST_TEST and BOOST_TEST_REQUIRE with one argument.
#undef BOOST_TEST_TOOL_ET_IMPL
#define BOOST_TEST_TOOL_ET_IMPL(P, level) \
  WAGGLE_ASSERTION(check_expression, BOOST_TEST_BUILD_ASSERTION(P), level, #P)
