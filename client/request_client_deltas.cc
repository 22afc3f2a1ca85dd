// RequestClient: deltas and cursors.

#include <algorithm>
#include <memory>
#include <ranges>
#include <string_view>
#include <tuple>
#include <unordered_set>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/parse_number.h"
#include "client/request_client_parts.h"
#include "protocol/messages/updates.h"
#include "protocol/sessions/bound_cursor.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

constexpr std::size_t kDeltaPageBytes = std::size_t{2} << 20;
constexpr std::size_t kOneChunk = 1;  // as the size of a page

// Of the changes to one key, keeps the last.
void keep_latest(std::vector<Change>& changes) {
  std::unordered_set<std::string_view> seen;
  for (Change& change : changes | std::views::reverse)
    if (!seen.insert(change.key.value()).second) change.record = nullptr;
  std::erase_if(changes, [](const Change& change) { return !change.record; });
}

bool is_hex(std::string_view text) {
  return std::ranges::all_of(
      text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

}  // namespace

std::string backlog_cursor(const Cursor& cursor, Revision base) {
  std::string text = to_text(cursor);
  return base ? text.insert(text.find('@'), fmt::format(".{}", base.value())) : text;
}

std::optional<Cursor> parse_full_cursor(std::string_view text) {
  const std::size_t at = text.find('@');
  if (at == std::string_view::npos) return std::nullopt;
  const auto epoch = parse_hex_id(text.substr(0, text.find_first_of(".@")));
  const auto revision = parse_number<std::uint64_t>(text.substr(at + 1));
  if (!epoch || *epoch == 0 || !revision || *revision > limits::kNumberMax) return std::nullopt;
  return Cursor{Epoch(*epoch), Revision(*revision)};
}

Revision backlog_base(std::string_view cursor) {
  const std::size_t dot = cursor.find('.');
  const std::size_t at = cursor.find('@');
  if (at == std::string_view::npos || dot > at) return {};
  const auto base = parse_number<std::uint64_t>(cursor.substr(dot + 1, at - dot - 1));
  return Revision(base <= limits::kNumberMax ? base.value_or(0) : 0);
}

struct RequestClient::DeltaPull {
  const std::string& prefix;
  bool or_snapshot;
  std::int64_t timeout_millis;
  std::size_t page_bytes;
  std::shared_ptr<Conversation::Ahead> next{};  // asks for the chunk after the last one
};

Result<RequestClient::Delta> RequestClient::delta(const Cursor& since, const std::string& prefix,
                                                  bool or_snapshot, std::int64_t timeout_millis,
                                                  std::optional<Revision> page, Revision backlog) {
  DeltaPull pull{prefix, or_snapshot, timeout_millis, page ? kDeltaPageBytes : SIZE_MAX};
  return pull_delta(pull, since, std::max(page.value_or(Revision()), backlog));
}

Status RequestClient::each_delta_page(Cursor since, const std::string& prefix, bool or_snapshot,
                                      std::int64_t timeout_millis, Revision backlog,
                                      const std::function<bool(Delta)>& take) {
  DeltaPull pull{prefix, or_snapshot, timeout_millis, kOneChunk};
  while (true) {
    Result<Delta> page = pull_delta(pull, since, backlog);
    if (!page) return to_status(page);
    since = page->to;
    backlog = page->rest.value_or(Revision());
    if (!take(*std::move(page)) || !backlog) return {};
    parts_->talk.note_page();
  }
}

Result<RequestClient::Delta> RequestClient::pull_delta(DeltaPull& pull, const Cursor& since,
                                                       Revision base) {
  const std::string& prefix = pull.prefix;
  const std::int64_t timeout_millis = pull.timeout_millis;
  if (prefix.size() > limits::kKeyBytes || !is_utf8(prefix))
    return failed(Code::kRejected,
                  fmt::format("the prefix: expected at most {} bytes of UTF-8", limits::kKeyBytes));
  if (since.revision.value() > limits::kNumberMax)
    return failed(Code::kRejected, fmt::format("revision {} is too large", since.revision.value()));
  Parts& p = *parts_;
  Instant deadline = p.until(timeout_millis);
  Delta delta;
  delta.from = since;
  const auto current_rules = [&] {
    return std::pair(p.talk.welcome().view, p.talk.welcome().other_view_through);
  };
  auto rules = current_rules();
  // From nothing is a snapshot too: deletions before it mean nothing to its reader.
  bool snapshot = !since.revision;
  Cursor at = snapshot ? Cursor{p.talk.welcome().epoch, {}} : since;
  if (snapshot) base = p.talk.welcome().head;
  const bool continues = !snapshot && base;
  std::size_t pulled = 0;
  std::vector<Change>& changes = delta.changes;
  Revision first_head;  // a key comes twice only if it has changed since
  const auto next_request = [&] {
    DeltaRequest request;
    request.session = p.talk.session();
    request.request = p.random.id<RequestId>();
    request.cursor = at;
    request.base = base;
    request.prefix = prefix;
    return request;
  };
  while (true) {
    const auto ahead = std::exchange(pull.next, nullptr);
    auto answer =
        p.exchange<DeltaChunk>(ahead ? get_as<DeltaRequest>(ahead->request) : next_request(),
                               deadline, "the delta request", false, ahead.get());
    if (!answer) return std::unexpected(answer.error());
    if (p.talk.measures_silence()) deadline = p.until(timeout_millis);
    if (!changes.empty()) p.talk.note_page();
    DeltaChunk& chunk = *answer;
    const bool moved_on = at.revision && (chunk.epoch != at.epoch || base > chunk.head) &&
                          (continues || !changes.empty());
    // New rules end the session, so the request has brought a new welcome.
    const bool new_rules = std::exchange(rules, current_rules()) != current_rules();
    if (chunk.reset || moved_on || new_rules) {
      changes.clear();
      delta.text = new_rules ? "the access rules changed" : chunk.text;
      if (moved_on && !new_rules) delta.text = "the cursor is within a backlog of another history";
      if (!new_rules && chunk.reset && at.epoch != chunk.epoch &&
          bind_to_rules(at, p.talk.welcome()) != at)
        delta.text += ", or the access rules changed";
      if (!pull.or_snapshot && !snapshot) {
        delta.reset = true;
        delta.to = {chunk.epoch, chunk.head};
        return delta;
      }
      snapshot = true;
      at = {chunk.epoch, {}};
      base = chunk.head;
      continue;
    }
    if (snapshot && !at.revision) base = chunk.head;  // the welcome may be much older
    if (changes.empty()) first_head = chunk.head;
    for (Change& change : chunk.changes) {
      // A client holds nothing, and said so.
      if (change.delta)
        return failed(Code::kInternal,
                      fmt::format("the coordinator sent a delta for '{}' without its base version",
                                  change.key.value()));
      pulled += wire_size(change);
      changes.push_back(std::move(change));
    }
    at = {chunk.epoch, chunk.to};
    if (chunk.complete) break;
    if (pulled >= pull.page_bytes) {
      delta.rest = std::max(base, Revision(1));
      if (pull.page_bytes == kOneChunk) pull.next = p.talk.send_ahead(next_request());
      break;
    }
  }
  delta.to = at;
  delta.snapshot = snapshot;
  p.learn(at);
  if (at.revision > first_head) keep_latest(changes);
  std::erase_if(changes, [&](const Change& change) {
    return !change.record->live() && (snapshot || change.record->version <= base);
  });
  for (const Change& change : changes) delta.bytes += wire_size(change);
  changes = p.sealing.open(std::move(changes));
  // In the order of the commits, and of the keys within one.
  const auto order = [](const Change& change) {
    return std::tie(change.record->version, change.key);
  };
  if (!std::ranges::is_sorted(changes, {}, order)) std::ranges::sort(changes, {}, order);
  return delta;
}

Result<Cursor> RequestClient::parse_cursor(const std::string& text, bool resumes) const {
  const Welcome& welcome = parts_->talk.welcome();
  const std::size_t at = text.find('@');
  const std::string epoch = at == std::string::npos
                                ? std::string()
                                : text.substr(0, backlog_base(text) ? text.find('.') : at);
  std::string revision = at == std::string::npos ? text : text.substr(at + 1);
  // The id of an HTTP stream's event may end in the reader's view, which is no part of the cursor.
  if (const std::size_t dot = revision.find('.');
      dot != std::string::npos && revision.size() == dot + 17 && is_hex(revision.substr(dot + 1)))
    revision.resize(dot);
  const auto refuse = [&](std::string_view why) {
    return failed(Code::kRejected,
                  fmt::format("'{}' is not a cursor: {}; expected EPOCH@REVISION (the epoch may be "
                              "shortened) or a REVISION of the current epoch, such as {}",
                              text, why, to_text(Cursor{welcome.epoch, welcome.head})));
  };
  Cursor cursor;
  cursor.epoch = welcome.epoch;
  const auto number = parse_number<std::uint64_t>(revision);
  if (!number) return refuse("the revision is not a number");
  if (*number > limits::kNumberMax) return refuse("the revision is too large");
  cursor.revision = Revision(*number);
  if (epoch.empty())
    return resumes && cursor.revision <= welcome.other_view_through
               ? bind_if_older_than_rules(cursor, welcome)
               : cursor;
  if (epoch.size() > 16 || !is_hex(epoch))
    return refuse("an epoch has at most 16 digits of 0-9 and a-f");
  std::vector<Epoch> found;
  const auto consider = [&](Epoch one) {
    if (to_hex(one.value()).starts_with(epoch) && std::ranges::find(found, one) == found.end())
      found.push_back(one);
  };
  consider(welcome.epoch);
  for (const EpochEnd& end_of : welcome.lineage) consider(end_of.epoch);
  if (found.size() > 1) return refuse("the epoch prefix is ambiguous");
  if (found.size() == 1) {
    cursor.epoch = found.front();
    if (resumes) cursor = bind_if_older_than_rules(cursor, welcome);
  } else if (epoch.size() == 16) {
    // Otherwise it is of another coordinator, a lost history or other rules, and gets a reset.
    cursor = unbind_from_rules({Epoch(parse_hex_id(epoch).value_or(0)), cursor.revision}, welcome);
  } else {
    return refuse("no epoch of this coordinator has that prefix");
  }
  return cursor;
}

Status RequestClient::check_known(const Cursor& cursor) const {
  const Welcome& welcome = parts_->talk.welcome();
  Revision last = parts_->heard_of();
  bool known = cursor.epoch == welcome.epoch;
  for (const EpochEnd& end_of : welcome.lineage) {
    if (end_of.epoch != cursor.epoch) continue;
    known = true;
    last = end_of.last;
  }
  if (!known)
    return failed(Code::kStale, fmt::format("epoch {} is not known to this coordinator",
                                            to_hex(cursor.epoch.value())));
  if (cursor.revision > last)
    return failed(Code::kStale,
                  fmt::format("revision {} is beyond {}, the last revision of its epoch",
                              cursor.revision.value(), last.value()));
  return {};
}

}  // namespace waggle
