// What counts as received, and how long the agent keeps it.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "agent/reading/kept_values.h"
#include "base/limits.h"
#include "protocol/messages/writes.h"
#include "resolver/apply.h"
#include "resolver/own_view.h"
#include "tests/agent/bench_of_bounds.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(received_versions)

// An agent that has no state until load() gives it x = "old" at revision 1.
struct Newcomer : BoundsBench {
  void load() { attach(1, {change("x", 1, "old")}); }

  void get(const char* key) {
    feed(Command{ReadCommand{RequestId(++requests), {Key(key)}, {}, {}}});
  }
  void list() { feed(Command{ReadCommand{RequestId(++requests), {}, "*", {}}}); }
  void note(const auto& what) { feed(Command{ReceivedCommand{{item_of_note(what)}}}); }
  void take_back(const char* key, std::uint64_t version) {
    ReceivedCommand::Item item = item_of_note(UnreceivedKey{Key(key)});
    item.at = {kEpoch, Revision(version)};
    feed(Command{ReceivedCommand{{item}}});
  }
  // False if the agent fails the edit at once.
  bool edit(const std::string& key, std::uint64_t at) {
    write(++requests, EditOp{{{at, 0, {"text"}}}}, key.c_str());
    return told<CommandFailed>() == nullptr;
  }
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
  void refuse(std::uint64_t seq, std::uint64_t session = 1) {
    Outcome outcome;
    outcome.code = Code::kRejected;
    outcome.revision = Revision(cursor());
    receive(SubmitResult{
        SessionId(session), kEpoch, {{core.outbox().incarnation(), Seq(seq), outcome}}});
  }
  void commit(std::uint64_t seq) {
    Outcome outcome;
    outcome.code = Code::kCommitted;
    outcome.changed = true;
    outcome.revision = Revision(cursor() + 1);
    receive(SubmitResult{SessionId(1), kEpoch, {{core.outbox().incarnation(), Seq(seq), outcome}}});
  }
  void patch(const char* key) {
    const auto make = [key](const Record*) -> Result<std::vector<Entry>> {
      return std::vector{Entry{Key(key), {}, PutOp{ContentType::kText, "patched"}, {}}};
    };
    feed(Command{UpdateCommand{RequestId(++requests), Key(key), make}});
  }

  std::uint64_t requests = 0;
};

struct Receiver : Newcomer {
  Receiver() { load(); }
};

struct KeptBench {
  // The application receives a value that the replica then replaces or deletes.
  std::weak_ptr<const Record> receive(const std::string& name, std::size_t bytes) {
    const Change received = BoundsBench::change(name, 1, std::string(bytes, 'v'));
    values.keep(received.key, received.record, now);
    return received.record;
  }
  void hold(const std::string& name, std::uint64_t version) {
    replica.restore(at);
    replica.restore(Key(name), BoundsBench::change(name, version, "held").record);
  }

