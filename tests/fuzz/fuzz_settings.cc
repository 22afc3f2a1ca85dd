// Any bytes as the files that a coordinator is set up with: its configuration and, behind a zero
// byte, the access rules, which name the roles of the first.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "cli/config/access_file.h"
#include "cli/config/config.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/scratch_file.h"
#include "tests/fuzz/target.h"

namespace waggle::cli::fuzz_settings {
namespace {

using namespace testing;

// The text names the file, so that it can be found.
bool told(const Error& error) {
  return error.code == Code::kRejected && error.text.find("file") != std::string::npos;
}

Config try_config(std::string_view text) {
  Config config;
  const Result<ConfigDocument> document = parse_config(text, "file");
  const Status applied =
      document ? apply_document(*document, "file", config) : std::unexpected(document.error());
  WAGGLE_CHECK(applied.has_value() || told(applied.error()));
  // What every key finds, whatever was half applied.
  for (const char* key : {"", "a", "a/b", "~task/t"}) (void)config.policies.of(key).history_kept();
  return applied ? std::move(config) : Config{};
}

void try_rules(const std::string& file, const Policies& policies) {
  const Result<AccessRulesPtr> rules = read_access_file(file, policies);
  if (!rules) {
    WAGGLE_CHECK(told(rules.error()));
    return;
  }
  WAGGLE_CHECK(*rules != nullptr && !(*rules)->empty(), "a file without rules allows everything");
  for (const char* agent : {"ada", "~client", "worker-1"}) {
    const RightsPtr rights = (*rules)->of(AgentId(agent), SwarmId("build"));
    const RightsPtr all = (*rules)->of_all(SwarmId("build"));
    for (std::size_t i = 0; i < kActs; ++i) {
      const auto act = static_cast<Act>(i);
      for (const char* key : {"a", "plan/x", "~task/t"}) {
        WAGGLE_CHECK(rights->covers(act, key) == rights->allows(act, key));
        WAGGLE_CHECK(rights->allows(act, key) || !all->allows(act, key), "less than everybody");
        WAGGLE_CHECK(rights->allows(act, key) || !rights->covers(act, "*"));
      }
    }
  }
}

Seeds seeds() {
  const std::string zero(1, '\0');
  const std::string role = "[[role]]\nname = \"expert\"\nagents = [\"ada\"]\nweight = 2\n";
  return {
      {"default", cli::default_config_text()},
      {"policies",
       "[timing]\nheartbeat = \"5s\"\n[[policy]]\nprefix = \"a/\"\nstrategy = \"merge\"\n"
       "otherwise = \"manual\"\nhistory = 4\n[[policy]]\nprefix = \"b/\"\nclass = \"ephemeral\"\n"},
      {"rules", role + zero +
                    "[[rule]]\nagents = [\"ada\", \"worker-*\"]\nkeys = [\"plan/*\"]\n"
                    "allow = [\"read\", \"write\"]\n[[rule]]\nroles = [\"expert\"]\n"
                    "swarms = [\"b*\"]\nallow = [\"administer\"]\n"}};
}

void try_input(const std::uint8_t* data, std::size_t size) {
  static const testing::ScratchFile file;
  testing::Input input(data, size);
  const cli::Config config = try_config(input.up_to('\0'));
  if (input.at_end()) return;
  file.write(input.rest());
  try_rules(file.path(), config.policies);
}

const bool kAdded = add_fuzz_target({"fuzz_settings", try_input, seeds});

}  // namespace
}  // namespace waggle::cli::fuzz_settings
