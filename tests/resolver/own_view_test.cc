#include "resolver/own_view.h"

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "base/prng.h"
#include "crdt/rules/merge_type.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(own_view_test)

const Key kLog("log");
const AgentId kLongName(std::string(64, 'm'));

Mutation append(std::uint64_t seq, std::uint64_t at, std::uint64_t seen = 9) {
  Mutation write;
  write.incarnation = Incarnation(7);
  write.seq = Seq(seq);
  write.context.seen = Revision(seen);
  write.context.own_through = {{Incarnation(7), Seq(seq - 1)}};
  const EditOp op{{{.at = at, .removed = 0, .inserted = {fmt::to_string(seq)}}}, ValueType::kList};
  write.entries = {Entry{kLog, {}, op, {}}};
  return write;
}

RecordPtr shown_by(OwnView& view, const RecordPtr& committed, const std::deque<Mutation>& writes) {
  view.clear();
  for (const Mutation& write : writes) view.add(write);
  return view.of(kLongName, kLog, committed);
}

std::vector<std::string> elements_of(const RecordPtr& record) {
  return record ? std::get<List>(*record->value).sequence.elements() : std::vector<std::string>();
}

// What the coordinator makes of it.
RecordPtr after(const RecordPtr& committed, const Mutation& write, const AgentId& agent,
                std::uint64_t version) {
  const Author author{agent,     write.incarnation,  write.seq,
                      write.hlc, write.context.seen, write.context.own_through};
  auto record = std::make_shared<Record>();
  Verdict verdict = merge_op(write.entries.front().op, committed ? &*committed->value : nullptr,
                             {author, Dot{Revision(version), 0, author.writer()}, {}});
  if (verdict.kind != Verdict::Kind::kApply) return committed;
  record->value = std::move(verdict.value);
  record->version = Revision(version);
  return record;
}

// Their history alone is more than is kept of what is committed.
BOOST_AUTO_TEST_CASE(a_view_holds_all_pending_edits_however_many) {
  constexpr std::uint64_t kEdits = 2'700;
  std::deque<Mutation> writes;
  for (std::uint64_t i = 0; i < kEdits; ++i) writes.push_back(append(i + 1, i));
  OwnView view;
  const auto elements = elements_of(shown_by(view, nullptr, writes));
  BOOST_REQUIRE(elements.size() == kEdits);
  BOOST_TEST(elements.back() == fmt::to_string(kEdits));
}

BOOST_AUTO_TEST_CASE(what_is_remembered_never_shows) {
  Prng random(1);
  OwnView remembering;
  std::deque<Mutation> writes;
  RecordPtr committed;
  std::uint64_t seq = 0;
  std::uint64_t version = 9;
  for (int step = 0; step < 600; ++step) {
    switch (random.below(12)) {
      case 0:  // the oldest is committed
        if (writes.empty()) break;
        committed = after(committed, writes.front(), kLongName, ++version);
        writes.pop_front();
        break;
      case 3:  // somebody else writes
        committed = after(committed, append(version, 0, version), AgentId("b"), version + 1);
        ++version;
        break;
      case 1:  // one is refused
        if (!writes.empty())
          writes.erase(writes.begin() + static_cast<std::ptrdiff_t>(random.below(writes.size())));
        break;
      case 2:  // one gets another context
        if (!writes.empty()) writes[random.below(writes.size())].context.seen = Revision(version);
        break;
      default:
        writes.push_back(append(++seq, random.below(writes.size() + 1), version));
    }
    const RecordPtr shown = shown_by(remembering, committed, writes);
    OwnView fresh;
    const RecordPtr anew = shown_by(fresh, committed, writes);
    BOOST_REQUIRE(static_cast<bool>(shown) == static_cast<bool>(anew));
    if (shown) BOOST_REQUIRE((*shown == *anew));
  }
  BOOST_TEST(writes.size() > 100U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
