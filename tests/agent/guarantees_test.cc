// The promises of docs/start/guarantees.md, with the order of messages chosen by hand.

#include <map>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "features/claims/limits.h"
#include "protocol/calls/link.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/writes.h"
#include "protocol/messages/session.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/writes.h"
#include "tests/agent/bench_of_bounds.h"
#include "tests/agent/commands.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(guarantees)

// An agent whose replica starts with x = "old" at revision 1. It also keeps the rows stored.
struct Application : BoundsBench {
  explicit Application(AgentOptions given = options()) : BoundsBench({}, std::move(given)) {
    attach(1, {change("x", 1, "old")});
    save();
  }

  void run(Command command) {
    feed(std::move(command));
    save();
  }
  void get(const char* key) { run(ReadCommand{RequestId(++requests), {Key(key)}, {}, {}}); }
  Mutation put(const char* key, Expect expect = {}) {
    run(WriteCommand{RequestId(++requests),
                     {Entry{Key(key), expect, PutOp{ContentType::kText, "mine"}, {}}}});
    return up<Submit>() != nullptr ? up<Submit>()->mutations.back() : Mutation{};
  }
  // Appends to the register, as a patch would change it.
  void patch(const std::string& suffix) {
    const auto make = [suffix](const Record* current) -> Result<std::vector<Entry>> {
      const std::string text = register_of(current).value_or(Register{}).bytes + suffix;
      return std::vector{Entry{Key("x"), ExpectUnchanged{}, PutOp{ContentType::kText, text}, {}}};
    };
    run(UpdateCommand{RequestId(++requests), Key("x"), make, {}, true});
  }
  void commit_of_another(const char* key, const char* text) {
    hear(update(cursor(), cursor() + 1, {change(key, cursor() + 1, text)}));
    save();
  }
  void settle(std::uint64_t seq, Code code, std::uint64_t revision) {
    Outcome outcome;
    outcome.code = code;
    outcome.revision = Revision(revision);
    outcome.changed = code == Code::kCommitted;
    if (code == Code::kConflict) outcome.conflict = ConflictKind::kVersionMismatch;
    receive(SubmitResult{SessionId(1), kEpoch, {{core.outbox().incarnation(), Seq(seq), outcome}}});
    save();
  }
  void claim(ClaimVerb verb, const char* caller = "", std::int64_t wait = 0) {
    ClaimCommand command;
    command.request = RequestId(++requests);
    command.verb = verb;
    command.pattern = "x";
    command.ttl_millis = verb == ClaimVerb::kTake ? 9'000 : 0;
    command.wait_millis = wait;
    command.caller = caller;
    run(std::move(command));
    if (up<ClaimRequest>() != nullptr) asked = *up<ClaimRequest>();
  }
  void answer_claim(std::uint64_t token, std::uint64_t revision = 1) {
    ClaimResult result;
    result.session = SessionId(1);
    result.request = asked.request;
    result.pattern = asked.pattern;
    result.token = FenceToken(token);
    result.ttl_millis = 9'000;
    result.revision = Revision(revision);
    receive(std::move(result));
    if (up<ClaimRequest>() != nullptr) asked = *up<ClaimRequest>();
  }

  void save() {
    for (const Row& row : std::exchange(last.persist.rows, {})) {
      if (const auto* write = std::get_if<OutboxRow>(&row)) outbox_rows[write->seq] = *write;
      if (const auto* record = std::get_if<ReplicaRow>(&row)) records[record->key] = record->record;
      if (const auto* at = std::get_if<ReplicaCursorRow>(&row)) stored_cursor = *at;
    }
  }
  [[nodiscard]] AgentState stored() const {
    AgentState state;
    state.cursor = stored_cursor.cursor;
    state.level = stored_cursor.level;
    for (const auto& [key, record] : records)
      if (record) state.replica.push_back({key, record});
    for (const auto& [seq, row] : outbox_rows)
      if (row.mutation) state.outbox.push_back(row);
    return state;
  }

  std::uint64_t requests = 0;
  ClaimRequest asked;
  std::map<Seq, OutboxRow> outbox_rows;
  std::map<Key, RecordPtr> records;
  ReplicaCursorRow stored_cursor;
};

std::string put_text(const Mutation& mutation) {
  return std::get<PutOp>(mutation.entries.front().op).bytes;
}

// ---- order

