// Reads a history, one operation a line as JSON, and says of each key whether it is linearizable:
//
//   {"key":"k","client":"a","kind":"swap","called":12,"returned":15,"value":"v","version":7,"expected":3}
//
// Without `returned`: it was never answered. Times are whole numbers of one clock. Exit code 0: all
// keys are; 1: one is not; 2: the input is wrong, or the search gave up.

#include <iostream>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "base/json/json_document.h"
#include "tests/linearizability/register_history.h"

using namespace waggle::linearizability;

namespace {

// Throws if the member has another type, or is absent and has no default.
template <typename T>
T member(const waggle::Json& json, const std::string& name, std::optional<T> otherwise = {}) {
  const waggle::Json* value = json.find(name);
  if (value == nullptr) {
    if (otherwise) return *otherwise;
  } else if constexpr (std::is_same_v<T, std::string>) {
    if (value->text() != nullptr) return *value->text();
  } else if (std::int64_t number = 0; value->integer(number)) {
    return static_cast<T>(number);
  }
  throw std::invalid_argument("missing or invalid member " + name);
}

}  // namespace

int main() {
  const std::map<std::string, Operation::Kind> kinds = {{"read", Operation::Kind::kRead},
                                                        {"write", Operation::Kind::kWrite},
                                                        {"swap", Operation::Kind::kSwap},
                                                        {"no_swap", Operation::Kind::kNoSwap},
                                                        {"remove", Operation::Kind::kRemove}};
  std::map<std::string, std::vector<Operation>> histories;
  std::string line;
  try {
    while (std::getline(std::cin, line)) {
      const auto json = waggle::parse_json(line).value();
      Operation one;
      one.kind = kinds.at(member<std::string>(json, "kind"));
      one.client = member<std::string>(json, "client", "");
      one.called = member<std::int64_t>(json, "called");
      one.returned = member<std::int64_t>(json, "returned", kNever);
      one.value = member<std::string>(json, "value", "");
      one.version = member<std::uint64_t>(json, "version", 0);
      one.expected = member<std::uint64_t>(json, "expected", 0);
      histories[member<std::string>(json, "key")].push_back(one);
    }
  } catch (const std::exception& error) {
    std::cerr << "no operation: " << line << ": " << error.what() << "\n";
    return 2;
  }
  int code = 0;
  for (auto& [key, operations] : histories) {
    const std::size_t count = operations.size();
    const Answer answer = check(std::move(operations));
    static constexpr const char* kWords[] = {"linearizable", "NOT linearizable", "gave up"};
    std::cout << key << ": " << count << " operations, "
              << kWords[static_cast<std::size_t>(answer.verdict)] << " after " << answer.steps
              << " steps" << (answer.text.empty() ? "" : ": ") << answer.text << "\n";
    if (answer.verdict != Verdict::kLinearizable)
      code = std::max(code, answer.verdict == Verdict::kNot ? 1 : 2);
  }
  return code;
}
