#include "tests/sim/output_hash.h"

#include <functional>
#include <map>
#include <string>
#include <variant>

#include "capnp/codec.h"
#include "capnp/records.h"

namespace waggle::sim {
namespace {

template <typename AnyRow>
void append_row_fields(const AnyRow& row, std::string& bytes) {
  if constexpr (requires { encode_stored(row); }) bytes += encode_stored(row);
  if constexpr (requires { row.key.value(); }) bytes += row.key.value();
  if constexpr (requires { row.agent; }) bytes += row.agent.value();
  if constexpr (requires { row.id; }) bytes += std::to_string(row.id.value());
  if constexpr (requires { row.seq; }) bytes += std::to_string(row.seq.value());
  if constexpr (requires { row.version; }) bytes += std::to_string(row.version.value());
  if constexpr (requires { row.index; }) bytes += std::to_string(row.index);
  if constexpr (requires { row.place; }) bytes += row.bytes;
  if constexpr (requires { row.gone; }) bytes += row.gone ? '-' : '+';
  if constexpr (requires { row.receipt; }) bytes += encode_stored(row.receipt);
  if constexpr (requires { row.outcomes; })
    bytes += row.outcomes.empty() ? "-" : encode_stored(row.outcomes);
  if constexpr (requires { row.record; }) bytes += row.record ? encode_stored(*row.record) : "-";
  if constexpr (requires { row.conflict; })
    bytes += row.conflict ? encode_stored(*row.conflict) : "-";
}

}  // namespace

std::uint64_t output_hash(const Send& send) {
  std::string bytes = std::to_string(send.index());
  if (const auto* to = get_if<SendTo>(&send)) bytes += to->peer.value() + encode(*to->message);
  if (const auto* broadcast = get_if<Broadcast>(&send)) bytes += encode(*broadcast->message);
  return std::hash<std::string>{}(bytes);
}

std::uint64_t output_hash(const Batch& batch) {
  std::string bytes;
  // A batch is atomic, so only the last value of a side table's row counts.
  std::map<std::string, std::string> side_rows;
  for (const Row& row : batch.rows) {
    if (const auto* aux = std::get_if<AuxRow>(&row)) {
      side_rows[static_cast<char>(aux->table) + aux->key] = aux->value;
      continue;
    }
    bytes += std::to_string(row.index());
    std::visit([&](const auto& typed) { append_row_fields(typed, bytes); }, row);
  }
  for (const auto& [key, value] : side_rows) bytes += key + value;
  return std::hash<std::string>{}(bytes);
}

}  // namespace waggle::sim
