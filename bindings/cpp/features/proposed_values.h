#pragma once

// What a user writes with a proposal or with the end of a task, as the field "writes" has it.

#include <vector>

#include <waggle/consensus.h>

#include "base/json/document_fields.h"

namespace waggle {

// Errors: kRejected for what is no JSON and said to be.
[[nodiscard]] inline Result<Json> writes_of(const std::vector<ProposedValue>& values) {
  Json::Array writes;
  for (const ProposedValue& value : values) {
    Json::Object write;
    write["key"] = value.key;
    write["value"] = value.text;
    if (value.json) {
      Result<Json> json = parse_json_document(value.text);
      if (!json) return std::unexpected(std::move(json.error()));
      write["value"] = *std::move(json);
    }
    if (value.if_version) write["if_version"] = static_cast<std::int64_t>(*value.if_version);
    writes.emplace_back(std::move(write));
  }
  return Json(std::move(writes));
}

}  // namespace waggle
