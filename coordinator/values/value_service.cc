#include "coordinator/values/value_service.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/bytes.h"
#include "coordinator/admission/claim_rights.h"
#include "protocol/storage/store_reads.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

constexpr std::int64_t kUploadReservedMillis = std::int64_t{10} * 60'000;
constexpr std::int64_t kUnreservedUploadMillis = std::int64_t{50} * 60'000;
constexpr std::size_t kUploadsMax = side_table(AuxTable::kUploads).entries;
constexpr std::int64_t kQueuedRetryMillis = 100;
// The newest chunks are in the write-ahead log too.
constexpr std::uint64_t kStoredTwiceBytes = std::uint64_t{32} << 20;
constexpr std::string_view kUploading = "a large value is being uploaded";
// Ends the key of the row that has an upload's ContentCheck.
constexpr char kCheckRowSuffix = 'c';

struct UploadRow {
  std::int64_t reserved_until = 0;
  std::string received;  // a stub
};

void layout(Fields& fields, UploadRow& row) {
  fields.signed_number(row.reserved_until);
  fields.rest(row.received);
}

AgentId uploader_of(const Session& session) {
  return session.who != nullptr ? session.who->agent : AgentId();
}

}  // namespace

bool asks_for_upload(const Outcome& outcome) {
  return outcome.code == Code::kUnavailable && outcome.text == kUploading;
}

// ---- uploads -----------------------------------------------------------------------------------

void ValueService::on_upload(const Session& session, const UploadRequest& request) {
  const UploadName name{request.key, uploader_of(session), request.token};
  const Status allowed = check_upload(session, request);
  // One that has outgrown the limit would only take up room.
  if (const auto found = uploads_.find(name);
      !allowed && allowed.error().code == Code::kRejected && found != uploads_.end() &&
      found->second.received.same_value(request.before) &&
      request.before.size % kValueChunkBytes == 0 && step_.may_delete())
    abandon(found);
  const Result<Stub> received =
      allowed ? append(session, name, request) : std::unexpected(allowed.error());
  if (allowed && !received && received.error().code != Code::kRejected)
    note_lack_of_room(ledger_.capacity(), session, gate_.claims());
  if (!received)
    return step_.send_error(session, request.request, received.error().code, received.error().text);
  step_.send(session.peer, make_message(UploadResult{session.id, request.request, *received}));
}

// The put is checked again when it arrives. This spares its sender a long upload in vain.
Status ValueService::check_upload(const Session& session, const UploadRequest& request) const {
  if (Violation text = access_.check(session, Act::kWrite, request.key.value()))
    return failed(Code::kDenied, *std::move(text));
  const std::uint64_t size = std::max(request.total, request.before.size + request.bytes.size());
  if (request.bytes.empty() || request.before.size % kValueChunkBytes != 0 ||
      size > kStoredValueBytes)
    return failed(Code::kRejected, "an upload takes whole chunks, and at most 1 GiB");
  const Register large =
      to_register({request.before.content, std::max<std::uint64_t>(size, limits::kValueBytes + 1)});
  if (auto refusal = gate_.check({}, Candidate::of(request.key, large));
      refusal && refusal->reason != Reason::kClaimed)
    return failed(refusal->code, std::move(refusal->text));
  return {};
}

Status ValueService::check_room(Purpose purpose, const Key& key, std::uint64_t arrived,
                                std::uint64_t total) {
  const std::uint64_t rest = total - std::min(total, arrived);
  if (Violation text = make_room(rest, margin_for(purpose, key, std::max(total, arrived))))
    return failed(Code::kOverloaded, *std::move(text));
  // The disk is measured only now and then, so a value of unknown size must stop in good time.
  std::uint64_t margin = total == 0 ? arrived : 0;
  if (arrived == 0) margin = total;
  const std::uint64_t needed = rest + std::min(margin, kStoredTwiceBytes);
  if (needed <= step_.disk_room() ||
      (purpose == Purpose::kProgress && needed <= step_.progress_room()))
    return {};
  return failed(Code::kUnavailable,
                fmt::format("the coordinator's disk has no room for '{}': the upload needs {} MiB "
                            "beyond the reserve, and {} MiB are free",
                            key.value(), ((needed - 1) >> 20) + 1, step_.disk_room() >> 20));
}

