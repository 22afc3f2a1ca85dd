// Any bytes as a region name and as each presence payload. Calls that decode are run by a
// coordinator, whose replies must decode in turn.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "presence/codec.h"
#include "presence/region.h"
#include "tests/coordinator/bench_of_core.h"
#include "tests/fuzz/seeds.h"

namespace waggle::presence {
namespace {

void run_calls(const std::vector<Call>& calls) {
  CoreBench bench;
  const SessionId session = bench.join("a").session;
  RequestId request;
  for (const Call& call : calls) {
    request = request.next();
    bench.receive("a", PresenceRequest{session, request, writes_in(call), encode(call)});
    bench.wait(100);
    const auto* reply = bench.to<PresenceReply>("a");
    WAGGLE_CHECK(reply != nullptr);
    WAGGLE_CHECK(reply->request ? decode_responses(reply->payload).has_value()
                                : decode_events(reply->payload).has_value());
  }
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

}  // namespace
}  // namespace waggle::presence

waggle::testing::Seeds waggle::testing::seeds() {
  using namespace presence;
  const Sighting seen{"a", Position::xy(1, 2), {}, 3, 4, std::make_shared<const Details>()};
  const Privacy privacy{.hidden = {"n"}, .cloak = 9, .noise = 5, .k_anonymity = 2};
  return {{"seed_durable", session_seed(Position::xyz(1, 2, 3), {.durable = true})},
          {"seed_private",
           session_seed(
               Position::lat_lon(90, 180),
               {.attributes = Attributes{{"n", 1.5}}, .ttl = Duration(350), .privacy = privacy})},
          {"seed_response", presence::encode(Response{.matches = {{seen, seen}}})},
          {"seed_events",
           presence::encode(std::vector<WatchEvent>{{EventKind::kEnter, "w", {}, seen}})},
          {"seed_region", "~region/s/wgs84-box:-1.5,170,2e1,-170"}};
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace waggle::presence;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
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
  return 0;
}
