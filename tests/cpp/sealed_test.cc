// Sealed values through the public API: what the agents of a group share and nobody else reads.

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <mutex>

#include <boost/test/unit_test.hpp>

#include "runtime/io/keys/group_keys.h"
#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;

namespace {

constexpr const char* kPlain = "under the old oak";

struct Group {
  TempDirectory directory;
  std::string key = directory.file("team.group");
  std::unique_ptr<StateSynchronizer> hive = serve(
      {.rules = {{.prefix = "secret/", .sealed = true}, {.prefix = "here/", .ephemeral = true}}});
  Group() { take(new_group_key_file(key, {"secret/*", "here/*"})); }
  [[nodiscard]] AgentConfig insider(std::string id) const {
    AgentConfig config = member(*hive, std::move(id));
    config.group_keys = {key};
    return config;
  }
};

bool holds(const std::filesystem::path& directory, std::string_view text) {
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory)) {
    if (!file.is_regular_file()) continue;
    std::ifstream in(file.path(), std::ios::binary);
    const std::string bytes{std::istreambuf_iterator<char>(in), {}};
    if (bytes.find(text) != std::string::npos) return true;
  }
  return false;
}

}  // namespace

BOOST_AUTO_TEST_CASE(agents_of_the_group_read_what_others_and_the_coordinator_can_not) {
  const Group group;
  const auto one = join(group.insider("one"));
  std::mutex mutex;
  std::vector<StateItem> news;
  const auto two = join(group.insider("two"), {.on_change = [&](const StateChange& change) {
                          const std::lock_guard lock(mutex);
                          news.insert(news.end(), change.items.begin(), change.items.end());
                        }});
  const auto outsider = join(member(*group.hive, "outsider"));
  const WriteResult put =
      committed(one->commit(WriteGroup().put("secret/nest", kPlain), kPatience));
  BOOST_TEST(take(one->get("secret/nest")).bytes == kPlain);
  BOOST_TEST(take(two->get("secret/nest", put.revision, kPatience)).bytes == kPlain);
  BOOST_TEST(eventually([&] {
    const std::lock_guard lock(mutex);
    return !news.empty() && news.back().bytes == kPlain;
  }));
  for (const StateItem& item : {take(outsider->get("secret/nest", put.revision, kPatience)),
                                take(group.hive->get_state("bees", "secret/nest"))}) {
    BOOST_TEST((item.content == ContentKind::kSealed));
    BOOST_TEST(item.bytes == "");
    BOOST_TEST(item.sealed.starts_with("sealed, key "));
  }
  // The digest is of what is stored, so all agree on it.
  BOOST_TEST(take(one->status()).digest == take(outsider->status()).digest);
  const WriteResult plain =
      take(unchecked(outsider->commit(WriteGroup().put("secret/nest", "here"), kPatience)));
  BOOST_TEST((plain.code == StatusCode::kDenied));
  BOOST_TEST(plain.reason == "not_sealed");
}

BOOST_AUTO_TEST_CASE(an_agent_without_group_keys_takes_those_of_the_users_settings) {
  const Group group;
  setenv("WAGGLE_GROUP_KEYS", group.key.c_str(), 1);
  auto opened = SwarmAgent::open(member(*group.hive, "one"));
  unsetenv("WAGGLE_GROUP_KEYS");
  const auto one = take(std::move(opened));
  committed(one->commit(WriteGroup().put("secret/nest", kPlain), kPatience));
  BOOST_TEST((take(group.hive->get_state("bees", "secret/nest")).content == ContentKind::kSealed));
}

BOOST_AUTO_TEST_CASE(patches_updates_and_conditions_work_on_what_was_opened) {
  const Group group;
  const auto one = join(group.insider("one"));
  committed(one->commit(WriteGroup().put_json("secret/plan", R"({"a":1})"), kPatience));
  committed(one->wait(take(one->patch("secret/plan", R"({"b":2})")), kPatience));
  BOOST_TEST(take(one->get("secret/plan")).bytes == R"({"a":1,"b":2})");
  // Equal values are equal bytes, so what comes to what stands is no commit.
  BOOST_TEST(!committed(one->wait(take(one->patch("secret/plan", "{}")), kPatience)).changed);
  std::string seen;
  const auto append = [&](const StateItem& item) -> Expected<WriteGroup> {
    seen = item.bytes;
    return WriteGroup().put("secret/plan", item.bytes + "!");
  };
  const WriteResult updated =
      committed(one->wait(take(one->update("secret/plan", append)), kPatience));
  BOOST_TEST(seen == R"({"a":1,"b":2})");
  // A conflict shows what stands, opened.
  const WriteResult late =
      take(unchecked(one->commit(WriteGroup().put("secret/plan", "x").if_version(1), kPatience)));
  BOOST_REQUIRE(late.standing.has_value());
  BOOST_TEST(late.standing->bytes == seen + "!");
  BOOST_TEST(late.standing->version == updated.revision);
}

BOOST_AUTO_TEST_CASE(what_can_not_be_sealed_does_not_leave_the_agent) {
  const Group group;
  const auto one = join(group.insider("one"));
  const WriteResult counted =
      take(unchecked(one->commit(WriteGroup().incr("secret/n"), kPatience)));
  BOOST_TEST((counted.code == StatusCode::kRejected));
  BOOST_TEST(counted.text.find("only whole values") != std::string::npos);
  const WriteResult proposed = take(unchecked(one->commit(
      WriteGroup().put_json("~proposal/p",
                            R"({"title":"t","writes":[{"key":"secret/x","value":"told"}]})"),
      kPatience)));
  BOOST_TEST((proposed.code == StatusCode::kRejected));
  BOOST_TEST(!take(one->get("secret/n")).exists);
  BOOST_TEST(take(one->status()).unsent == 0u);
}

BOOST_AUTO_TEST_CASE(the_agents_own_directory_has_nothing_plain) {
  const Group group;
  AgentConfig config = group.insider("one");
  config.data = group.directory.file("data");
  {
    const auto one = join(config);
    committed(
        one->commit(WriteGroup().put("secret/nest", kPlain).put("open", "for all"), kPatience));
    take(one->put("secret/later", kPlain));
    take(one->leave());
  }
  BOOST_TEST(holds(config.data, "for all"));  // so the search would find it
  BOOST_TEST(!holds(config.data, kPlain));
}

BOOST_AUTO_TEST_CASE(ephemeral_keys_are_sealed_and_opened_too) {
  const Group group;
  const auto one = join(group.insider("one"));
  const auto two = join(group.insider("two"));
  const auto outsider = join(member(*group.hive, "outsider"));
  committed(one->wait(take(one->ephemeral("here/one").set("at the oak")), kPatience));
  BOOST_TEST(eventually([&] { return take(two->ephemeral("here/one").value()) == "at the oak"; }));
  BOOST_TEST(eventually([&] { return take(outsider->get("here/one")).exists; }));
  const auto hidden = outsider->ephemeral("here/one").value();
  BOOST_REQUIRE(!hidden);
  BOOST_TEST((hidden.error().code == StatusCode::kDenied));
}
