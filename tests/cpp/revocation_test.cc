// An embedded coordinator follows its authorized keys.

#include <atomic>
#include <string>

#include <boost/test/unit_test.hpp>

#include "runtime/io/keys/keys.h"
#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;

BOOST_AUTO_TEST_CASE(a_revoked_key_ends_its_agent_without_a_call_of_reload_keys) {
  const TempDirectory directory;
  const std::string hive_key = directory.file("hive.key");
  const std::string agent_key = directory.file("ada.key");
  const std::string authorized = directory.file("authorized_keys");
  take(new_key_file(hive_key));
  take(authorize_key(authorized,
                     {take(new_key_file(agent_key))->pub(), AgentId("ada"), {}, {}, {}}));
  const auto hive = serve({.key = hive_key, .authorized_keys = authorized});
  AgentConfig config = member(*hive, "ada");
  config.key = agent_key;
  config.coordinator_key = hive_key + ".pub";
  std::atomic<bool> ended = false;
  const auto agent = join(config, {.on_link = [&](const LinkStatus& link) {
                            if (link.state == LinkState::kEnded) ended = true;
                          }});

  take(revoke_keys(authorized, [](const AuthorizedKey&) { return true; }));
  BOOST_TEST(eventually([&] { return ended.load(); }));
}
