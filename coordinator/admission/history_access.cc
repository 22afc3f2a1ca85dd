#include "coordinator/admission/history_access.h"

#include <variant>

#include "features/mail/mail.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/keys/keyspace.h"

namespace waggle::coord {
namespace {

// A proposal contains values for other keys, so its history needs permission to read all keys.
Violation check_history_key(AccessControl& access, const Session& session, const Key& key) {
  if (key.empty()) return std::nullopt;
  if (is_private_key(key.value())) {
    if (may_open_mailbox(session, address_of(key).agent)) return std::nullopt;
    return std::string("a mailbox is private; only its owner can read its history");
  }
  return key.value().starts_with(kProposalKeys) ? access.check_pattern(session, Act::kRead, "*")
                                                : access.check(session, Act::kRead, key.value());
}

}  // namespace

bool is_history_query(const Ask& ask) {
  return is_one_of<LogQuery, VersionsQuery>(ask);
}

Result<std::shared_ptr<const HistoryRead>> authorize_history(AccessControl& access,
                                                             const Session& session,
                                                             const Ask& ask) {
  if (const auto* query = std::get_if<VersionsQuery>(&ask)) {
    for (const KeyVersion& wanted : query->versions)
      if (const Violation text = check_history_key(access, session, wanted.key))
        return failed(Code::kDenied, *text);
    return std::make_shared<const HistoryRead>(HistoryRead{session.swarm, *query});
  }
  const auto& query = std::get<LogQuery>(ask);
  if (const Violation text = check_history_key(access, session, query.key))
    return failed(Code::kDenied, *text);
  HistoryRead read{session.swarm, query};
  // Mail appears only in a log that asks for it.
  const bool mail = is_private_key(query.prefix) || is_private_key(query.key.value());
  read.readable = [session, mail](std::string_view key) {
    if (is_private_key(key)) return mail && may_open_mailbox(session, address_of(Key(key)).agent);
    return session.rights->everything(Act::kRead) ||
           (!key.starts_with(kProposalKeys) && session.rights->allows(Act::kRead, key));
  };
  return std::make_shared<const HistoryRead>(std::move(read));
}

}  // namespace waggle::coord
