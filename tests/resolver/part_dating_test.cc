#include "resolver/part_dating.h"

#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "base/json/json_document.h"
#include "base/prng.h"
#include "resolver/apply.h"

namespace waggle::part_dating_test {

// A key whose writes are judged and dated as the coordinator does.
struct Document {
  explicit Document(const std::string& text = R"({"a":0,"b":{"c":0},"n":0})") {
    record.value = Register{ContentType::kJson, text};
    record.version = Revision(1);
    record.hlc = Hlc::of(1, 0);
    record.writer = {AgentId("first"), Incarnation(1), Seq(1)};
  }

  Author author(const char* name, std::uint64_t millis, std::uint64_t seen) {
    const Seq seq(++writes[name]);
    return {AgentId(name),      Incarnation(1), seq,
            Hlc::of(millis, 0), Revision(seen), {{Incarnation(1), Seq(seq.value() - 1)}}};
  }

  Verdict write(const char* name, std::uint64_t millis, std::uint64_t seen, const Op& op) {
    const Author by = author(name, millis, seen);
    const Revision next = record.version.next();
    const Verdict verdict = judge({Key("k"), {}, op, {}}, {&record, {}, next}, by, policies);
    if (verdict.kind != Verdict::Kind::kApply && verdict.kind != Verdict::Kind::kNothing)
      return verdict;
    const Register value = std::get<Register>(verdict.value.value_or(*record.value));
    const PartDatesPtr before = record.part_dates;
    record.part_dates = date_parts(record, value, op, by, next, verdict.combined);
    ByteWriter stored;
    write_part_dates(stored, *record.part_dates, before.get());
    ByteReader in("dates", stored.view());
    BOOST_REQUIRE(*read_part_dates(in, before.get()) == *record.part_dates && in.finish());
    if (!verdict.value) return verdict;
    record.value = value;
    record.version = next;
    record.hlc = std::max(record.hlc, by.hlc);
    record.writer = verdict.merged ? Writer{AgentId(kCoordinatorName), {}, {}} : by.writer();
    return verdict;
  }

  Verdict patch(const char* name, std::uint64_t millis, std::uint64_t seen, std::string text) {
    return write(name, millis, seen, PatchOp{std::move(text)});
  }
  [[nodiscard]] std::string text() const { return register_in(&record)->bytes; }

  Record record;
  Policies policies;
  std::map<std::string, std::uint64_t> writes;
};

BOOST_FIXTURE_TEST_CASE(each_part_goes_to_its_own_later_write, Document) {
  patch("bob", 10, 1, R"({"a":1})");
  write("bob", 30, 2, PutOp{ContentType::kJson, R"({"a":1,"b":{"c":1},"n":0})"});
  const Verdict verdict = patch("ada", 20, 1, R"({"a":2,"b":{"c":2,"d":2}})");
  BOOST_TEST(text() == R"({"a":2,"b":{"c":1,"d":2},"n":0})");
  BOOST_TEST(verdict.text.ends_with("bob changed the same fields, which were kept: /b/c"));
}

BOOST_FIXTURE_TEST_CASE(a_later_removal_beats_an_addition_within_it, Document) {
  patch("bob", 30, 1, R"({"b":null})");
  patch("eve", 40, 2, R"({"b":{"e":1}})");
  BOOST_TEST((patch("ada", 20, 1, R"({"b":{"d":2}})").kind == Verdict::Kind::kConflict));
}

BOOST_FIXTURE_TEST_CASE(an_own_write_does_not_hide_a_missed_one, Document) {
  patch("bob", 30, 1, R"({"a":1,"n":5})");
  patch("ada", 10, 1, R"({"a":1})");
  write("ada", 11, 1, field_op({"n"}, IncrOp{.amount = 1}));
  BOOST_TEST((patch("ada", 12, 1, R"({"a":2,"n":0})").kind == Verdict::Kind::kConflict));
  BOOST_TEST(text() == R"({"a":1,"b":{"c":0},"n":6})");
}

BOOST_FIXTURE_TEST_CASE(folded_dates_still_beat_older_writes_but_not_their_writer, Document) {
  for (std::uint64_t i = 0; i < 1'000; ++i)
    BOOST_REQUIRE(patch("bob", 100 + i, 1, fmt::format(R"({{"m{}":1}})", i)).rule.empty());
  BOOST_TEST(record.part_dates->size() < 1'200U);
  for (std::uint64_t i = 0; i < 1'000; ++i)
    BOOST_REQUIRE(patch("bob", 2'000 + i, 1, fmt::format(R"({{"m{}":null}})", i)).rule.empty());
  BOOST_TEST(record.part_dates->size() <= 40U);
  BOOST_TEST((patch("ada", 1'500, 1, R"({"m0":2})").kind == Verdict::Kind::kConflict));
}

// The names need escapes, and look like the syntax around them.
const std::vector<std::string> kNames{"a", "\"", "\\", "},", ":{", "é\n"};

Json random_object(Prng& random, int depth) {
  Json object{Json::Object{}};
  for (const std::string& name : kNames) {
    if (random.chance(1, 3)) continue;
    const std::vector<Json> values{1, "\"}", Json::Array{Json::Object{}, ","}};
    object.set(name, depth > 0 && random.chance(1, 2) ? random_object(random, depth - 1)
                                                      : values[random.below(values.size())]);
  }
  return object;
}

void check_dates(const Record& after, const Json* was, const Json* now, const PartPath& part) {
  const bool differs = was == nullptr || now == nullptr ? was != now : *was != *now;
  const Author reader{AgentId("ada"), {}, {}, {}, Revision(1), {}};
  BOOST_REQUIRE(missed_writes(after, part, reader).empty() != differs);
  if (was != nullptr && now != nullptr && was->object() != nullptr && now->object() != nullptr)
    for (const std::string& name : kNames)
      check_dates(after, was->find(name), now->find(name), part_below(part, name));
}

BOOST_AUTO_TEST_CASE(a_put_dates_exactly_the_parts_that_it_changes) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Prng random(seed);
    const Json was = random_object(random, 2);
    const Json now = random_object(random, 2);
    Document document(was.canonical());
    document.write("bob", 10, 1, PutOp{ContentType::kJson, now.canonical()});
    BOOST_TEST_CONTEXT("seed " << seed) check_dates(document.record, &was, &now, {});
  }
}

}  // namespace waggle::part_dating_test
