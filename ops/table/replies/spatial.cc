// Presence and real-time categories.

#include "ops/table/replies/descriptions.h"

namespace waggle::cli::replies {

std::string_view spatial_descriptions() {
  return R"(
Position: Cartesian or geographic coordinates
  position? number[]: Two or three coordinates, in a Cartesian space
  lat? number: Latitude, in a WGS84 space
  lon? number: Longitude, in a WGS84 space

Attribute = string|number|boolean: The value of an entity's attribute

EntityPrediction: What is predicted about an entity
  confidence? number: Confidence of a predicted update, from 0 to 1; absent for real data
  expires_in_ms? integer: Time until that update expires; absent for real data
  ...Position

Entity: An entity as the caller may see it
  entity string: Entity name
  distance number: Distance from the center of the area
  ...Position
  velocity number[]: Units per second along each axis
  type string: Entity type
  status string: Its status
  confidence number: Confidence in the position, from 0 to 1
  attributes {Attribute}: Its attributes
  owner string: Agent that owns it
  power_mode 'high_accuracy'|'balanced'|'low_power'|'adaptive': How often it reports
  updated_ms integer: When it last reported, in Unix milliseconds
  accuracy? number: Radius of uncertainty
  broadcast_radius? number: Distance within which it is visible
  durable? boolean: True if it is stored
  max_propagation? integer: Number of other entities that may relay its broadcast
  hops? integer: Number of relays through which it reaches the center; only with max_propagation
  predicted? EntityPrediction: Marks a predicted update. On request, it also holds the position
    extrapolated to now.

GeoPoint: A GeoJSON point
  type 'Point': GeoJSON type
  coordinates number[]: Longitude and latitude

GeoFeature: An entity as a GeoJSON feature
  type 'Feature': GeoJSON type
  id string: Entity name
  geometry GeoPoint: Its position
  properties Entity: Its other fields

PresenceSetReply: The result of setting entities
  @reply * presence_set
  ok boolean: Always true
  updated integer: Number of entities updated
  coalesced integer: Number of updates held back by a power mode
  withheld? string[]: Entities that no reader sees because their anonymizer failed

PresenceRemoveReply: The result of removing entities
  @reply * presence_remove
  ok boolean: Always true
  removed integer: Number of entities removed

PresenceNearReply: Entities, nearest first
  @reply * presence_near
  entities? Entity[]: The entities, unless GeoJSON was requested
  type? 'FeatureCollection': GeoJSON type
  features? GeoFeature[]: The entities as GeoJSON
  truncated? boolean: True if there were too many matches to return, or a trail is incomplete

TrailPoint: A position of an entity, and when it was disclosed
  ...Position
  velocity number[]: Units per second along each axis
  since_ms integer: Start of that time, in Unix milliseconds
  until_ms? integer: Its end; absent for the current position

PresenceTrailReply: The recent positions of an entity
  @reply * presence_trail
  points TrailPoint[]: The positions, oldest first
  accuracy? number: Radius of uncertainty
  truncated? boolean: True if a limit, a clear or a restart cut off earlier positions

PresenceWatchReply: Confirms that a watch has started or ended
  @reply * presence_watch presence_unwatch
  ok boolean: Always true
  watch string: Name of the watch

AreaEvent: An entity entered, moved in or left a watched area
  @event agent enter move leave
  watch string: Name of the watch
  space string: Name of the space
  ...Entity
  text? string: Explanation for people

WatchStateEvent: A watch has reported the entities already in its area, or has ended
  @event agent watch_ready watch_ended
  watch string: Name of the watch
  space string: Name of the space
  text? string: Why it ended

EntityLostEvent: The agent no longer owns one of its entities
  @event agent entity_lost
  ...Entity?
  entity string: Entity name
  space string: Name of the space
  text? string: Explanation for people

RealtimeState: The state of a real-time key
  value? any: The state, if it is JSON
  base64? string: The state, if it is not JSON or the reader gave binary

RealtimePrediction: The mark of a state that its sender guessed
  confidence number: The sender's confidence, from 0 to 1
  expires_in_ms integer: Time left until the real state applies again

RealtimeShownState: The real or predicted state of a real-time key
  ...RealtimeState
  predicted? RealtimePrediction: Present if the state is a guess

RealtimeEntity: A real-time key
  key string: Key name
  ...RealtimeShownState
  version integer: Its version
  tick integer: Tick of its last change
  writer string: Agent that last changed it
  clock {integer}: Its vector clock

RealtimeConflict: A conflict between real-time updates
  conflict integer: Conflict id
  key string: Key name
  kind 'version_mismatch'|'clock_divergence'|'concurrent_update'|'data_inconsistency': Its cause
  strategy 'last_write_wins'|'merge'|'keep_old'|'manual': How it was handled
  old RealtimeState|null: The state before the update
  new RealtimeState|null: The state that the update asked for

Compensation: The lag compensation applied to an update
  latency_ms number: Round-trip time to the sender
  rewind_ms number: How far the state was rewound
  clamped boolean: True if the rewind reached its limit
  corrected boolean: True if the result differs from the sender's prediction
  predicted? RealtimeState|null: That prediction

RealtimeUpdateReply: The result of a real-time update
  @reply * realtime_set realtime_remove realtime_input realtime_resolve
  ok boolean: Whether the update was applied
  code Code: Result code
  text? string: Explanation of a failure
  version integer: The key's resulting version
  server_tick integer: The category's current tick
  ...RealtimeShownState
  clock {integer}: The key's vector clock
  output? RealtimeState: Output of the authority's step function
  conflict? RealtimeConflict: The conflict that the update caused
  compensation Compensation: The lag compensation applied

RealtimeSnapshotReply: The state of a real-time category
  @reply * realtime_snapshot
  server_tick integer: The category's current tick
  authority string|null: Agent that runs its step function
  entities RealtimeEntity[]: Its keys
  conflicts RealtimeConflict[]: Its parked conflicts

RealtimeViewReply: What an agent should display for a real-time category
  @reply * realtime_view
  view_tick number: The tick that the interpolated states show
  connected boolean: Whether the agent is receiving frames
  predicted {RealtimeShownState}: States that include the agent's unconfirmed updates, by key
  interpolated {RealtimeShownState}: States between two received frames, by key

RealtimeWatchReply: Confirms that the agent has started or stopped following a category
  @reply * realtime_watch realtime_unwatch
  ok boolean: Always true

RealtimeEvent: A changed frame of a watched real-time category
  @event agent realtime
  category string: Category name
  server_tick integer: Tick of the frame
  entities RealtimeEntity[]: Keys that changed
  removed string[]: Keys that were removed
  ended? string: Why the watch has ended
)";
}

}  // namespace waggle::cli::replies