  Cursor at{Epoch(1), Revision(2)};
  Instant now{1'000};
  Replica replica;
  agent_core::KeptValues values{replica, [](const Key&) { return true; }};
};

BOOST_AUTO_TEST_CASE(a_put_or_deletion_before_the_first_state_counts) {
  for (const Op& op : {Op(PutOp{ContentType::kText, "mine"}), Op(DeleteOp{})}) {
    Newcomer agent;
    agent.write(++agent.requests, op);
    agent.load();
    agent.commit(1);
    agent.hear(Newcomer::update(1, 3, {Newcomer::change("x", 3, "new")}));
    BOOST_TEST(agent.put("x") == 2U);
  }
}

BOOST_FIXTURE_TEST_CASE(a_refused_put_or_a_patch_before_the_first_state_does_not_count, Newcomer) {
  write(++requests, PutOp{ContentType::kText, "mine"});
  patch("y");
  load();
  refuse(1);
  commit(2);
  hear(update(1, 4, {change("x", 3, "new"), change("y", 4, "new")}));
  BOOST_TEST(put("x") == 4U);
  BOOST_TEST(put("y") == 4U);
}

BOOST_FIXTURE_TEST_CASE(a_read_before_the_first_state_has_received_no_commit, Newcomer) {
  for (const char* key : {"x", "y"}) {
    patch(key);
    get(key);
    BOOST_REQUIRE(told<ReadDone>() != nullptr);
  }
  load();
  other_writes("y");
  BOOST_TEST(put("x") == 0U);
  BOOST_TEST(put("y") == 1U);
}

BOOST_AUTO_TEST_CASE(a_write_before_the_first_state_has_not_seen_later_commits) {
  for (const std::int64_t skew : {-600'000, 0, 600'000}) {
    Newcomer agent;
    for (const char* key : {"x", "y"}) agent.write(++agent.requests, DeleteOp{}, key);
    const std::int64_t made = agent.now.wall_millis + skew;
    const auto committed_at = [](Change change, std::int64_t millis) {
      std::const_pointer_cast<Record>(change.record)->commit_wall_millis = millis;
      return change;
    };
    agent.wait(5'000);
    Welcome welcome = agent.welcome_to(1, 2);
    welcome.wall_millis += skew;
    agent.receive(welcome);
    agent.receive(Attached{SessionId(1), Revision(2), {}});
    DeltaChunk state = agent.chunk(0, 2, true);
    state.changes = {committed_at(Newcomer::change("x", 1, "earlier"), made - 1),
                     committed_at(Newcomer::change("y", 2, "later"), made + 1)};
    agent.receive(state);
    BOOST_REQUIRE(agent.up<Submit>() != nullptr);
    BOOST_TEST(agent.up<Submit>()->mutations.at(0).context.seen.value() == 2U);
    BOOST_TEST(agent.up<Submit>()->mutations.at(1).context.seen.value() == 1U);
  }
}

BOOST_FIXTURE_TEST_CASE(a_restore_before_the_first_state_reports_lost_writes, Receiver) {
  put("x", {});
  const Mutation queued = up<Submit>()->mutations.back();
  AgentState stored;
  stored.outbox.push_back({queued.incarnation, queued.seq, 1, queued});
  AgentOptions next_process = options();
  ++next_process.seed;
  BoundsBench next(stored, next_process);
  next.feed(Tick{});
  next.receive(next.welcome_to(1, 2));
  Outcome outcome;
  outcome.code = Code::kCommitted;
  outcome.changed = true;
  outcome.revision = Revision(2);
  next.receive(SubmitResult{SessionId(1), kEpoch, {{queued.incarnation, queued.seq, outcome}}});
  next.receive(NoSession{SessionId(1)});
  Welcome restored = next.welcome_to(2, 1);
  restored.epoch = Epoch(9);
  restored.lineage = {{kEpoch, Revision(1)}};
  next.receive(restored);
  BOOST_REQUIRE(next.told<WritesLost>() != nullptr);
  BOOST_TEST(next.told<WritesLost>()->count() == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_forgotten_version_still_counts_for_a_condition, Receiver) {
  get("x");
  other_deletes("x");
  // Enough names to exceed the limits of memory and of the data directory.
  ReadCommand read{RequestId(++requests), {}, {}, {}};
  for (int i = 0; i < 20'000; ++i)
    read.keys.emplace_back(std::to_string(i) + std::string(1'000, 'k'));
  feed(Command{std::move(read)});
  other_writes("x");
  BOOST_TEST(put("x") == 1U);
  refuse(1);
  BOOST_TEST(put("x", {}) == 3U);
}

BOOST_FIXTURE_TEST_CASE(a_forgotten_listing_still_counts_for_a_condition, Receiver) {
  list();
  for (int i = 0; i < 200; ++i)
    feed(Command{ReadCommand{RequestId(++requests), {}, std::to_string(i) + "*", {}}});
  other_writes("y");
  BOOST_TEST(put("y") == 1U);
}

BOOST_FIXTURE_TEST_CASE(reads_of_many_fields_never_add_up_to_a_read_of_the_value, Receiver) {
  get("x");
  other_writes("x");
  for (int i = 0; i < 100; ++i) {
    ReadCommand read{RequestId(++requests), {Key("x")}, {}, {}};
    read.field = {std::to_string(i)};
    feed(Command{std::move(read)});
  }
  BOOST_TEST(put("x", {}) == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_refused_write_does_not_count, Receiver) {
  put("x");
  refuse(1);
  other_writes("x");
  BOOST_TEST(put("x") == 2U);
}

BOOST_FIXTURE_TEST_CASE(a_read_behind_a_refused_put_has_not_received_a_later_version, Receiver) {
  put("x", {});
  other_writes("x");
  get("x");
  refuse(1);
  BOOST_TEST(put("x") == 1U);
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

// Commits writes to the key m as the coordinator would.
struct CollectionReceiver : Receiver {
  void other_applies(const Op& op) {
    const std::uint64_t next = cursor() + 1;
    apply({Key("m"), {}, op, {}},
          {AgentId("b"), Incarnation(99), Seq(next), Hlc{next}, Revision(cursor()), {}});
  }
  // Returns the revision that the write was checked against.
  std::uint64_t applies(const Op& op) {
    write(++requests, op, "m");
    BOOST_REQUIRE(up<Submit>() != nullptr);
    const Mutation sent = up<Submit>()->mutations.back();
    commit(sent.seq.value());
    apply(sent.entries.front(), own_author(options().agent, sent, sent.entries.front()));
    return sent.context.seen.value();
  }
  void apply(const Entry& entry, const Author& author) {
    const Revision next(cursor() + 1);
    auto record = std::make_shared<Record>();
    record->value =
        judge(entry, {core.replica().find(entry.key).get(), {}, next}, author, Policies()).value;
    BOOST_REQUIRE(record->live());
    record->version = next;
    record->writer = author.writer();
    record->content = content_hash(*record->value);
    hear(update(cursor(), next.value(), {{entry.key, record}}));
  }
};

BOOST_AUTO_TEST_CASE(an_own_addition_does_not_let_a_removal_drop_an_unreceived_one) {
  const Op add = SetAddOp{{"q"}};
  const Op remove_field = field_op({"f"}, DeleteOp{});
  const std::vector<std::pair<Op, Op>> cases = {{add, SetRemoveOp{{"q"}}},
                                                {field_op({"f"}, add), remove_field},
                                                {field_op({"f"}, IncrOp{1}), remove_field},
                                                {field_op({"f", "g"}, IncrOp{1}), remove_field}};
  for (const auto& [addition, removal] : cases) {
    for (const bool received : {false, true}) {
      CollectionReceiver agent;
      agent.applies(addition);
      agent.get("m");
      agent.other_applies(addition);
      if (received) agent.get("m");
      agent.applies(addition);
      agent.applies(removal);
      BOOST_TEST((count_of(*agent.core.view(Key("m"))->value) == 0) == received);
    }
  }
}

// The application has received the map m with the field b at revision 2.
struct MapReceiver : CollectionReceiver {
  MapReceiver() {
    other_sets("b");
    get("m");
  }

  void other_sets(const char* field) {
    other_applies(field_op({field}, PutOp{ContentType::kText, std::to_string(cursor())}));
  }
  // The revision that the removal is checked against.
  std::uint64_t remove(const char* field) {
    write(++requests, field_op({field}, DeleteOp{}), "m");
    BOOST_REQUIRE(up<Submit>() != nullptr);
    return up<Submit>()->mutations.back().context.seen.value();
  }
};

BOOST_FIXTURE_TEST_CASE(an_unanswered_deletion_does_not_change_what_a_removal_means, MapReceiver) {
  other_sets("b");
  other_sets("c");
  write(++requests, DeleteOp{}, "m");
  BOOST_TEST(remove("b") == 2U);
  BOOST_TEST(remove("c") == 4U);
}

BOOST_FIXTURE_TEST_CASE(a_removal_spares_what_arrived_behind_an_unanswered_deletion, MapReceiver) {
  write(++requests, DeleteOp{}, "m");
  other_sets("b");
  BOOST_TEST(remove("b") == 2U);
}

BOOST_FIXTURE_TEST_CASE(a_removal_after_a_committed_deletion_applies_to_the_view, MapReceiver) {
  write(++requests, DeleteOp{}, "m");
  commit(1);
  other_deletes("m");
  other_sets("b");
  BOOST_TEST(remove("b") == 4U);
}

BOOST_FIXTURE_TEST_CASE(an_unanswered_put_does_not_hide_a_deletion, Receiver) {
  get("x");
  other_deletes("x");
  put("x");
  BOOST_TEST(put("x", {}) == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_read_that_is_taken_back_does_not_count, Receiver) {
  get("x");
  other_writes("x");
  get("x");
  take_back("x", 2);
  BOOST_TEST(put("x") == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_version_counts_until_all_reads_of_it_are_taken_back, Receiver) {
  get("x");
  other_writes("x");
  get("x");
  get("x");
  take_back("x", 2);
  BOOST_TEST(Receiver(*this).put("x") == 2U);
  take_back("x", 2);
  BOOST_TEST(put("x") == 1U);
}

BOOST_FIXTURE_TEST_CASE(taking_back_a_read_spares_a_later_one, Receiver) {
  get("x");
  other_writes("x");
  get("x");
  other_writes("x");
  get("x");
  take_back("x", 2);
  BOOST_TEST(Receiver(*this).put("x") == 3U);
  take_back("x", 3);
  BOOST_TEST(put("x") == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_patch_does_not_stand_in_for_a_read_that_is_taken_back, Receiver) {
  get("x");
  other_writes("x");
  get("x");
  patch("x");
  take_back("x", 2);
  BOOST_TEST(put("x") == 1U);
  const std::vector<OwnThrough>& known = up<Submit>()->mutations.back().context.own_through;
  BOOST_TEST((known == std::vector<OwnThrough>{{core.outbox().incarnation(), Seq(0)}}));
}

// If the first put is refused, a listed patch would become the ancestor of the second one's merge.
BOOST_FIXTURE_TEST_CASE(a_patch_stays_unreceived_until_a_later_put_has_committed, Receiver) {
  const auto own_writes_known_to_a_put = [this] {
    put("x", {});
    return up<Submit>()->mutations.back().context.own_through.at(0).seq.value();
  };
  get("x");
  other_writes("x");
  patch("x");
  commit(1);
  hear(update(2, 4, {change("x", 4, "newer")}));
  put("x", {});
  BOOST_TEST(own_writes_known_to_a_put() == 0U);
  commit(2);
  BOOST_TEST(own_writes_known_to_a_put() == 3U);
}

BOOST_FIXTURE_TEST_CASE(a_renumbered_write_that_is_refused_does_not_count, Receiver) {
  put("y");
  receive(NoSession{SessionId(1)});
  write(++requests, PutOp{ContentType::kText, "mine"});
  Outcome forgotten;
  forgotten.code = Code::kStale;
  // The result arrives before the second write is sent, so only that one is renumbered.
  const Incarnation first = core.outbox().incarnation();
  core.step(Received{PeerId(), make_message(welcome_to(2, 1))}, now, actions);
  receive(SubmitResult{SessionId(2), kEpoch, {{first, Seq(1), forgotten}}});
  BOOST_REQUIRE(core.outbox().incarnation() != first);
  refuse(1, 2);
  other_writes("x");
  BOOST_TEST(put("x") == 2U);
}

BOOST_FIXTURE_TEST_CASE(only_a_read_that_arrives_ends_the_doubt_about_positions, Receiver) {
  edit("t", 0);
  refuse(1);
  get("t");
  take_back("t", 1);
  Receiver completed(*this);
  BOOST_TEST(!edit("t", 2));
  get("t");
  BOOST_TEST(edit("t", 2));

  completed.feed(Command{ReceivedCommand{{{Key("t"), {kEpoch, Revision(1)}, true}}}});
  BOOST_TEST(completed.edit("t", 2));
}

BOOST_FIXTURE_TEST_CASE(a_withdrawn_write_is_stored_with_a_condition_that_never_holds, Receiver) {
  edit("t", 0);
  write(++requests, EditOp{{{0, 4, {}}}}, "t");
  refuse(1);
  const auto stored = std::ranges::find_if(last.persist.rows, [](const Row& row) {
    const auto* write = std::get_if<OutboxRow>(&row);
    return write != nullptr && write->mutation;
  });
  BOOST_REQUIRE(stored != last.persist.rows.end());
  const Entry& entry = std::get<OutboxRow>(*stored).mutation->entries.front();
  BOOST_TEST((entry.expect == Expect(ExpectVersion{Revision(limits::kNumberMax)})));
}

BOOST_FIXTURE_TEST_CASE(the_oldest_doubts_are_dropped_by_bytes_and_age, Receiver) {
  constexpr std::uint64_t kKeys = 17'000;
  const auto key = [](std::uint64_t n) { return std::to_string(99'999 - n).append(1'000, 'k'); };
  for (std::uint64_t seq = 1; seq <= kKeys; ++seq) {
    edit(key(seq), 0);
    refuse(seq);
  }
  BOOST_TEST(edit(key(1), 2));
  BOOST_TEST(!edit(key(kKeys), 2));
  wait(86'400'001);
  BOOST_TEST(edit(key(kKeys), 2));
}

BOOST_FIXTURE_TEST_CASE(a_listing_that_is_taken_back_shows_no_absence, Receiver) {
  get("x");
  other_deletes("x");
  list();
  note(UnreceivedListing{{"*"}});
  other_writes("y");
  BOOST_TEST(put("x") == 1U);
  BOOST_TEST(put("y") == 3U);
}

BOOST_FIXTURE_TEST_CASE(a_listing_from_outside_the_core_shows_absent_keys, Receiver) {
  note(Listed{{"y*"}, {}, {kEpoch, Revision(1)}});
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
