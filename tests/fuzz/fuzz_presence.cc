// Any bytes as a region name and as each presence payload. Calls that decode are run by a
// coordinator, whose replies must decode in turn. A coordinator must also start from the bytes as
// each stored row of presence and ephemeral keys.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "features/presence/codec.h"
#include "features/presence/region.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/presence.h"
#include "tests/coordinator/bench_of_core.h"
#include "tests/fuzz/target.h"

namespace waggle::presence::fuzz_presence {
namespace {

using namespace testing;

// The role "r", and an anonymizer "n" that fails in half of the space.
CoordinatorOptions options_with_names() {
  CoordinatorOptions options = CoreBench::defaults();
  WAGGLE_CHECK(options.policies.add_role("r", {{AgentId("b")}, {}}).has_value());
  options.anonymizers["n"] = std::make_shared<const Anonymizer>(
      Anonymizer{5, [](const ExactPosition& exact) {
                   return exact.position.coordinates[0] < 0 ? Position() : exact.position;
                 }});
  return options;
}

// "a" makes every call. "b" owns nothing, and makes those that only read.
void run_calls(const std::vector<Call>& calls) {
  CoreBench bench(options_with_names());
  const SessionId session = bench.join("a").session;
  const SessionId reader = bench.join("b").session;
  RequestId request;
  for (const Call& call : calls) {
    request = request.next();
    bench.receive("a", PresenceRequest{session, request, writes_in(call), encode(call)});
    if (writes_in(call) == 0) bench.receive("b", PresenceRequest{reader, request, 0, encode(call)});
    bench.wait(100);
    const auto* reply = bench.to<PresenceReply>("a");
    WAGGLE_CHECK(reply != nullptr);
    WAGGLE_CHECK(reply->request ? decode_responses(reply->payload).has_value()
                                : decode_events(reply->payload).has_value());
  }
}

// Reads and writes a marker, a block, a trail summary and an ephemeral key's writer. Returns the
// state with the rows that were written.
CoordinatorState use_rows(CoordinatorState state) {
  CoordinatorOptions options = CoreBench::defaults();
  Policy here;
  here.prefix = "here/";
  here.ephemeral = true;
  WAGGLE_CHECK(options.policies.add(here).has_value());
  const bool is_new = state.aux.empty();
  CoreBench bench(std::move(options), std::move(state));
  const SessionId session = bench.join("a").session;
  const EphemeralEntry deletion{Key("here/k"), std::nullopt, {}, 0, true};
  bench.receive("a", EphemeralWrite{session, 1, {deletion}});
  if (is_new) bench.feed(SpaceChanged{false, "full", true});  // markers become rows
  const auto settings = std::make_shared<const Settings>(
      Settings{.privacy = Privacy{.noise = 9}, .trail = Duration(900)});
  const Call set{SetCall{"s", {{{"e", Position::xy(1, 2)}}}, settings}};
  const Call block{BlockCall{"s", {"b"}}};
  bench.receive("a",
                PresenceRequest{session, RequestId(1), writes_in(set) + writes_in(block),
                                encode(set) + encode(block) + encode(Call{TrailQuery{"s", "e"}})});
  bench.close();
  CoordinatorState stored = bench.stored();
  for (const AuxRow* row : bench.rows<AuxRow>())
    if (row->table == AuxTable::kPresenceMarkers || row->table == AuxTable::kBlockedEntities ||
        row->table == AuxTable::kTrailGaps || row->table == AuxTable::kEphemeralWriters)
      stored.aux.push_back(*row);
  bench.wait(100'000'000);  // rows are swept daily
  return stored;
}

void start_from_rows(std::string_view value) {
  static const CoordinatorState stored = use_rows({});
  WAGGLE_CHECK(stored.aux.size() == 4, "a table has no row to damage");
  CoordinatorState state = stored;
  for (AuxRow& row : state.aux) row.value = value;
  use_rows(std::move(state));
}

std::string session_seed(const Position& at, const Settings& settings) {
  const Selector circle{
      .space = "s", .around = "a", .radius = 500, .max_age = Duration(150), .resolution = 2};
  return encode(Call{WatchCall{"w", circle, {.consistency = ConsistencyLevel::kSpatial}}}) +
         encode(Call{SetCall{"s",
                             {{{"a", at, {1, 2, 0}}}, {{"b", at}}},
                             std::make_shared<const Settings>(settings)}}) +
         encode(Call{QueryCall{circle, 1}}) +
         encode(Call{QueryCall{{.space = "s", .box = Box{at, at}}}}) +
         encode(Call{RemoveCall{"s", {"a"}}}) + encode(Call{UnwatchCall{"w"}});
}

// A relay chain that moves, is predicted, and is asked about its past.
std::string history_seed(const Settings& settings) {
  const auto set = [&](double x, std::optional<Prediction> prediction) {
    return encode(
        Call{SetCall{.space = "s",
                     .updates = {{{"a", Position::xy(x, 0)}}, {{"b", Position::xy(x + 8, 0)}}},
                     .settings = std::make_shared<const Settings>(settings),
                     .prediction = std::move(prediction)}});
  };
  const Selector origin{"s", Position::xy(0, 0)};
  return encode(Call{WatchCall{"w", origin}}) + set(8, {}) + encode(Call{QueryCall{origin}}) +
         set(-1, {}) + set(3, Prediction{0.5, Duration(150), "away"}) +
         encode(Call{TrailQuery{.space = "s", .entity = "b", .limit = 1}}) +
         encode(Call{QueryCall{{.space = "s", .max_age = Duration(400), .past = true}}}) +
         encode(Call{RemoveCall{"s", {"a"}}});
}

Seeds seeds() {
  using namespace presence;
  const Sighting seen{"a", Position::xy(1, 2), {}, 3, 4, std::make_shared<const Details>()};
  const Privacy privacy{.hidden = {"n"}, .cloak = 9, .noise = 5, .k_anonymity = 2};
  const Timetable windows{{0, 1'000'700, Duration(1'000), Duration(450)}, {1'000'550, 1'000'650}};
  const Privacy ruled{.k_anonymity = 2,
                      .rules = {{RuleEffect::kAllow, windows, {}, {"r"}},
                                {.zone = Zone{Position::xy(900, 0), 3}, .statuses = {"away"}}},
                      .anonymizer = "n"};
  Sighting guess = seen;
  guess.hops = 2;
  guess.predicted = PredictionMark{0.5, Duration(9), 13};
  return {
      {"seed_relays", history_seed({.broadcast_radius = 9,
                                    .max_propagation = 2,
                                    .trail = Duration(300),
                                    .timetable = windows})},
      {"seed_rules", history_seed({.privacy = ruled, .trail = Duration(900)})},
      {"seed_local_time",
       encode(Call{BlockCall{"s", {"a"}}}) +
           history_seed(
               {.privacy = Privacy{},
                .timetable = Timetable{{.time_zone = "CET", .weekdays = {Weekday::kThursday}}}})},
      {"seed_extended_response",
       presence::encode(Response{
           .matches = {{guess}}, .trail = {{{Position::xy(1, 2), {}, 3, 4}}}, .withheld = {"a"}})},
      {"seed_durable", session_seed(Position::xyz(1, 2, 3), {.durable = true})},
      {"seed_private",
       session_seed(
           Position::lat_lon(90, 180),
           {.attributes = Attributes{{"n", 1.5}}, .ttl = Duration(350), .privacy = privacy})},
      {"seed_response", presence::encode(Response{.matches = {{seen, seen}}})},
      {"seed_events",
       presence::encode(std::vector<WatchEvent>{{EventKind::kEnter, "w", {}, seen}})},
      {"seed_row", std::string(65, 'x')},
      {"seed_region", "~region/s/wgs84-box:-1.5,170,2e1,-170"}};
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  start_from_rows(input);
  if (const auto calls = decode_calls(input)) run_calls(*calls);
  if (const auto responses = decode_responses(input))
    WAGGLE_CHECK(decode_responses(encode(responses->front())).has_value());
  if (const auto events = decode_events(input))
    WAGGLE_CHECK(decode_events(encode(*events)).has_value());
  if (const auto region = parse_region(input)) {
    const std::string name = region->box ? region_name(region->space, *region->box)
                                         : region_name(region->space, region->at, *region->radius);
    WAGGLE_CHECK(parse_region(name).has_value());
    const std::string_view other = "~region/s/wgs84-circle:0,169,200000";
    WAGGLE_CHECK(regions_overlap(input, other) == regions_overlap(other, name));
  }
}

const bool kAdded = add_fuzz_target({"fuzz_presence", try_input, seeds});

}  // namespace
}  // namespace waggle::presence::fuzz_presence
