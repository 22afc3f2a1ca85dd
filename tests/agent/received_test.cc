// What counts as received, and how long the agent keeps it.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "agent/reading/kept_values.h"
#include "bench_of_bounds.h"

namespace waggle {
namespace {

// An agent whose replica starts with x = "old" at revision 1.
struct Receiver : BoundsBench {
  Receiver() { attach(1, {change("x", 1, "old")}); }

  void get(const char* key) {
    feed(Command{ReadCommand{RequestId(++requests), {Key(key)}, {}, {}}});
  }
  void list() { feed(Command{ReadCommand{RequestId(++requests), {}, "*", {}}}); }
  void note(const auto& what) { feed(Command{ReceivedCommand{{item_of_note(what)}}}); }
  void other_writes(const char* key) {
    hear(update(cursor(), cursor() + 1, {change(key, cursor() + 1, "new")}));
  }
  void other_deletes(const char* key) {
    auto tombstone = std::make_shared<Record>();
    tombstone->version = Revision(cursor() + 1);
    hear(update(cursor(), cursor() + 1, {{Key(key), tombstone}}));
  }
  // The revision that a put of this key is checked against.
  std::uint64_t put(const char* key, Expect expect = ExpectUnchanged{}) {
    feed(Command{WriteCommand{RequestId(++requests),
                              {Entry{Key(key), expect, PutOp{ContentType::kText, "mine"}, {}}}}});
    BOOST_REQUIRE(up<Submit>() != nullptr);
    return up<Submit>()->mutations.back().context.seen.value();
  }
  void refuse(std::uint64_t seq) {
    Outcome outcome;
    outcome.code = Code::kRejected;
    outcome.revision = Revision(cursor());
    receive(SubmitResult{SessionId(1), kEpoch, {{core.outbox().incarnation(), Seq(seq), outcome}}});
  }

  std::uint64_t requests = 0;
};

struct KeptBench {
  // The application receives a value that the replica then replaces or deletes.
  std::weak_ptr<const Record> receive(const std::string& name, std::size_t bytes) {
    const Change received = BoundsBench::change(name, 1, std::string(bytes, 'v'));
    values.keep(received.key, received.record, now);
    return received.record;
  }
  void hold(const std::string& name, std::uint64_t version) {
    replica.restore(at, Key(name), BoundsBench::change(name, version, "held").record);
  }

  Cursor at{Epoch(1), Revision(2)};
  Instant now{1'000};
  Replica replica;
  agent_core::KeptValues values{replica};
};

BOOST_AUTO_TEST_SUITE(received_versions)

BOOST_FIXTURE_TEST_CASE(a_refused_write_does_not_count, Receiver) {
  put("x");
  refuse(1);
  other_writes("x");
  BOOST_TEST(put("x") == 2U);
}

BOOST_FIXTURE_TEST_CASE(refused_writes_do_not_hide_a_deletion, Receiver) {
  get("x");
  put("x");
  put("x");
  refuse(1);
  refuse(2);
  other_deletes("x");
  BOOST_TEST(put("x", {}) == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_read_that_is_taken_back_does_not_count, Receiver) {
  get("x");
  other_writes("x");
  get("x");
  note(UnreceivedKey{Key("x")});
  BOOST_TEST(put("x") == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_listing_that_is_taken_back_shows_no_absence, Receiver) {
  get("x");
  other_deletes("x");
  list();
  note(UnreceivedListing{"*"});
  other_writes("y");
  BOOST_TEST(put("x") == 1U);
  BOOST_TEST(put("y") == 3U);
}

BOOST_FIXTURE_TEST_CASE(a_listing_from_outside_the_core_shows_absent_keys, Receiver) {
  note(Listed{"y*", {}, {}, {kEpoch, Revision(1)}});
  other_writes("y");
  other_writes("z");
  BOOST_TEST(put("y") == 1U);
  BOOST_TEST(put("z") == 3U);
}

BOOST_FIXTURE_TEST_CASE(the_value_of_a_deleted_key_is_freed, KeptBench) {
  hold("kept", 1);
  const auto kept = receive("kept", 10);
  const auto deleted = receive("deleted", 10);
  values.sweep(now + Millis{1'000'000'000});
  BOOST_TEST(!kept.expired());
  BOOST_TEST(deleted.expired());
}

BOOST_FIXTURE_TEST_CASE(replaced_values_are_bounded_in_bytes_and_age, KeptBench) {
  std::vector<std::weak_ptr<const Record>> received;
  for (int i = 0; i < 40; ++i) {
    hold(std::to_string(i), 2);
    now = now + Millis{1};
    received.push_back(receive(std::to_string(i), std::size_t{1} << 20));
  }
  BOOST_TEST(received.at(20).expired());
  BOOST_TEST(!received.back().expired());
  values.sweep(now + Millis{3'600'001});
  BOOST_TEST(received.back().expired());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