Result<Stub> ValueService::append(const Session& session, const UploadName& name,
                                  const UploadRequest& request) {
  const auto found = uploads_.find(name);
  const ContentType content = request.before.content;
  Upload upload =
      found != uploads_.end() ? found->second : Upload{{content}, 0, ContentCheck(content)};
  const bool continues = upload.received.same_value(request.before);
  if (!continues && (found != uploads_.end() || request.total == 0)) return upload.received;
  const std::uint64_t size = std::max(request.total, request.before.size + request.bytes.size());
  const Purpose purpose = continues && upload.purpose ? *upload.purpose : purpose_of(session);
  if (auto later = admit(purpose, request.key, size)) return failed(later->code, later->text);
  upload.purpose = purpose;
  upload.reserved_until = step_.wall_millis() + kUploadReservedMillis;
  if (found != uploads_.end()) found->second = upload;
  Status fits = check_room(purpose, request.key, upload.received.size, request.total);
  if (fits && !continues) return upload.received;  // its sender has only asked
  if (Violation text = fits
                           ? make_room(request.bytes.size(), margin_for(purpose, request.key, size))
                           : std::nullopt)
    fits = failed(Code::kOverloaded, *std::move(text));
  if (const Status valid = fits ? upload.check.add(request.bytes) : fits; !valid) {
    if (found != uploads_.end()) abandon(found);  // it would only take up room
    return std::unexpected(valid.error());
  }
  if (found == uploads_.end()) {
    const auto last_use = [](const auto& one) { return one.second.reserved_until; };
    if (uploads_.size() >= kUploadsMax) abandon(std::ranges::min_element(uploads_, {}, last_use));
    upload.received.id = kUploadedId | step_.random().next();
  }
  const auto index = static_cast<std::uint32_t>(upload.received.size / kValueChunkBytes);
  upload.received.extend(request.bytes);
  ledger_.store_chunk(request.key, upload.received.id, index, request.bytes);
  uploaded_ += request.bytes.size();
  store(name, upload);
  return uploads_.insert_or_assign(name, upload).first->second.received;
}

Purpose ValueService::purpose_of(const Session& session) const {
  return works_on_task(session, gate_.claims(), std::nullopt) ? Purpose::kProgress
                                                              : Purpose::kNewWork;
}

std::uint64_t ValueService::bytes_of(const Key& key) const {
  return stub_of(register_in(ledger_.find(key).get())).value_or(Stub{}).size;
}

std::uint64_t ValueService::margin_for(Purpose purpose, const Key& key, std::uint64_t size) const {
  if (size > bytes_of(key)) return margin_of(quota(), purpose);
  return margin_of(quota(), Purpose::kProgress) + bytes_of(key);
}

// With a disk, an upload adds nothing to the state until its put, which is judged on its own.
std::optional<Outcome> ValueService::admit(Purpose purpose, const Key& key, std::uint64_t size) {
  const bool adds = step_.options().level == Level::kMemory && size > bytes_of(key);
  return ledger_.capacity().admit(purpose, adds ? static_cast<std::int64_t>(size) : 0);
}

Violation ValueService::make_room(std::uint64_t more, std::uint64_t margin) {
  if (bytes() + more <= quota()) return std::nullopt;
  const auto is_idle = [this](const Upload& one) {
    return one.reserved_until <= step_.wall_millis();
  };
  std::uint64_t needed = bytes() + more;
  for (const auto& [name, upload] : uploads_) needed -= is_idle(upload) ? upload.received.size : 0;
  if (needed <= quota() + margin) {
    for (auto upload = uploads_.begin(); upload != uploads_.end() && bytes() + more > quota();)
      upload = is_idle(upload->second) ? abandon(upload) : std::next(upload);
    return std::nullopt;
  }
  return fmt::format(
      "the swarm's detached values and unfinished uploads would have {} bytes, and at most {} are "
      "allowed; {}, or raise limits.{}",
      needed, quota(), kHowToMakeRoom,
      quota() < step_.options().detached_bytes_max ? "state_bytes_max" : "detached_bytes_max");
}

