// A SwarmAgent's writes, and the waits for their outcomes.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/writing/write_start.h"
#include "base/element.h"
#include "base/limits.h"
#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/conversion/application_code.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/writes.h"
#include "protocol/writes/shape.h"
#include "resolver/update.h"

namespace waggle {
namespace {

// What the caller's function makes, be it a failure or thrown.
Result<std::vector<Entry>> entries_made(
    const std::function<Expected<WriteGroup>(const StateItem&)>& make, const StateItem& item) {
  const InCallback in_callback;
  const auto made = call_application([&] { return make(item); });
  if (!made) return failed(Code::kRejected, "the update callback threw: " + made.error().text);
  const Expected<WriteGroup>& group = *made;
  if (group && item.stub && replaces_with_put(*group, item.key)) return value_not_loaded(item.key);
  if (group) return entries_of(*group, /*store=*/nullptr);  // unused in a callback
  return failed(static_cast<Code>(group.error().code), group.error().text);
}

std::vector<KeptWrite> kept_writes(const RefusedListed& listed) {
  std::vector<KeptWrite> writes;
  for (const KeptRefusal& write : listed.writes) {
    writes.push_back({write.number, {}, to_result(write.settled.outcome), write.obstacle});
    for (const auto& [key, verb] : write.operations) writes.back().keys.push_back(key.value());
  }
  return writes;
}

}  // namespace

Result<WriteCommand> SwarmAgent::Parts::prepare_write(const WriteGroup& group) {
  std::shared_ptr<WriteStart> start;
  Result<std::vector<Entry>> entries = entries_of(group, [&](const Key& key, ValueSource source) {
    if (!start) desk->announce(start = start_write(group.parts().entries));
    return runtime->store_value(key, std::move(source), kUploadSilence.count());
  });
  if (!entries) return std::unexpected(std::move(entries.error()));
  if (Status safe = desk->unloaded().admit({}, group); !safe)
    return std::unexpected(std::move(safe.error()));
  return WriteCommand{.request = {}, .entries = *std::move(entries), .start = std::move(start)};
}

Expected<WriteTicket> SwarmAgent::write(const WriteGroup& group) {
  Result<WriteCommand> command = parts_->prepare_write(group);
  if (!command) return failure_of(command);
  return parts_->post_write(*std::move(command));
}

Expected<WriteTicket> SwarmAgent::patch(std::string_view key, std::string_view patch,
                                        PatchRule rule) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  const Result<PatchForm> form = patch_form_of(patch);
  if (!form) return failure_of(form);
  const Expect expect = rule == PatchRule::kUnchanged ? Expect(ExpectUnchanged{}) : Expect();
  return parts_->post_write(
      patch_command({Key(key), expect, {}, {}}, std::string(patch), rule == PatchRule::kUnchanged),
      {}, patch.size());
}

Expected<WriteTicket> SwarmAgent::update(
    std::string_view key, std::function<Expected<WriteGroup>(const StateItem&)> make) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  UpdateCommand command{{}, Key(key), [key = Key(key), make = std::move(make)](const Record* now) {
                          return entries_made(make, to_item(key, now));
                        }};
  command.shows_value = true;
  return parts_->post_write(std::move(command));
}

Expected<WriteTicket> SwarmAgent::append(const std::string& key, std::vector<std::string> field,
                                         std::vector<std::string> inserted, ItemType type) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  std::size_t bytes = 0;
  for (std::string& element : inserted) {
    if (type == ItemType::kList) element = string_element(std::move(element));
    bytes += element.size();
  }
  return parts_->post_write(
      UpdateCommand{{},
                    Key(key),
                    [key = Key(key), field = std::move(field), inserted = std::move(inserted),
                     type](const Record* standing) -> Result<std::vector<Entry>> {
                      Op op = append_op(standing, field, inserted, static_cast<ValueType>(type));
                      return std::vector{Entry{key, {}, std::move(op), {}}};
                    },
                    /*fence=*/{},
                    /*retry=*/false,
                    /*shows_value=*/false,
                    /*appends=*/true},
      {}, bytes);
}

Expected<WriteTicket> SwarmAgent::write_ephemeral(const std::string& key,
                                                  std::optional<ContentKind> content,
                                                  std::string bytes) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  if (bytes.size() > limits::kEphemeralValueBytes)
    return failure(StatusCode::kRejected,
                   fmt::format("an ephemeral value is limited to {} bytes, got {}",
                               limits::kEphemeralValueBytes, bytes.size()));
  EphemeralCommand command;
  command.key = Key(key);
  if (content) command.value = Register{static_cast<ContentType>(*content), std::move(bytes)};
  return parts_->post_write(std::move(command));
}

