// Operations that read keys.

#include <algorithm>
#include <utility>

#include "base/glob.h"
#include "ops/builders.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "ops/queries/history.h"
#include "ops/queries/records.h"
#include "ops/table/rows.h"
#include "protocol/messages/session.h"
#include "protocol/sessions/bound_cursor.h"
#include "protocol/values/sealed.h"

namespace waggle::cli {
namespace {

std::vector<Key> requested_keys(const Arguments& arguments) {
  return arguments.keys(arguments.has("key") ? "key" : "keys");
}

Status build_read(Request& request) {
  const Arguments& arguments = request.arguments;
  Result<ReadCommand> listing = list_command(requested_scan(arguments));
  if (!listing) return std::unexpected(std::move(listing.error()));
  ReadCommand& read = *listing;
  read.keys = requested_keys(arguments);
  read.field = arguments.texts("field");
  read.keys_only = arguments.flag("keys_only");
  read.at_least = Revision(arguments.natural("at_least"));
  read.limit = arguments.natural("limit");
  if (arguments.has("timeout")) read.timeout_millis = arguments.millis("timeout");
  read.awaits_transfers = !arguments.has("timeout");
  request.command = std::move(read);
  return {};
}

Status build_get(Request& request) {
  const Arguments& arguments = request.arguments;
  if (arguments.has("key") == arguments.has("keys"))
    return wrong(R"(expected either "key" or "keys")");
  if (arguments.has("field") && !arguments.has("key")) return wrong(R"("field" needs "key")");
  if (arguments.has("elements")) {
    if (!arguments.has("key") || arguments.has("field"))
      return wrong(R"("elements" needs "key" and excludes "field")");
    if (const auto valid = elements_of(arguments.json()); !valid) return to_status(valid);
  }
  if (!arguments.has("at")) return build_read(request);
  if (!arguments.has("key") || arguments.has("at_least"))
    return wrong(R"("at" needs one "key" and excludes "at_least")");
  return {};  // a replica has no history, so an agent also asks the coordinator
}

std::int64_t read_timeout(const ClientExecutor& executor, const Arguments& arguments) {
  return arguments.has("timeout") ? arguments.millis("timeout") : executor.options().timeout_millis;
}

Reply record_reply(const Change& read, const std::vector<std::string>& path, const Cursor& at) {
  Json body = record_json(read, path);
  body.set("cursor", to_text(at));
  if (*body.find("exists") == Json(false))
    return {std::move(body), Code::kNotFound, path.empty() ? "no such key" : "no such field"};
  const auto* value = std::get_if<Register>(&*read.record->value);
  if (value == nullptr || value->content != ContentType::kSealed) return {std::move(body)};
  const SealedNote note = note_of(*value);
  return {std::move(body), note.why == Unopened::kNoKey ? Code::kDenied : Code::kCorrupt,
          to_text(note)};
}

Result<Reply> call_get(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  GetQuery query{requested_keys(arguments), Revision(arguments.natural("at_least"))};
  Json::Array records;
  Cursor first;  // its delta includes what was written between the replies
  while (true) {
    auto found = arguments.has("at")
                     ? get_record_at(executor, query.keys.front(), arguments.text("at"))
                     : get_records(executor.client(), query, read_timeout(executor, arguments));
    if (!found) return std::unexpected(found.error());
    if (!arguments.has("at"))
      for (const Change& change : found->changes)
        executor.observed().add_read(change, found->at, arguments.texts("field"));
    found->changes.front() = requested_elements(arguments, found->changes.front());
    if (request.take_records) request.take_records(found->changes);
    if (arguments.has("key"))
      return record_reply(found->changes.front(), arguments.texts("field"), found->at);
    for (const Change& change : found->changes) records.push_back(record_json(change));
    if (!first.epoch) first = found->at;
    if (found->changes.size() >= query.keys.size())
      return Reply{Json::object({{"cursor", to_text(first)}, {"records", std::move(records)}})};
    // Large values do not fit in one reply.
    query.keys.erase(query.keys.begin(), query.keys.begin() + std::ssize(found->changes));
  }
}

Result<Reply> call_list(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  std::uint64_t left = arguments.has("limit") ? arguments.natural("limit") : UINT64_MAX;
  const KeyScan scan = requested_scan(arguments);
  const bool keys_only = arguments.flag("keys_only");
  Json::Array records;
  Cursor at;  // of the first page, so that its delta includes what was written between the pages
  bool more = false;
  Key last;
  Observed& observed = executor.observed();
  const auto add_page = [&](const QueryResult& page) {
    if (!at.epoch) at = page.at;
    const std::span changes(page.changes.data(), std::min<std::size_t>(left, page.changes.size()));
    left -= changes.size();
    more = changes.size() < page.changes.size();
    if (!changes.empty()) last = changes.back().key;
    if (!keys_only && !request.agent.empty()) {
      if (!observed.listing) observed.listing = {scan, {}, at};
      if (more) observed.listing->last = last;
      for (const Change& change : changes) observed.add_read(change, page.at);
    }
    if (request.take_records) return request.take_records(changes) && !more;
    for (const Change& change : changes)
      records.push_back(keys_only ? key_json(change.key) : record_json(change));
    return !more;
  };
  // One key beyond the limit shows whether there are more.
  const auto page_size = static_cast<std::uint32_t>(left < UINT32_MAX ? left + 1 : 0);
  const ListQuery query{.glob = scan.glob,
                        .after = scan.after,
                        .limit = page_size,
                        .at_least = Revision(arguments.natural("at_least")),
                        .reverse = scan.reverse,
                        .escaped = scan.escaped,
                        .keys_only = keys_only};
  if (const auto valid =
          each_page(executor.client(), query, read_timeout(executor, arguments), add_page);
      !valid)
    return std::unexpected(valid.error());
  Reply reply{};
  reply.body.set("cursor", to_text(at)).set("records", std::move(records));
  if (arguments.has("limit")) reply.body.set("more", more);
  return reply;
}

void observe_changes(Observed& observed, const RequestClient::Delta& delta,
                     const std::string& prefix) {
  for (const Change& change : delta.changes) observed.add_read(change, delta.to);
  // The whole state also shows which keys are absent.
  if ((delta.snapshot || !delta.from.revision) && !has_wildcard(prefix))
    observed.listing = {{prefix + '*'}, {}, delta.to};
}

// Returns the pages together, without their changes.
Result<RequestClient::Delta> stream_changes(ClientExecutor& executor, const Request& request,
                                            const Cursor& since) {
  const Arguments& arguments = request.arguments;
  std::optional<RequestClient::Delta> all;
  bool restarted = false;
  const auto take = [&](RequestClient::Delta page) {
    restarted = all && (page.reset || page.snapshot);
    if (restarted) return false;
    const bool taken = request.take_records(std::exchange(page.changes, {}));
    if (!all)
      all = RequestClient::Delta{page.from, {}, page.snapshot, page.reset, page.text, {}, 0, {}};
    all->to = page.to;
    all->bytes += page.bytes;
    return taken;
  };
  const Status read = executor.client().each_delta_page(
      since, arguments.text("prefix"), arguments.flag("or_snapshot"),
      executor.options().timeout_millis, backlog_base(arguments.text("since")), take);
  if (!read) return std::unexpected(read.error());
  if (restarted)
    return failed(Code::kStale,
                  "the swarm's history or access rules changed during the read; discard the "
                  "output, and run this again");
  return *std::move(all);
}

Result<RequestClient::Delta> fetch_changes(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  const auto since = executor.client().parse_cursor(arguments.text("since"), /*resumes=*/true);
  if (!since) return std::unexpected(since.error());
  if (request.takes_pages) return stream_changes(executor, request, *since);
  return executor.client().delta(*since, arguments.text("prefix"), arguments.flag("or_snapshot"),
                                 executor.options().timeout_millis, request.page,
                                 backlog_base(arguments.text("since")));
}

Result<Reply> call_changes(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  const SessionId session = executor.client().welcome().session;
  auto delta = fetch_changes(executor, request);
  // The cursor was refused under the rules and epochs of a session that had ended.
  if (delta && !delta->text.empty() && executor.client().welcome().session != session &&
      (delta->reset || !request.takes_pages))
    delta = fetch_changes(executor, request);
  if (!delta) return std::unexpected(delta.error());
  Json out;
  const Welcome& reader = executor.client().welcome();
  const Cursor to = bind_to_rules(delta->to, reader);
  const bool same_epoch = delta->from.epoch == delta->to.epoch;
  out.set("from", to_text(same_epoch ? bind_to_rules(delta->from, reader) : delta->from));
  out.set("to", to_text(to));
  if (to.epoch != delta->to.epoch) out.set("epoch", to_hex(delta->to.epoch.value()));
  out.set("snapshot", delta->snapshot).set("reset", delta->reset);
  if (!delta->text.empty()) out.set("text", delta->text);
  if (delta->rest) out.set("rest", delta->rest->value());
  Json::Array changes;
  if (request.take_records) {
    request.take_records(delta->changes);
  } else {
    for (const Change& change : delta->changes) changes.push_back(change_json(change));
  }
  if (!delta->reset && !request.page && !request.agent.empty())
    observe_changes(executor.observed(), *delta, arguments.text("prefix"));
  out.set("bytes", delta->bytes).set("changes", std::move(changes));  // the list comes last
  return Reply{std::move(out), delta->reset ? Code::kStale : Code::kCommitted, delta->text};
}

}  // namespace

std::vector<Operation> read_rows() {
  using enum ParameterType;
  const Parameter at_least{"at_least", kNatural, "--at-least REVISION", "Wait for this revision"};
  const Parameter timeout{"timeout", kDuration, "", "How long to wait for that revision"};
  return {
      {.name = "get",
       .command = "state get",
       .summary = "Read a value",
       .parameters =
           {Parameter{"key", kKey, "KEY", "Key name"}.required_on_cli(),
            {"keys", kKeys, "", "Several keys, instead of one"},
            field_parameter(),
            {"elements", kElements, "--element ELEMENT",
             "Of a set, return only these elements, if it has them"},
            {"at", kCursor, "--at REVISION", "Read the value as it was at this revision"},
            Parameter{
                "file", kString, "--output FILE",
                "Save the value in this file, or - to print it; an interrupted download continues"}
                .cli_only(),
            at_least,
            timeout},
       .example = R"({"key":"plan"})",
       .cli_example = "plan",
       .build = build_get,
       .call = call_get,
       .reads_replica = true},
      {.name = "list",
       .command = "state ls",
       .summary = "List keys",
       .parameters = {{"glob", kString, "GLOB",
                       "Key pattern: * matches any text, including '/'; ? matches one byte"},
                      Parameter{"long", kFlag, "-l,--long",
                                "Also show version, type, writer and value"}
                          .cli_only(),
                      {"after", kString, "--after KEY", "Start after this key"},
                      {"limit", kPositive, "--limit N", "Maximum number of keys"},
                      {"reverse", kFlag, "--reverse", "List in descending order"},
                      {"keys_only", kFlag, "--keys-only", "Leave out the values"},
                      {"escape", kFlag, "--escape",
                       "A backslash in the pattern escapes *, ? or itself"},
                      at_least,
                      timeout},
       .example = R"({"glob":"job/*"})",
       .cli_example = "'job/*' --long",
       .build = build_read,
       .call = call_list,
       .size_limit = "limit",
       .paging = Paging::kKeys,
       .reads_replica = true},
      {.name = "changes",
       .command = "delta",
       .summary = "List the changes since a cursor",
       .parameters = {Parameter{
                          "since", kCursor, "--since CURSOR",
                          "EPOCH@REVISION, or a revision of the current epoch; 0 lists all keys"}
                          .required_on_cli()
                          .defaults_to(0),
                      Parameter{"prefix", kString, "--prefix TEXT", "Only keys with this prefix"}
                          .may_be_empty(),
                      {"or_snapshot", kFlag, "--or-snapshot",
                       "Return the whole state if the changes are no longer available"}},
       .example = R"({"since":1})",
       .cli_example = "--since 1",
       .call = call_changes,
       .touches = touches::named_keys,
       .paging = Paging::kChanges},
  };
}

}  // namespace waggle::cli
