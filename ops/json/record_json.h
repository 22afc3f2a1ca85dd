#pragma once

// Waggle's structs as JSON, the same in every command and in the lines of `waggle agent run`:
//
//   {"key":"plan","exists":true,"version":12,"type":"json","value":{"a":1},"writer":"scout-1",
//    "committed_at":"2025-03-01T12:00:00.250Z"}
//   {"key":"plan","exists":false,"version":0}
//
// What stands behind `type` is in ops/json/value_json.h.

#include <span>

#include "base/json/json_document.h"
#include "client/request_client.h"
#include "features/claims/claim_line.h"
#include "ops/json/value_json.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"

namespace waggle::cli {

// Version of the field names in all of the program's JSON. Fields may be added under one number.
inline constexpr int kContract = 1;

// A key of a listing without values.
[[nodiscard]] Json key_json(const Key& key);
// As read: with "exists".
[[nodiscard]] Json record_json(const Change& read);
// Only the map fields at `path`; the whole record if the path is empty.
[[nodiscard]] Json record_json(const Change& read, const std::vector<std::string>& path);
// If the record is a set, the same with only those of these elements that it has.
[[nodiscard]] Change with_only_elements(Change read, const std::vector<std::string>& elements);
// As changed: with "deleted":true instead of a value for a tombstone.
[[nodiscard]] Json change_json(const Change& change);
// These two write the same as text, which is several times faster. `items` is the inside of a list.
void add_change(LineWriter& out, const Change& change);
void append_changes(std::string& items, std::span<const Change> changes);
// The same for record_json(), or key_json() with `keys_only`.
void append_records(std::string& items, std::span<const Change> reads, bool keys_only);
// "C12"
[[nodiscard]] std::string text_of(ConflictId id);
// Adds code, level, revision and, where there are any, reason, conflict and the record that stands.
void add_outcome(Json& out, const Outcome& outcome);
void add_report(Json& out, const SyncReport& report);
[[nodiscard]] Json counters_json(const std::vector<NamedCount>& counters);
// The answer to what was asked about a claim.
void add_claim_result(Json& out, const ClaimResult& result);
void add_dependency_results(Json& out, const ClaimResult& grant);
// Who holds a claim: holder, label where it has one, token.
void add_holder(Json& out, const Claim& claim);
[[nodiscard]] std::string holder_word(const Claim& claim);  // for people
// A list of keys or agent ids.
template <typename Name>
[[nodiscard]] Json names_json(const std::vector<Name>& names) {
  Json::Array all;
  for (const Name& name : names) all.emplace_back(name.value());
  return all;
}

// A writer for people: of a client only that it was one, its random name says nothing.
[[nodiscard]] std::string writer_word(const AgentId& agent);

}  // namespace waggle::cli