void ValueService::store(const UploadName& name, const Upload& upload) {
  const std::string key = encode_fields(name);
  const UploadRow row{upload.reserved_until, to_register(upload.received).bytes};
  ledger_.tables().put(AuxTable::kUploads, key, encode_fields(row));
  if (upload.check.is_needed())
    ledger_.tables().put(AuxTable::kUploads, key + kCheckRowSuffix, upload.check.save());
}

void ValueService::restore() {
  ledger_.tables().restore_bytes(
      AuxTable::kUploads, [this](const std::string& key, const std::string& bytes) {
        const Result<UploadName> name = decode_fields<UploadName>(key);
        if (!name) return false;
        // The row of its check comes second, if it has one.
        const bool is_check = key == encode_fields(*name) + kCheckRowSuffix;
        if (!is_check) {
          const UploadRow row = decode_fields<UploadRow>(bytes).value_or(UploadRow());
          const std::optional<Stub> received = decode_stub(row.received);
          if (!received) return false;
          uploaded_ += received->size;
          uploads_.emplace(*name, Upload{*received, row.reserved_until, ContentCheck()});
        }
        const auto found = uploads_.find(*name);
        if (found == uploads_.end()) return false;
        Upload& upload = found->second;
        upload.check =
            ContentCheck::load(upload.received.content, upload.received.size, is_check ? bytes : "")
                .value_or(ContentCheck());
        return true;
      });
}

ValueService::Uploads::iterator ValueService::forget(Uploads::iterator upload) {
  uploaded_ -= upload->second.received.size;
  const std::string key = encode_fields(upload->first);
  ledger_.tables().erase(AuxTable::kUploads, key);
  ledger_.tables().erase(AuxTable::kUploads, key + kCheckRowSuffix);
  return uploads_.erase(upload);
}

ValueService::Uploads::iterator ValueService::abandon(Uploads::iterator upload) {
  const Key& key = upload->first.key;
  const Stub& received = upload->second.received;
  // No history needs its bytes, unless a put in this group has taken it over.
  if (bound_)
    ledger_.note_dropped(key, received);
  else
    step_.rows().emplace_back(ReleaseRow{ledger_.id(), {}, {{key, received.id, received.size}}});
  return forget(upload);
}

void ValueService::sweep() {
  if (!step_.may_delete()) return;
  const auto is_hopeless = [this](const Upload& one) {
    // On a low disk, an upload that cannot finish would block the writes of every swarm.
    return step_.wall_millis() - one.reserved_until >= kUnreservedUploadMillis ||
           !ledger_.capacity().has_disk_for(one.purpose.value_or(Purpose::kNewWork));
  };
  for (auto upload = uploads_.begin(); upload != uploads_.end();)
    upload = is_hopeless(upload->second) ? abandon(upload) : std::next(upload);
}

void ValueService::on_clear() {
  while (!uploads_.empty()) abandon(uploads_.begin());
}

void ValueService::on_purged(const Key& key) {
  auto upload = uploads_.lower_bound({key, {}, 0});
  while (upload != uploads_.end() && upload->first.key == key) upload = forget(upload);
}

// ---- references --------------------------------------------------------------------------------

ValueService::UploadRange ValueService::uploads_of(const Session& session, const Key& key) {
  return {uploads_.lower_bound({key, uploader_of(session), 0}),
          uploads_.upper_bound({key, uploader_of(session), UINT64_MAX})};
}

std::optional<std::uint64_t> ValueService::find_id(const Session& session, const Key& key,
                                                   const Stub& stub) {
  for (const auto& [name, upload] : uploads_of(session, key))
    if (upload.received.same_value(stub)) return upload.received.id;
  // Otherwise the answer would tell a writer what the key holds.
  if (!session.rights->allows(Act::kRead, key.value())) return std::nullopt;
  const std::optional<Stub> current = stub_of(register_in(ledger_.find(key).get()));
  return current && current->same_value(stub) ? std::optional(current->id) : std::nullopt;
}

