// Any text as the rule of a round's receipt. Verifying it gives a verdict, and says why unless the
// receipt holds.

#include <cstdint>
#include <string>

#include "base/check.h"
#include "resolver/receipt.h"
#include "resolver/replay.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_receipts {
namespace {

testing::Seeds seeds() {
  return {{"merge", "\1merge(token,/tasks=id)"},
          {"in_turn", "\3in turn: merge otherwise lww"},
          {"window", "\7in turn (500 ms): vector otherwise fww otherwise manual"},
          {"quorum", "\2quorum(510) otherwise keep"}};
}

ReceiptInput document(const char* agent, std::uint64_t version, const char* json, bool committed) {
  return input_of(AgentId(agent), Revision(version), Hlc::of(1'000 + version, 0),
                  Register{ContentType::kJson, json}, committed);
}

void try_input(const std::uint8_t* data, std::size_t size) {
  testing::Input input(data, size);
  const std::uint8_t parts = input.byte();
  Receipt receipt;
  receipt.round = RoundId(1);
  receipt.rule = input.rest();
  if ((parts & 1) != 0) receipt.inputs.push_back(document("old", 2, R"({"a":1,"b":0})", true));
  receipt.inputs.push_back(document("ada", 1, R"({"a":2,"b":0})", false));
  if ((parts & 2) != 0) receipt.inputs.push_back(document("bob", 2, R"({"a":1,"b":3})", false));
  if ((parts & 4) != 0)
    receipt.inputs.emplace_back(document("old", 1, R"({"a":0,"b":0})", false)).ancestor = true;
  receipt.output = receipt.inputs.front().content;
  const CheckedReceipt checked = verify({receipt}, {}, {}).receipts.at(0);
  WAGGLE_CHECK(checked.verified == Verified::kHolds || !checked.text.empty());
}

const bool kAdded = testing::add_fuzz_target({"fuzz_receipts", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_receipts