Expected<WriteTicket> SwarmAgent::put(std::string_view key, std::string_view text) {
  return write(WriteGroup().put(key, text));
}
Expected<WriteTicket> SwarmAgent::put_json(std::string_view key, std::string_view json) {
  return write(WriteGroup().put_json(key, json));
}
Expected<WriteTicket> SwarmAgent::put_bytes(std::string_view key, std::string_view bytes) {
  return write(WriteGroup().put_bytes(key, bytes));
}
Expected<WriteTicket> SwarmAgent::put_stream(std::string_view key, std::istream& in,
                                             ContentKind content) {
  return write(WriteGroup().put_stream(key, in, content));
}
Expected<WriteTicket> SwarmAgent::incr(std::string_view key, std::int64_t amount) {
  return write(WriteGroup().incr(key, amount));
}
Expected<WriteTicket> SwarmAgent::add(std::string_view key, std::string_view element) {
  return write(WriteGroup().add(key, element));
}
Expected<WriteTicket> SwarmAgent::remove(std::string_view key, std::string_view element) {
  return write(WriteGroup().remove(key, element));
}
Expected<WriteTicket> SwarmAgent::erase(std::string_view key) {
  return write(WriteGroup().erase(key));
}

Expected<WriteResult> SwarmAgent::wait(WriteTicket ticket, std::chrono::milliseconds timeout) {
  if (Expected<void> may = may_block("wait()"); !may) return std::unexpected(may.error());
  return parts_->desk->wait_write(RequestId(ticket.number), deadline_after(timeout));
}

Expected<WriteResult> SwarmAgent::commit(const WriteGroup& group,
                                         std::chrono::milliseconds timeout) {
  return parts_->commit(group, timeout);
}

Expected<WriteResult> SwarmAgent::Parts::commit(const WriteGroup& group,
                                                std::chrono::milliseconds timeout,
                                                const std::stop_token& stop) {
  constexpr std::chrono::milliseconds kStopPoll{100};
  if (Expected<void> may = may_block("commit()"); !may) return std::unexpected(may.error());
  Result<WriteCommand> command = prepare_write(group);
  if (!command) return failure_of(command);
  const RequestId request = runtime->next_request();
  // However many others are answered before this thread runs again.
  const AgentDesk::Kept kept(*desk, request);
  const Expected<WriteTicket> ticket = post_write(*std::move(command), request);
  if (!ticket) return std::unexpected(ticket.error());
  send_waiting_writes();
  for (const auto end = deadline_after(timeout);;) {
    const auto next = stop.stop_possible() ? std::min(end, deadline_after(kStopPoll)) : end;
    Expected<WriteResult> result = desk->wait_write(request, next);
    if (result || result.error().write || result.error().code != StatusCode::kTimeout ||
        next == end || stop.stop_requested())
      return result;
  }
}

Expected<void> SwarmAgent::flush(std::chrono::milliseconds timeout) {
  if (Expected<void> may = may_block("flush()"); !may) return may;
  parts_->send_waiting_writes();
  const Expected<void> answered = parts_->desk->wait_all_writes(deadline_after(timeout));
  return answered ? parts_->desk->check_refusals() : answered;
}

Expected<void> SwarmAgent::wait_stored(std::chrono::milliseconds timeout) {
  if (Expected<void> may = may_block("wait_stored()"); !may) return may;
  const Expected<void> stored = parts_->desk->wait_stored(deadline_after(timeout));
  return stored ? parts_->desk->check_refusals() : stored;
}

Expected<std::vector<KeptWrite>> SwarmAgent::refused_writes() {
  return parts_->ask_for<RefusedListed>(RefusedCommand{}, "refused_writes()")
      .transform(kept_writes);
}

Expected<std::vector<KeptWrite>> SwarmAgent::resend_refused(std::optional<std::uint64_t> number) {
  // Number 0 would send all.
  const RefusedCommand command{.request = {},
                               .resend = number == 0U ? UINT64_MAX : number.value_or(0)};
  return parts_->ask_for<RefusedListed>(command, "resend_refused()").transform(kept_writes);
}

Expected<void> SwarmAgent::dismiss_refused(std::uint64_t number) {
  // Number 0 would list them.
  const auto done = parts_->ask_for<RefusedListed>(
      RefusedCommand{{}, number != 0 ? number : UINT64_MAX}, "dismiss_refused()");
  if (!done) return std::unexpected(done.error());
  return {};
}

}  // namespace waggle
