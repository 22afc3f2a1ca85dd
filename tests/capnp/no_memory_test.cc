// Memory runs out while a frame or a stored record is read: the first allocation fails, then the
// second, and so on until none does. It replaces the operators new and delete of the whole
// process.

#include <atomic>
#include <cstdlib>
#include <new>
#include <string>

#include <boost/test/unit_test.hpp>

#include "capnp/codec.h"
#include "capnp/records.h"
#include "tests/capnp/filled.h"

namespace {

std::atomic<long> held = 0;        // allocations that are not given back
thread_local long good_ones = -1;  // so many succeed, then one fails; -1: all succeed

}  // namespace

void* operator new(std::size_t size) {
  if (good_ones >= 0 && good_ones-- == 0) throw std::bad_alloc();
  void* const memory = std::malloc(size == 0 ? 1 : size);
  if (memory == nullptr) throw std::bad_alloc();
  ++held;
  return memory;
}
void operator delete(void* memory) noexcept {
  if (memory == nullptr) return;
  --held;
  std::free(memory);
}
void operator delete(void* memory, std::size_t) noexcept {
  operator delete(memory);
}

namespace waggle {
namespace {

using testing::Filler;

// Runs attempt(), which gives false when it failed for want of memory, until it succeeds with every
// allocation. Nothing may be left of the failed ones. Returns how many there were.
template <typename Attempt>
long fail_each_allocation(const Attempt& attempt) {
  BOOST_REQUIRE(attempt());  // what a thread keeps for the next time is there from now on
  for (long failed = 0;; ++failed) {
    const long before = held;
    good_ones = failed;
    bool succeeded = attempt();
    const bool all = good_ones >= 0;
    good_ones = -1;
    if (held != before) BOOST_FAIL("allocation " << failed << " leaks " << held - before);
    if (all) {
      BOOST_REQUIRE(succeeded);
      return failed;
    }
    if (succeeded) BOOST_FAIL("nobody noticed that allocation " << failed << " failed");
  }
}

template <typename T>
bool there(const Result<T>& result) {
  if (!result && result.error().code != Code::kOverloaded) {
    good_ones = -1;
    BOOST_FAIL("called " << to_text(result.error().code) << ": " << result.error().text);
  }
  return result.has_value();
}

BOOST_AUTO_TEST_CASE(a_frame_that_memory_does_not_suffice_for_is_refused_and_the_next_one_read) {
  long failures = 0;
  for (std::uint64_t turn = 0; turn < 6; ++turn)
    for (const Message& message : testing::filled_messages(turn)) {
      const std::string frame = encode(message);
      failures += fail_each_allocation([&] { return there(decode(frame)); });
      const Result<Message> again = decode(frame);
      BOOST_REQUIRE(again.has_value());
      BOOST_CHECK(testing::same(*again, message));
    }
  BOOST_TEST(failures > 1'000);
}

// Calls check() with a value of each kind that a store holds.
template <typename Check>
void with_each_stored(std::uint64_t turn, const Check& check) {
  check(Filler(turn).make<Value>());
  check(Filler(turn).make<Record>());
  check(Filler(turn).make<StoreRow>());
  check(Filler(turn).make<SwarmRow>());
  check(Filler(turn).make<WriterRow>());
  check(std::vector<Outcome>{Filler(turn).make<Outcome>(), Filler(turn + 1).make<Outcome>()});
  check(Filler(turn).make<Receipt>());
  check(Filler(turn).make<ParkedConflict>());
  check(Filler(turn).make<IdentityRow>());
  check(Filler(turn).make<Mutation>());
  check(Filler(turn).make<HeldState>());
}

BOOST_AUTO_TEST_CASE(a_record_is_not_called_damaged_for_want_of_memory) {
  long failures = 0;
  for (std::uint64_t turn = 0; turn < 6; ++turn)
    with_each_stored(turn, [&]<typename T>(const T& value) {
      const std::string bytes = encode_stored(value);
      failures += fail_each_allocation([&] { return there(decode_stored<T>(bytes)); });
    });
  BOOST_TEST(failures > 100);
}

// Runs write(), which must give these bytes or throw for want of memory.
template <typename Write>
long fail_each_write(const std::string& bytes, const Write& write) {
  return fail_each_allocation([&] {
    try {
      return write() == bytes;
    } catch (const std::bad_alloc&) {
      return false;
    }
  });
}

BOOST_AUTO_TEST_CASE(a_record_that_could_not_be_written_leaves_nothing_in_the_next_one) {
  for (std::uint64_t turn = 0; turn < 6; ++turn)
    with_each_stored(turn, [](const auto& value) {
      BOOST_TEST(fail_each_write(encode_stored(value), [&] { return encode_stored(value); }) > 0);
    });
}

BOOST_AUTO_TEST_CASE(a_message_that_could_not_be_written_leaves_nothing_in_the_next_one) {
  for (const Message& message : testing::filled_messages(1))
    BOOST_TEST(fail_each_write(encode(message), [&] { return encode(message); }) > 0);
}

}  // namespace
}  // namespace waggle