Outcome ValueService::await_upload(const Session& session, const Key& key, const Stub& stub) {
  if (stub.size > quota())
    return ledger_.refusal(key, Code::kRejected, Reason::kStateFull,
                           fmt::format("the value for '{}' has {} bytes, but the swarm's detached "
                                       "values may have only {} in all",
                                       key.value(), stub.size, quota()));
  std::uint64_t arrived = 0;
  for (const auto& [name, upload] : uploads_of(session, key))
    if (upload.reserved_until > step_.wall_millis())
      arrived = std::max(arrived, std::min(upload.received.size, stub.size));
  const Purpose purpose = purpose_of(session);
  if (auto refusal = admit(purpose, key, stub.size)) return *std::move(refusal);
  Outcome later = ledger_.unchanged();
  if (Status fits = check_room(purpose, key, arrived, stub.size); !fits) {
    later.code = fits.error().code;
    later.reason = later.code == Code::kOverloaded ? Reason::kStateFull : Reason::kDiskFull;
    later.text = std::move(fits.error().text);
  } else {
    later.code = Code::kUnavailable;
    later.retry_millis = kQueuedRetryMillis;  // starts the upload
    later.text = kUploading;
  }
  return later;
}

std::optional<Outcome> ValueService::bind(const Session& session, Mutation& mutation) {
  for (Entry& entry : mutation.entries) {
    const std::optional<Stub> stub = stub_of(entry.op);
    if (!stub) continue;
    const std::optional<std::uint64_t> id = find_id(session, entry.key, *stub);
    if (!id && !stub->queued)
      return ledger_.refusal(
          entry.key, Code::kRejected, Reason::kBaseLost,
          fmt::format(
              "the value for '{}' was not uploaded, or its upload has expired; put it again",
              entry.key.value()));
    if (!id) return await_upload(session, entry.key, *stub);
    std::get<PutOp>(entry.op).bytes =
        to_register({stub->content, stub->size, stub->hash, *id}).bytes;
    entry.signature.reset();  // it covers the stub, not the value
    bound_ = true;
  }
  for (const Entry& entry : mutation.entries) {
    const std::optional<Stub> stub = stub_of(entry.op);
    for (auto& [name, upload] : uploads_of(session, entry.key)) {
      if (!stub || upload.received.id != stub->id) continue;
      upload.reserved_until = step_.wall_millis();
      store(name, upload);
      if (Status whole = upload.check.finish(); !whole)
        return ledger_.refusal(entry.key, Code::kRejected, Reason::kInvalid,
                               std::move(whole.error().text));
    }
  }
  return std::nullopt;
}

bool ValueService::is_used(const Key& key, std::uint64_t id) const {
  const auto refers = [&](const Register* value) {
    return std::ranges::count(stubs_in(key.value(), value), id, &Stub::id) > 0;
  };
  const ParkedConflict* const parked = conflicts_.of_key(key);
  return refers(register_in(ledger_.find(key).get())) ||
         (parked != nullptr && std::ranges::any_of(parked->sides, [&](const ConflictSide& side) {
            return side.value && refers(&*side.value);
          }));
}

void ValueService::release_unused() {
  std::vector<ReleasedValue> dropped = ledger_.take_dropped();
  if (std::exchange(bound_, false)) {
    for (auto upload = uploads_.begin(); upload != uploads_.end();) {
      const std::uint64_t id = upload->second.received.id;
      const bool taken_over =
          is_used(upload->first.key, id) || std::ranges::count(dropped, id, &ReleasedValue::id) > 0;
      upload = taken_over ? forget(upload) : std::next(upload);
    }
  }
  std::erase_if(dropped, [this](const ReleasedValue& one) { return is_used(one.key, one.id); });
  if (!dropped.empty())
    step_.rows().emplace_back(ReleaseRow{ledger_.id(), ledger_.head(), std::move(dropped)});
}

std::size_t ValueService::on_request(const Session& session, ValueRequest request) {
  std::size_t bytes = 0;
  for (auto& [key, stub, index] : request.chunks) {
    if (Violation text = filter_.check_read(session, key)) {
      step_.send_error(session, request.request, Code::kDenied, *std::move(text));
      return 0;
    }
    // The sender's own put, of which it has not received the record yet.
    if (stub.id == 0) stub.id = find_id(session, key, stub).value_or(0);
    bytes += stub.large() ? kValueChunkBytes : stub.size;
  }
  step_.emit(SendValues{session.peer, ledger_.id(), make_message(std::move(request))});
  return std::min(bytes, kValueResultBytes);
}

}  // namespace waggle::coord
