#include "capnp/codec_history.h"

#include "capnp/codec.h"

namespace waggle::codec {
namespace {

void write_key_version(wire::KeyVersion::Builder to, const KeyVersion& from) {
  to.setKey(text_of(from.key));
  to.setVersion(from.version.value());
}

KeyVersion read_key_version(wire::KeyVersion::Reader from) {
  return {read_key(from.getKey()), read_revision(from.getVersion())};
}

void write_log_operation(wire::LogOperation::Builder to, const LogOperation& from) {
  to.setKey(text_of(from.key));
  to.setRevision(from.revision.value());
  to.setParent(from.parent.value());
  to.setVerb(text_of(from.verb));
  to.setDeleted(from.deleted);
  to.setAgent(text_of(from.origin.agent));
  to.setUser(text_of(from.origin.user));
  to.setDevice(text_of(from.origin.device));
  to.setWallMillis(from.wall_millis);
  write_hash(to.getChecksum(), from.checksum);
}

LogOperation read_log_operation(wire::LogOperation::Reader from) {
  return {.key = read_key(from.getKey()),
          .revision = read_revision(from.getRevision()),
          .parent = read_revision(from.getParent()),
          .verb = read_text(from.getVerb(), "verb", limits::kIdBytes),
          .deleted = from.getDeleted(),
          .origin = {read_optional_agent(from.getAgent()),
                     read_text(from.getUser(), "user", kMaxOriginBytes),
                     read_text(from.getDevice(), "device", kMaxOriginBytes)},
          .wall_millis = read_wall(from.getWallMillis()),
          .checksum = read_hash(from.getChecksum())};
}

}  // namespace

void write_log_query(wire::LogQuery::Builder to, const LogQuery& from) {
  to.setKey(text_of(from.key));
  to.setPrefix(text_of(from.prefix));
  to.setBy(text_of(from.by));
  to.setSince(from.since.value());
  to.setFromOldest(from.from_oldest);
  to.setUntil(from.until.value());
  to.setAfterRevision(from.after.revision.value());
  to.setAfterOffset(from.after.offset);
}

LogQuery read_log_query(wire::LogQuery::Reader from) {
  return {.key = read_optional_key(from.getKey()),
          .prefix = read_text(from.getPrefix(), "prefix", limits::kKeyBytes),
          .by = read_optional_agent(from.getBy()),
          .since = read_revision(from.getSince()),
          .from_oldest = from.getFromOldest(),
          .until = read_revision(from.getUntil()),
          .after = {read_revision(from.getAfterRevision()),
                    read_number(from.getAfterOffset(), "log offset")}};
}

void write_versions_query(wire::VersionsQuery::Builder to, const VersionsQuery& from) {
  write_list(
      from.versions, [&](unsigned size) { return to.initVersions(size); }, write_key_version);
}

VersionsQuery read_versions_query(wire::VersionsQuery::Reader from) {
  return {read_list(from.getVersions(), kMaxVersionsPerQuery, "versions", read_key_version)};
}

void write_log_page(wire::QueryResult::Builder result, const LogPage& from) {
  if (!from.oldest && !from.end.revision && from.end.offset == 0 && from.operations.empty()) return;
  auto to = result.initLog();
  to.setOldest(from.oldest.value());
  to.setEndRevision(from.end.revision.value());
  to.setEndOffset(from.end.offset);
  write_list(
      from.operations, [&](unsigned size) { return to.initOperations(size); }, write_log_operation);
}

LogPage read_log_page(wire::LogPage::Reader from) {
  return {read_revision(from.getOldest()),
          {read_revision(from.getEndRevision()), read_number(from.getEndOffset(), "log offset")},
          read_list(from.getOperations(), kListElements, "operations", read_log_operation)};
}

}  // namespace waggle::codec
