#pragma once

// Wire encoding of the operation log's queries and replies.

#include "capnp/parts.h"
#include "protocol/queries/history.h"

namespace waggle::codec {

void write_log_query(wire::LogQuery::Builder to, const LogQuery& from);
[[nodiscard]] LogQuery read_log_query(wire::LogQuery::Reader from);
void write_versions_query(wire::VersionsQuery::Builder to, const VersionsQuery& from);
[[nodiscard]] VersionsQuery read_versions_query(wire::VersionsQuery::Reader from);
// Writes nothing for an empty page.
void write_log_page(wire::QueryResult::Builder result, const LogPage& from);
[[nodiscard]] LogPage read_log_page(wire::LogPage::Reader from);

}  // namespace waggle::codec