BOOST_AUTO_TEST_CASE(pipelined_claim_write_and_release_are_sent_one_after_the_other) {
  Application app;
  app.claim(ClaimVerb::kTake);
  app.put("x");
  BOOST_CHECK(app.up<Submit>() == nullptr);
  BOOST_CHECK_EQUAL(app.view("x"), "mine");
  app.claim(ClaimVerb::kRelease);
  BOOST_CHECK(app.up<ClaimRequest>() == nullptr);

  app.answer_claim(7);
  BOOST_REQUIRE(app.up<Submit>() != nullptr);
  BOOST_CHECK(app.up<Submit>()->mutations.front().fence == FenceToken(7));
  BOOST_CHECK(app.up<ClaimRequest>() == nullptr);

  app.settle(1, Code::kCommitted, 2);
  BOOST_REQUIRE(app.up<ClaimRequest>() != nullptr);
  BOOST_CHECK(app.up<ClaimRequest>()->verb == ClaimVerb::kRelease);
}

BOOST_AUTO_TEST_CASE(a_claim_and_a_write_wait_for_the_release_before_them) {
  Application app;
  app.claim(ClaimVerb::kTake);
  app.answer_claim(7);
  app.claim(ClaimVerb::kRelease);
  app.claim(ClaimVerb::kTake);
  BOOST_CHECK(app.up<ClaimRequest>() == nullptr);
  app.put("x");
  app.answer_claim(7);
  BOOST_CHECK(app.asked.verb == ClaimVerb::kTake);
  BOOST_CHECK(app.up<Submit>() == nullptr);
  app.answer_claim(8);
  BOOST_REQUIRE(app.up<Submit>() != nullptr);
  BOOST_CHECK(app.up<Submit>()->mutations.front().fence == FenceToken(8));
}

BOOST_AUTO_TEST_CASE(a_write_to_another_key_does_not_wait_for_a_claim) {
  Application app;
  app.claim(ClaimVerb::kTake);
  app.put("y");
  BOOST_CHECK(app.up<Submit>() != nullptr);
}

BOOST_AUTO_TEST_CASE(a_write_waits_for_the_checkpoint_before_it) {
  Application app;
  app.claim(ClaimVerb::kTake);
  app.answer_claim(7);
  ClaimCommand checkpoint = claim_command(RequestId(9), ClaimVerb::kRenew, "x");
  checkpoint.checkpoint = Register{ContentType::kText, "half"};
  app.run(checkpoint);
  app.asked = *app.up<ClaimRequest>();
  app.put("x");
  BOOST_CHECK(app.up<Submit>() == nullptr);
  app.answer_claim(7);
  BOOST_CHECK(app.up<Submit>() != nullptr);
}

