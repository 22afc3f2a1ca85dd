#pragma once

// The values that the presence API takes and returns; see docs/features/presence.md. Lengths are in
// metres, speeds in metres per second, and timestamps in milliseconds since 1970 on the
// coordinator's clock.

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace waggle::presence {

using Duration = std::chrono::milliseconds;
using Vector = std::array<double, 3>;

enum class System : std::uint8_t {
  kNone = 0,  // no position was given
  kCartesian2 = 1,
  kCartesian3 = 2,
  kWgs84 = 3,
  kPair = 4,  // latitude and longitude in a WGS84 space, otherwise x and y
};

struct Position {
  System system = System::kNone;
  Vector coordinates{};

  static Position xy(double x, double y) { return {System::kCartesian2, {x, y, 0}}; }
  static Position xyz(double x, double y, double z) { return {System::kCartesian3, {x, y, z}}; }
  static Position lat_lon(double lat, double lon) { return {System::kWgs84, {lat, lon, 0}}; }

  explicit operator bool() const { return system != System::kNone; }
  friend bool operator==(const Position&, const Position&) = default;
};

// In WGS84, `low` is the south-west corner. The box extends eastwards from there, and may cross the
// antimeridian.
struct Box {
  Position low;
  Position high;
  friend bool operator==(const Box&, const Box&) = default;
};

enum class Weekday : std::uint8_t {
  kMonday,
  kTuesday,
  kWednesday,
  kThursday,
  kFriday,
  kSaturday,
  kSunday
};

// The time from `from` up to, but not including, `until`. With `every`, only the first `length` of
// each period counts, and the first period starts at `from`.
struct TimeWindow {
  std::int64_t from = 0;
  std::int64_t until = 0;  // 0: no end
  Duration every{};        // 0: it does not repeat
  Duration length{};
  // An IANA name such as "Europe/Berlin". Periods and their length then follow that zone's clock.
  std::string time_zone{};
  // Only the periods that start on these days count. Needs `time_zone`. `every` then defaults to a
  // day, and without `length` the window is open on the whole of these days.
  std::vector<Weekday> weekdays{};
  friend bool operator==(const TimeWindow&, const TimeWindow&) = default;
};
// Open while at least one of its windows is.
using Timetable = std::vector<TimeWindow>;

// A circle or sphere, or a box.
struct Zone {
  Position at{};
  double radius = 0;
  std::optional<Box> box{};
  friend bool operator==(const Zone&, const Zone&) = default;
};

enum class RuleEffect : std::uint8_t { kDeny, kAllow };

// Applies when all the conditions that it sets hold. An entity is hidden if a kDeny rule applies,
// or if it has kAllow rules and none of them applies. Its owner is exempt.
struct ContextRule {
  RuleEffect effect = RuleEffect::kDeny;
  Timetable during{};
  std::optional<Zone> zone{};           // the entity is in it
  std::vector<std::string> roles{};     // the reader has one of these roles of the coordinator
  std::vector<std::string> statuses{};  // the entity has one of these
  friend bool operator==(const ContextRule&, const ContextRule&) = default;
};

// The input of an Anonymizer. The names are valid only during the call.
struct ExactPosition {
  std::string_view space;
  std::string_view entity;
  std::string_view owner;
  Position position;
};

// Computes the position that readers see; see SynchronizerConfig::anonymizers. `disclose` runs on
// the coordinator's thread, and must not block. The entity is withheld from all readers if it
// throws, or returns an empty or invalid position, or one more than `accuracy` from the exact one.
struct Anonymizer {
  double accuracy = 0;  // must be positive
  std::function<Position(const ExactPosition&)> disclose{};
};

using Attribute = std::variant<bool, double, std::string>;
using Attributes = std::map<std::string, Attribute>;

// Selects default thresholds for Coalescing.
enum class PowerMode : std::uint8_t { kHighAccuracy, kBalanced, kLowPower, kAdaptive };

// Enforced by the coordinator. Zero or an empty list turns a control off.
struct Privacy {
  std::optional<std::vector<std::string>> allow{};  // globs of agent ids; empty: only the owner
  std::vector<std::string> deny{};
  std::vector<std::string> hidden{};  // globs of attributes that only the owner sees
  double precision = 0;               // disclose the centre of a grid cell of this size
  double cloak = 0;                   // the same, and keep that position while within this distance
  double noise = 0;                   // add a fixed random offset of up to this length
  std::uint64_t k_anonymity = 0;      // hide the entity unless this many share its cell
  Duration retention{};               // forget the entity this long after its last update
  std::vector<ContextRule> rules{};   // further restrict who sees the entity, and when
  std::string anonymizer{};           // its name; runs before precision, cloak and noise
  friend bool operator==(const Privacy&, const Privacy&) = default;
};

// Applied by the sending agent. A held update is replaced by newer ones and sent later.
struct Coalescing {
  double min_distance = 0;
  Duration min_interval{};
  double min_change = 0;  // of numeric attributes and confidence
  friend bool operator==(const Coalescing&, const Coalescing&) = default;
};

// Members that are not set keep their previous value.
struct Settings {
  std::optional<std::string> type{};    // mobile (default), static, temporary, recurring or custom
  std::optional<std::string> status{};  // active (default), inactive, busy, away or custom
  std::optional<double> confidence{};   // 0 to 1
  std::optional<Attributes> attributes{};
  std::optional<double> broadcast_radius{};  // not found from further away; 0: unlimited
  std::optional<Duration> ttl{};             // from the last update; 0: unlimited
  std::optional<PowerMode> power_mode{};
  std::optional<bool> durable{};
  std::optional<Privacy> privacy{};
  std::optional<Coalescing> coalescing{};
  std::optional<std::uint64_t> max_propagation{};  // other entities that may relay its broadcast
  std::optional<Duration> trail{};                 // how long earlier positions are kept
  std::optional<Timetable> timetable{};            // when it is present; empty: always
  friend bool operator==(const Settings&, const Settings&) = default;
};

// Marks an update as predicted. It applies until `predicted_for` has passed or another update
// replaces it. Members that are not set keep their real value.
struct Prediction {
  double confidence = 1;  // 0 to 1
  Duration predicted_for{};
  std::optional<std::string> status{};
  std::optional<Attributes> attributes{};
};

struct Move {
  std::string entity;
  Position position{};  // if empty, position and velocity are unchanged
  Vector velocity{};    // in WGS84: north, east
};

// Matches the entities that satisfy every member that is set.
struct Selector {
  std::string space{};
  Position at{};         // the origin of distances
  std::string around{};  // or the position of this entity, which is left out of the result
  std::optional<double> radius{};
  std::optional<Box> box{};

  std::vector<std::string> types{};
  std::vector<std::string> statuses{};
  Attributes attributes{};
  double min_confidence = 0;

  // The time of the entity's last update. Zero leaves a bound open.
  Duration max_age{};
  std::int64_t since = 0;
  std::int64_t until = 0;

  // Rounding of the results. It does not affect which entities match.
  double resolution = 0;
  Duration time_resolution{};
  double attribute_resolution = 0;

  // Matches the entities that were in the area at some time within the bounds above, according to
  // their trails. For queries only.
  bool past = false;
};

// Shared between sightings, because it rarely changes.
struct Details {
  std::string owner;
  std::string type;
  std::string status;
  double confidence = 1;
  Attributes attributes{};
  double broadcast_radius = 0;
  double accuracy = 0;  // privacy controls moved the position by at most this distance
  PowerMode power_mode = PowerMode::kHighAccuracy;
  bool durable = false;
  std::uint64_t max_propagation = 0;
  friend bool operator==(const Details&, const Details&) = default;
};

// Tells a reader that a sighting is predicted.
struct PredictionMark {
  double confidence = 1;
  Duration expires_in{};     // when the coordinator sent the sighting
  std::int64_t expires = 0;  // the same moment as a timestamp
};

// An entity as disclosed to one reader.
struct Sighting {
  std::string entity;
  Position position{};
  Vector velocity{};
  double distance = 0;  // from the origin, or from the centre of the box
  std::int64_t updated = 0;
  std::shared_ptr<const Details> details{};
  std::uint8_t hops = 0;                      // the fewest relays between it and the origin
  std::optional<PredictionMark> predicted{};  // empty for real data

  // The position `elapsed` after `updated`, at constant velocity.
  [[nodiscard]] Position extrapolate(Duration elapsed) const;
};

struct Matches {
  std::vector<Sighting> entities;  // nearest first, then by name
  bool truncated = false;          // more matched than fit in one reply, or trails were lost
  std::int64_t time = 0;           // when the query ran
};

// Selects positions of one entity that overlap a period. Zero leaves a bound open.
struct TrailQuery {
  std::string space;
  std::string entity;
  Duration max_age{};
  std::int64_t since = 0;
  std::int64_t until = 0;
  std::uint64_t limit = 0;  // only this many of the latest
};

// A position, and the time during which it was disclosed.
struct TrailPoint {
  Position position{};
  Vector velocity{};
  std::int64_t since = 0;
  std::int64_t until = 0;  // 0: it is the current position
};

struct Trail {
  std::vector<TrailPoint> points{};  // oldest first
  double accuracy = 0;               // as in Details
  bool truncated = false;            // a limit or a restart cut off positions of the period
};

enum class EventKind : std::uint8_t {
  kEnter,
  kMove,   // its position, velocity or details changed
  kLeave,  // carries the last sighting inside the area
  kReady,  // the initial contents are complete; repeated after a reconnect
  kEnded,  // the watch expired or became invalid
  kLost,   // the coordinator refused to restore or update one of this agent's own entities
};

struct WatchEvent {
  EventKind kind = EventKind::kEnter;
  std::string watch{};
  std::string space{};
  Sighting sighting{};
  std::string text{};  // the reason for kEnded and kLost
};

// These name a region for SyncOptions::area and ProposalDraft::area. The name is also the pattern
// with which SwarmAgent::claim() claims the region.
[[nodiscard]] std::string region_name(const std::string& space, const Position& center,
                                      double radius);
[[nodiscard]] std::string region_name(const std::string& space, const Box& box);

}  // namespace waggle::presence
