// Joins arbitrary offers into every type. The first byte picks the type; each line is an offer.

#include <algorithm>
#include <sstream>

#include "crdt/limits.h"
#include "resolver/join/join.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/sound_value.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_join {
namespace {

using namespace testing;

Seeds seeds() {
  const std::string offers =
      "42\n-4.5\ntrue\n[\"a\",1]\n{\"a\":{\"n\":1},\"b\":[2]}\n{\"a\":{\"n\":3}}";
  Seeds all;
  for (std::size_t i = 0; i < kValueTypes.size(); ++i)
    all[std::string(to_text(kValueTypes[i]))] = static_cast<char>(i) + offers;
  return all;
}

void try_input(const std::uint8_t* data, std::size_t size) {
  testing::Input input(data, size);
  const ValueType type = kValueTypes[input.below(kValueTypes.size())];
  std::istringstream lines{std::string(input.rest())};
  std::vector<RoundInput> offers;
  for (std::string line; offers.size() < limits::kSiblings && std::getline(lines, line);)
    offers.push_back({AgentId(std::to_string(offers.size())),
                      AnswerKind::kOffer,
                      {{ContentType::kJson, line}, {}, Hlc::of(1 + offers.size() / 2, 0)}});
  if (offers.empty()) return;
  const auto join = [&](const Record* current, std::uint64_t revision) {
    return type == ValueType::kRegister ? join_registers(current, offers)
                                        : join_typed(type, current, offers, Revision(revision));
  };

  const Join first = join(nullptr, 1);
  std::ranges::reverse(offers);
  WAGGLE_CHECK(join(nullptr, 1).value == first.value, "the order of the offers mattered");
  if (!first.value) return;
  testing::check_sound(*first.value);

  Record record;
  record.value = first.value;
  record.merge_state = share_state(first.state);
  const Join second = join(&record, 2);
  // An offer that was out of range at first can fit once the others are in.
  if (second.unused.size() == first.unused.size())
    WAGGLE_CHECK(second.value == first.value, "repeating the join changed the value");
}

const bool kAdded = add_fuzz_target({"fuzz_join", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_join