BOOST_AUTO_TEST_CASE(a_report_waits_for_the_request_for_any_task_before_it) {
  Application app;
  app.run(claim_command(RequestId(9), ClaimVerb::kTake, "~task/*", 9'000));
  app.asked = *app.up<ClaimRequest>();
  app.put("~task/t");
  BOOST_CHECK(app.up<Submit>() == nullptr);
  app.asked.pattern = "~task/t";
  app.answer_claim(7);
  BOOST_REQUIRE(app.up<Submit>() != nullptr);
  BOOST_CHECK(app.up<Submit>()->mutations.front().fence == FenceToken(7));
}

BOOST_AUTO_TEST_CASE(a_patch_is_retried_under_its_claim_and_before_the_release) {
  Application app;
  app.claim(ClaimVerb::kTake);
  app.patch("+");
  app.claim(ClaimVerb::kRelease);
  app.commit_of_another("x", "new");
  app.answer_claim(7);
  app.settle(1, Code::kConflict, 2);
  BOOST_REQUIRE(app.up<Submit>() != nullptr);
  BOOST_CHECK(app.up<Submit>()->mutations.back().fence == FenceToken(7));
  BOOST_CHECK(app.up<ClaimRequest>() == nullptr);
  app.settle(2, Code::kCommitted, 3);
  BOOST_CHECK(app.up<ClaimRequest>() != nullptr);
}

// ---- own writes

BOOST_AUTO_TEST_CASE(a_task_keeps_its_record_until_a_change_to_it_is_acknowledged) {
  for (const Op& op : {Op(PutOp{ContentType::kJson, R"({"state":"open"})"}), Op(DeleteOp{})}) {
    Application app;
    app.commit_of_another("~task/t", "before");
    app.write(1, op, "~task/t");
    BOOST_CHECK_EQUAL(app.view("~task/t"), "before");
    app.settle(1, Code::kCommitted, 3);
    BOOST_CHECK(app.told<WriteSettled>() == nullptr);
    app.commit_of_another("~task/t", "after");
    BOOST_CHECK(app.told<WriteSettled>() != nullptr);
    BOOST_CHECK_EQUAL(app.view("~task/t"), "after");
  }
}

BOOST_AUTO_TEST_CASE(a_queued_task_is_shown_but_a_queued_report_is_not) {
  Application app;
  app.write(1, PutOp{ContentType::kJson, R"({"state":"done"})"}, "~task/t");
  BOOST_CHECK_EQUAL(app.view("~task/t"), "(absent)");
  app.write(2, PutOp{ContentType::kJson, R"({"title":"state"})"}, "~task/t");
  app.write(3, PutOp{ContentType::kJson, R"({"title":"same id"})"}, "~task/t");
  BOOST_CHECK_EQUAL(app.view("~task/t"), R"({"title":"state"})");
}

BOOST_AUTO_TEST_CASE(an_acknowledged_write_stays_on_disk_until_the_stored_replica_has_it) {
  Application app;
  app.put("x");
  app.settle(1, Code::kCommitted, 2);
  BoundsBench restarted(app.stored());
  restarted.feed(Tick{});
  BOOST_CHECK_EQUAL(restarted.view("x"), "mine");
  BOOST_CHECK_EQUAL(restarted.core.outbox().unanswered(), 0U);

  app.commit_of_another("x", "mine");
  BOOST_CHECK(app.stored().outbox.empty());
}

BOOST_AUTO_TEST_CASE(a_lost_write_leaves_the_view_of_an_agent_that_had_stored_no_state) {
  Application app;
  app.put("x");
  app.settle(1, Code::kCommitted, 9);
  AgentState stored;
  stored.outbox = app.stored().outbox;
  BoundsBench restarted(stored);
  restarted.attach(3, {BoundsBench::change("x", 3, "restored")});
  BOOST_CHECK_EQUAL(restarted.view("x"), "restored");
  BOOST_CHECK(restarted.core.outbox().empty());
  BOOST_CHECK_EQUAL(restarted.core.outbox().kept_rows(), 0U);
}

BOOST_AUTO_TEST_CASE(a_duplicate_stays_in_the_view_and_on_disk_until_the_replica_has_it) {
  Application app;
  app.put("x");
  app.settle(1, Code::kDuplicate, 2);
  BOOST_CHECK_EQUAL(app.view("x"), "mine");
  BoundsBench restarted(app.stored());
  restarted.feed(Tick{});
  BOOST_CHECK_EQUAL(restarted.view("x"), "mine");
  BOOST_CHECK_EQUAL(restarted.core.outbox().unanswered(), 0U);

  app.commit_of_another("x", "later");
  BOOST_CHECK_EQUAL(app.view("x"), "later");
  BOOST_CHECK(app.stored().outbox.empty());
}

BOOST_AUTO_TEST_CASE(a_conditional_duplicate_does_not_enter_the_view) {
  Application app;
  app.put("x", ExpectVersion{Revision(1)});
  app.settle(1, Code::kDuplicate, 2);
  BOOST_CHECK_EQUAL(app.view("x"), "old");
}

BOOST_AUTO_TEST_CASE(a_write_that_the_replica_has_does_not_count_twice_after_a_restart) {
  Application app;
  app.put("x");
  StateUpdate both = Application::update(1, 3, {Application::change("x", 3, "later")});
  both.applied = {{AgentId("a"), app.core.outbox().incarnation(), Seq(1)}};
  app.hear(both);
  app.save();
  BoundsBench restarted(app.stored());
  restarted.feed(Tick{});
  BOOST_CHECK_EQUAL(restarted.view("x"), "later");
  BOOST_CHECK_EQUAL(restarted.core.outbox().unanswered(), 1U);
}

BOOST_AUTO_TEST_CASE(the_outcome_of_a_conditional_write_is_synced) {
  Application app;
  app.put("x", ExpectVersion{Revision(1)});
  app.settle(1, Code::kCommitted, 2);
  BOOST_CHECK(app.last.persist.sync);
}

// ---- causal replies

BOOST_AUTO_TEST_CASE(a_take_waits_for_the_writes_of_an_earlier_process) {
  Application before;
  before.put("x");
  AgentOptions options = BoundsBench::options();
  options.seed = 4;
  BoundsBench restarted(before.stored(), options);
  restarted.attach(1);
  restarted.feed(Command{claim_command(RequestId(1), ClaimVerb::kTake, "x", 9'000)});
  BOOST_CHECK(restarted.up<ClaimRequest>() == nullptr);
}

BOOST_AUTO_TEST_CASE(a_grant_is_withheld_while_a_write_under_another_token_hides_the_value) {
  Application app;
  app.claim(ClaimVerb::kTake, "", 60'000);
  ClaimResult queued;
  queued.session = SessionId(1);
  queued.request = app.asked.request;
  queued.place = 1;
  app.receive(queued);
  app.run(WriteCommand{RequestId(9), {{Key("x"), {}, DeleteOp{}, {}}}, {}, FenceToken(3)});
  app.answer_claim(7);
  BOOST_CHECK(app.told<ClaimDone>() == nullptr);
  app.settle(1, Code::kDenied, 1);
  app.answer_claim(7);
  BOOST_CHECK(app.told<ClaimDone>() != nullptr);
}

BOOST_AUTO_TEST_CASE(a_grant_is_withheld_until_every_subscription_has_passed_such_a_write) {
  AgentOptions options = Application::options();
  options.partial = PartialReplicaOptions{.subscriptions = {{"x", {"x"}, {}}}};
  Application app(options);
  SubscriptionUpdate claims;
  SubscriptionUpdate keys;
  for (const SubscriptionPoll* poll : app.ups<SubscriptionPoll>()) {
    SubscriptionUpdate& batch = poll->patterns.empty() ? claims : keys;
    batch.session = poll->session;
    batch.stream = poll->stream;
    batch.poll = poll->request;
    batch.last = true;
  }
  const auto reach = [&](SubscriptionUpdate& batch, std::uint64_t revision) {
    batch.snapshot = ++batch.sequence == 1;
    batch.at = Revision(revision);
    app.receive(batch);
  };
  reach(claims, 1);
  reach(keys, 1);
  app.claim(ClaimVerb::kTake, "", 60'000);
  ClaimResult queued;
  queued.session = SessionId(1);
  queued.request = app.asked.request;
  queued.place = 1;
  app.receive(queued);
  const Entry late{Key("x"), {}, PutOp{ContentType::kText, "late"}, {}};
  app.run(WriteCommand{RequestId(9), {late}, {}, FenceToken(3)});

  claims.applied = {{app.core.outbox().incarnation(), Seq(1)}};
  reach(claims, 2);
  app.answer_claim(7);
  BOOST_CHECK(app.told<ClaimDone>() == nullptr);
  reach(keys, 2);
  app.answer_claim(7);
  BOOST_CHECK(app.told<ClaimDone>() != nullptr);
  BOOST_CHECK_EQUAL(app.view("x"), "(absent)");
}

BOOST_AUTO_TEST_CASE(a_write_behind_a_take_leaves_the_view_if_its_token_is_older) {
  Application app;
  app.claim(ClaimVerb::kTake, "", 60'000);
  const Entry late{Key("x"), {}, PutOp{ContentType::kText, "late"}, {}};
  app.run(WriteCommand{RequestId(9), {late}, {}, FenceToken(3)});
  app.answer_claim(7);
  BOOST_CHECK(app.told<ClaimDone>() != nullptr);
  BOOST_CHECK_EQUAL(app.view("x"), "old");
}

BOOST_AUTO_TEST_CASE(a_grant_waits_for_the_commits_before_it) {
  Application app;
  app.claim(ClaimVerb::kTake);
  app.answer_claim(7, 2);
  BOOST_CHECK(app.told<ClaimDone>() == nullptr);
  app.commit_of_another("x", "new");
  BOOST_CHECK(app.told<ClaimDone>() != nullptr);
}

BOOST_AUTO_TEST_CASE(a_refusal_fetches_the_commits_before_it_if_their_broadcast_is_lost) {
  Application app;
  app.put("x", ExpectUnchanged{});
  app.settle(1, Code::kConflict, 2);
  BOOST_CHECK(app.told<WriteSettled>() == nullptr);
  app.wait(20);
  BOOST_REQUIRE(app.up<DeltaRequest>() != nullptr);
  DeltaChunk delta = app.chunk(1, 2, true);
  delta.changes = {Application::change("x", 2, "new")};
  app.receive(delta);
  BOOST_CHECK(app.told<WriteSettled>() != nullptr);
  BOOST_CHECK_EQUAL(app.view("x"), "new");
}

BOOST_AUTO_TEST_CASE(
    a_write_with_an_unknown_outcome_stays_in_the_view_until_the_replica_is_current) {
  for (const Code code : {Code::kUnknown, Code::kStale}) {
    Application app;
    app.put("x");
    MutationResult forgotten{app.core.outbox().incarnation(), Seq(1), {}};
    forgotten.outcome.code = code;
    forgotten.outcome.revision = Revision(2);
    forgotten.outcome.reason = Reason::kWriterForgotten;
    app.receive(SubmitResult{SessionId(1), Application::kEpoch, {forgotten}});
    BOOST_CHECK(app.told<WriteSettled>() == nullptr);
    BOOST_CHECK_EQUAL(app.view("x"), "mine");
    app.commit_of_another("x", "new");
    BOOST_REQUIRE(app.told<WriteSettled>() != nullptr);
    BOOST_CHECK(app.told<WriteSettled>()->outcome.code == Code::kUnknown);
    BOOST_CHECK_EQUAL(app.view("x"), "new");
  }
}

BOOST_AUTO_TEST_CASE(a_grant_that_has_run_out_while_it_waited_is_asked_for_again) {
  Application app;
  app.claim(ClaimVerb::kTake, "", 60'000);
  app.answer_claim(7, 2);
  app.now.monotonic = app.now.monotonic + Millis{limits::kUnconfirmedClaimMillis};
  app.commit_of_another("x", "new");
  BOOST_CHECK(app.told<ClaimDone>() == nullptr);
  BOOST_CHECK(app.up<ClaimRequest>() != nullptr);
}

// ---- writes follow reads

BOOST_AUTO_TEST_CASE(a_write_names_the_revision_at_which_its_key_was_read) {
  Application app;
  app.get("x");
  app.commit_of_another("x", "new");
  const Mutation stale = app.put("x", ExpectUnchanged{});
  BOOST_CHECK(stale.context.seen == Revision(1));
  BOOST_CHECK(stale.context.heard == Revision(2));
  app.get("x");  // shows the pending put, which hides the other commit
  BOOST_CHECK(app.put("x", ExpectUnchanged{}).context.seen == Revision(1));
  app.settle(1, Code::kConflict, 2);
  app.settle(2, Code::kConflict, 2);
  BOOST_CHECK(app.put("x", ExpectUnchanged{}).context.seen == Revision(1));
  app.settle(3, Code::kConflict, 2);
  app.get("x");
  BOOST_CHECK(app.put("x", ExpectUnchanged{}).context.seen == Revision(2));
}

BOOST_AUTO_TEST_CASE(the_view_counts_for_a_key_that_was_never_received) {
  Application app;
  app.commit_of_another("x", "new");
  BOOST_CHECK(app.put("x", ExpectUnchanged{}).context.seen == Revision(2));
}

BOOST_AUTO_TEST_CASE(a_listing_shows_that_the_other_keys_are_absent) {
  Application app;
  app.run(ReadCommand{RequestId(9), {}, "y*", {}});
  app.commit_of_another("y", "new");
  app.commit_of_another("z", "new");
  BOOST_CHECK(app.put("y", ExpectUnchanged{}).context.seen == Revision(1));
  BOOST_CHECK(app.put("z", ExpectUnchanged{}).context.seen == Revision(3));
}

BOOST_AUTO_TEST_CASE(a_commit_made_for_the_application_counts_as_its_own_write) {
  Application app;
  app.get("x");
  app.commit_of_another("x", "restored");
  app.run(ReceivedCommand{{{Key(), {{}, Revision(2)}}}});
  BOOST_CHECK(app.put("x").context.seen == Revision(2));
}

BOOST_AUTO_TEST_CASE(a_change_counts_once_it_has_been_handed_over) {
  Application app;
  app.get("x");
  app.commit_of_another("x", "new");
  ReceivedCommand handed_over = received(*app.told<StateChanged>());
  app.commit_of_another("x", "newer");
  app.run(std::move(handed_over));
  BOOST_CHECK(app.put("x").context.seen == Revision(2));
}

BOOST_AUTO_TEST_CASE(each_key_of_a_group_is_checked_against_its_own_version) {
  Application app;
  app.get("x");
  app.commit_of_another("x", "new");
  app.commit_of_another("y", "new");
  app.get("y");
  const PutOp value{ContentType::kText, "mine"};
  app.run(WriteCommand{RequestId(9),
                       {{Key("x"), {}, value, {}}, {Key("y"), ExpectUnchanged{}, value, {}}}});
  const Mutation& group = app.up<Submit>()->mutations.front();
  BOOST_CHECK(revision_seen(group, group.entries[0]) == Revision(1));
  BOOST_CHECK(revision_seen(group, group.entries[1]) == Revision(3));
}

BOOST_AUTO_TEST_CASE(a_patch_does_not_make_the_application_know_the_patched_value) {
  Application app;
  app.get("x");
  app.commit_of_another("x", "new");
  app.patch("+");
  const Mutation stale = app.put("x", ExpectUnchanged{});
  BOOST_CHECK(stale.context.seen == Revision(1));
  for (const OwnThrough& own : stale.context.own_through) BOOST_CHECK(own.seq < Seq(1));
}

BOOST_AUTO_TEST_CASE(refused_patches_are_applied_again_in_order_and_answered_once) {
  Application app;
  app.patch("+1");
  app.patch("+2");
  app.commit_of_another("x", "new");
  app.settle(1, Code::kConflict, 2);
  BOOST_CHECK(app.last.deliver.empty());
  BOOST_REQUIRE(app.up<Submit>() != nullptr);
  BOOST_CHECK_EQUAL(put_text(app.up<Submit>()->mutations.back()), "new+1+2");
  app.settle(2, Code::kConflict, 2);
  BOOST_CHECK(app.last.deliver.empty());
  for (const std::uint64_t request : {1U, 2U}) {
    app.settle(request + 2, Code::kCommitted, request + 2);
    BOOST_REQUIRE(app.told<WriteSettled>() != nullptr);
    BOOST_CHECK(app.told<WriteSettled>()->request == RequestId(request));
  }
}

BOOST_AUTO_TEST_CASE(a_patch_that_was_written_again_is_not_sent_twice_after_a_restart) {
  Application app;
  app.patch("+1");
  app.patch("+2");
  app.commit_of_another("x", "new");
  app.settle(1, Code::kConflict, 2);
  AgentOptions options = BoundsBench::options();
  ++options.seed;  // for another incarnation
  BoundsBench restarted(app.stored(), options);
  restarted.feed(Tick{});
  restarted.receive(restarted.welcome_to(1, 2));
  BOOST_REQUIRE(restarted.up<Submit>() != nullptr);
  const std::vector<Mutation>& sent = restarted.up<Submit>()->mutations;
  BOOST_REQUIRE_EQUAL(sent.size(), 3U);
  BOOST_CHECK(sent[0].kind == MutationKind::kWithdrawn);
  BOOST_CHECK_EQUAL(put_text(sent[2]), "new+1+2");
  BOOST_CHECK_EQUAL(restarted.core.outbox().awaited_outcomes(), 2U);
}

BOOST_AUTO_TEST_CASE(a_refused_patch_is_not_applied_after_a_later_put) {
  Application app;
  app.patch("+1");
  app.put("x");
  app.commit_of_another("x", "new");
  app.settle(1, Code::kConflict, 2);
  BOOST_REQUIRE(app.told<WriteSettled>() != nullptr);
  BOOST_CHECK(app.told<WriteSettled>()->outcome.code == Code::kConflict);
}

BOOST_AUTO_TEST_CASE(a_restore_takes_back_what_the_application_has_received) {
  Application app;
  app.commit_of_another("x", "undone");
  app.commit_of_another("text", "undone");
  app.get("x");
  const EditOp erase{{{.at = 0, .removed = 1, .inserted = {}}}};
  app.write(9, erase, "text");

  app.receive(NoSession{SessionId(1)});
  Welcome welcome = app.welcome_to(2, 5);
  welcome.epoch = Epoch(9);
  welcome.lineage = {{Application::kEpoch, Revision(1)}};
  app.receive(welcome);
  app.receive(Attached{SessionId(2), Revision(5), {}});
  DeltaChunk state = app.chunk(3, 5, true, 2);
  state.epoch = Epoch(9);
  state.changes = {Application::change("x", 5, "after the restore")};
  app.receive(state);
  BOOST_REQUIRE(app.up<Submit>() != nullptr);
  BOOST_CHECK(app.up<Submit>()->mutations.front().entries.front().expect ==
              Expect(ExpectUnchanged{}));

  app.put("x", ExpectUnchanged{});
  BOOST_REQUIRE(app.told<CommandFailed>() != nullptr);
  BOOST_CHECK(app.told<CommandFailed>()->error.code == Code::kConflict);
  const Context context = app.put("x").context;
  BOOST_CHECK(context.epoch == Epoch(9) && context.seen == Revision(1));
}

// The agent joins a store that was restored to revision `end`, and finds this version of x.
void join_restored(BoundsBench& agent, std::uint64_t end,
                   Change x = BoundsBench::change("x", 1, "old")) {
  agent.receive(NoSession{SessionId(1)});
  Welcome welcome = agent.welcome_to(2, 5);
  welcome.epoch = Epoch(9);
  welcome.lineage = {{BoundsBench::kEpoch, Revision(end)}};
  agent.receive(welcome);
  agent.receive(Attached{SessionId(2), Revision(5), {}});
  BOOST_REQUIRE(agent.up<DeltaRequest>() != nullptr);
  DeltaChunk state = agent.chunk(agent.cursor(), 5, true, 2);
  state.epoch = Epoch(9);
  state.changes = {std::move(x)};
  agent.receive(state);
  BOOST_REQUIRE(agent.core.replica().cursor().epoch == Epoch(9));
}

bool refuses_if_unchanged(BoundsBench& agent) {
  agent.feed(Command{WriteCommand{
      RequestId(99), {Entry{Key("x"), ExpectUnchanged{}, PutOp{ContentType::kText, "next"}, {}}}}});
  const auto* failure = agent.told<CommandFailed>();
  return failure != nullptr && failure->error.code == Code::kConflict;
}

Change first_own_put(const BoundsBench& agent, std::uint64_t version) {
  auto record = std::make_shared<Record>(*BoundsBench::change("x", version, "mine").record);
  record->writer = {BoundsBench::options().agent, agent.core.outbox().incarnation(), Seq(1)};
  return {Key("x"), record};
}

BOOST_AUTO_TEST_CASE(a_restore_takes_back_a_read_of_an_earlier_process_s_put) {
  for (const auto& [acknowledged, end] : {std::pair{true, 1U}, {true, 2U}, {false, 1U}}) {
    Application app;
    app.commit_of_another("y", "new");
    app.put("x", ExpectUnchanged{});
    if (acknowledged) app.settle(1, Code::kCommitted, 3);
    AgentOptions options = BoundsBench::options();
    ++options.seed;  // for another incarnation
    BoundsBench restarted(app.stored(), options);
    restarted.feed(Tick{});
    restarted.feed(Command{ReadCommand{RequestId(1), {Key("x")}, {}, {}}});
    BOOST_REQUIRE(restarted.told<ReadDone>() != nullptr);
    join_restored(restarted, end);
    BOOST_TEST(refuses_if_unchanged(restarted), acknowledged << " " << end);
  }
}

BOOST_AUTO_TEST_CASE(a_restore_takes_back_an_own_put_only_if_it_undoes_it) {
  for (const bool reads : {false, true}) {
    Application app;
    app.put("x");
    if (reads) app.get("x");
    app.settle(1, Code::kCommitted, 2);
    BoundsBench kept(app);
    join_restored(kept, 2, first_own_put(app, 2));
    BOOST_TEST(!refuses_if_unchanged(kept));

    join_restored(app, 1);
    BOOST_TEST(refuses_if_unchanged(app));
    app.get("x");
    BOOST_TEST(!refuses_if_unchanged(app));
  }
}

BOOST_AUTO_TEST_CASE(a_condition_queued_behind_an_undone_put_names_an_undone_revision) {
  for (const bool in_replica : {false, true}) {
    Application app;
    app.put("x");
    app.settle(1, Code::kCommitted, 2);
    app.put("x", ExpectUnchanged{});
    if (in_replica) app.hear(Application::update(1, 2, {first_own_put(app, 2)}));
    join_restored(app, 1);
    BOOST_REQUIRE(app.up<Submit>() != nullptr);
    const Mutation& sent = app.up<Submit>()->mutations.back();
    BOOST_CHECK(sent.context.epoch == Application::kEpoch);
    BOOST_TEST(revision_seen(sent, sent.entries.front()).value() == 2U);
  }
}

BOOST_AUTO_TEST_CASE(a_condition_set_before_the_first_state_does_not_cover_that_state) {
  BoundsBench bench;
  bench.feed(Command{WriteCommand{
      RequestId(1), {Entry{Key("x"), ExpectUnchanged{}, PutOp{ContentType::kText, "mine"}, {}}}}});
  bench.attach(1, {BoundsBench::change("x", 1, "old")});
  BOOST_REQUIRE(bench.up<Submit>() != nullptr);
  BOOST_CHECK(bench.up<Submit>()->mutations.front().context.seen == Revision());
}

// ---- one holder

BOOST_AUTO_TEST_CASE(callers_that_share_an_agent_exclude_each_other) {
  Application app;
  app.claim(ClaimVerb::kTake, "one");
  app.answer_claim(7);
  BOOST_CHECK(!app.told<ClaimDone>()->repeated);
  app.claim(ClaimVerb::kTake, "one");
  app.answer_claim(7);
  BOOST_CHECK(app.told<ClaimDone>()->repeated);

  app.claim(ClaimVerb::kTake, "two");
  BOOST_CHECK(app.told<ClaimDone>()->result.code == Code::kConflict);
  app.claim(ClaimVerb::kTake, "two", 5'000);
  BOOST_CHECK(app.told<ClaimWaits>() != nullptr);
  BOOST_CHECK(app.up<ClaimRequest>() == nullptr);
  app.claim(ClaimVerb::kRelease);
  app.answer_claim(7);
  BOOST_REQUIRE(app.asked.verb == ClaimVerb::kTake);
  app.answer_claim(8);
  BOOST_CHECK(app.told<ClaimDone>()->result.token == FenceToken(8));
}

BOOST_AUTO_TEST_CASE(a_caller_is_not_given_the_token_that_another_has_lost) {
  Application app;
  app.claim(ClaimVerb::kTake, "one");
  app.answer_claim(7);
  app.wait(9'000);
  BOOST_REQUIRE(app.told<ClaimLost>() != nullptr);
  app.claim(ClaimVerb::kTake, "two");
  app.answer_claim(7);
  BOOST_CHECK(app.told<ClaimDone>() == nullptr);
  BOOST_CHECK(app.asked.verb == ClaimVerb::kRelease && app.asked.token == FenceToken(7));
}

BOOST_AUTO_TEST_CASE(a_claim_whose_release_timed_out_is_no_longer_renewed) {
  Application app;
  app.run(claim_command(RequestId(9), ClaimVerb::kTake, "x", 60'000));
  ClaimResult grant;
  grant.session = SessionId(1);
  grant.request = app.up<ClaimRequest>()->request;
  grant.pattern = "x";
  grant.token = FenceToken(7);
  grant.ttl_millis = 60'000;
  app.receive(grant);
  app.claim(ClaimVerb::kRelease);
  for (int second = 0; second < 60; ++second) {
    app.receive(HeartbeatAck{SessionId(1), 1, {}, {}});
    app.wait(1'000);
    for (const ClaimRequest* request : app.ups<ClaimRequest>())
      BOOST_CHECK(request->verb == ClaimVerb::kRelease);
  }
  BOOST_CHECK(app.core.claims().held().empty());
}

// ---- no silent loss

BOOST_AUTO_TEST_CASE(a_stored_replica_follows_an_unrelated_store_only_if_it_may) {
  struct Case {
    Level held;
    Level met;
    bool accepted;
    bool follows;
  };
  for (const Case& one : {Case{Level::kDurable, Level::kDurable, false, false},
                          Case{Level::kDurable, Level::kMemory, false, false},
                          Case{Level::kNone, Level::kDurable, false, false},
                          Case{Level::kNone, Level::kMemory, false, true},
                          Case{Level::kMemory, Level::kDurable, false, true},
                          Case{Level::kDurable, Level::kDurable, true, true}}) {
    AgentState state = Application().stored();
    state.level = one.held;
    AgentOptions options = BoundsBench::options();
    options.accept_new_store = one.accepted;
    BoundsBench bench(state, options);
    bench.feed(Tick{});
    Welcome welcome = bench.welcome_to(1, 0);
    welcome.epoch = Epoch(99);
    welcome.level = one.met;
    bench.receive(welcome);
    BOOST_CHECK_EQUAL(static_cast<bool>(bench.core.session()), one.follows);
    BOOST_CHECK_EQUAL(bench.core.link() == Link::kLost, !one.follows);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
