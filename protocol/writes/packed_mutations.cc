#include "protocol/writes/packed_mutations.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "base/limits.h"
#include "crdt/op_bytes.h"
#include "protocol/writes/conditions.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

// The numbers and bits below are on the wire, and agents store them.
constexpr std::uint8_t kNewCursor = 1;
constexpr std::uint8_t kNewIncarnations = 2;
constexpr std::uint8_t kNewFence = 4;
constexpr int kKindShift = 3;  // two bits for the MutationKind
constexpr std::uint8_t kKindMask = 3 << kKindShift;
constexpr std::uint8_t kResends = 32;
constexpr std::uint8_t kNewAttempt = 64;
constexpr std::uint8_t kRemote = 128;

enum PackedOp : std::uint8_t { kPackedPut, kPackedDelete, kPackedClear, kPackedOther };
constexpr std::uint8_t kPackedOpMask = 3;
constexpr std::uint8_t kHasConditions = 4;
constexpr std::uint8_t kHasMetadata = 8;
constexpr std::uint8_t kHasSignature = 16;
constexpr std::uint8_t kSawAbsent = 32;
constexpr std::uint8_t kHasSeen = 64;
constexpr std::uint8_t kHasBase = 128;
constexpr std::uint8_t kBaseOnline = 1;
constexpr std::uint8_t kBaseGiven = 2;
constexpr std::uint8_t kBaseOfDocument = 4;
constexpr std::uint8_t kBaseAfterOffer = 8;
constexpr std::uint8_t kBaseTargets = 16;
constexpr std::uint8_t kBaseExpires = 32;

// A larger buffer is freed instead of being reused.
constexpr std::size_t kReusedValueBytes = 4096;

constexpr std::uint8_t bit_if(bool condition, std::uint8_t bit) {
  return condition ? bit : 0;
}

PackedOp packed_form(const Op& op) {
  if (const auto* put = std::get_if<PutOp>(&op))
    return put->type == ValueType::kRegister ? kPackedPut : kPackedOther;
  if (const auto* deletion = std::get_if<DeleteOp>(&op))
    return deletion->purge ? kPackedOther : kPackedDelete;
  return std::holds_alternative<ClearOp>(op) ? kPackedClear : kPackedOther;
}

void pack_entry(ByteWriter& out, const Entry& entry) {
  // Stops compiling when Entry gains a field.
  const auto& [key, expect, op, metadata, signature, saw_absent, seen, dependencies, base,
               expires] = entry;
  const bool has_base = base != BaseDetails{} || expires;
  const bool conditional = expect.index() != 0 || !dependencies.empty();
  const PackedOp form = packed_form(op);
  out.number(form | bit_if(conditional, kHasConditions) | bit_if(!metadata.empty(), kHasMetadata) |
             bit_if(signature.has_value(), kHasSignature) | bit_if(saw_absent, kSawAbsent) |
             bit_if(static_cast<bool>(seen), kHasSeen) | bit_if(has_base, kHasBase));
  out.string(key.value());
  if (form == kPackedPut) {
    out.u8(std::to_underlying(std::get<PutOp>(op).content));
    out.string(std::get<PutOp>(op).bytes);
  } else if (form == kPackedOther) {
    out.string(encode_op(op));
  }
  if (conditional) write_conditions(out, entry);
  if (!metadata.empty()) out.number(metadata.size());
  for (const auto& [name, text] : metadata) {
    out.string(name);
    out.string(text);
  }
  if (signature) out.raw({reinterpret_cast<const char*>(signature->data()), signature->size()});
  if (seen) out.number(seen.value());
  if (!has_base) return;
  out.number(base.counted_at().value());
  out.number(base.own_put().value());
  out.number(bit_if(base.online, kBaseOnline) | bit_if(base.given.has_value(), kBaseGiven) |
             bit_if(!base.targets().empty(), kBaseTargets) |
             bit_if(base.of_document(), kBaseOfDocument) |
             bit_if(base.after_offer() != Hlc{}, kBaseAfterOffer) |
             bit_if(expires.has_value(), kBaseExpires));
  if (expires) out.signed_number(*expires);
  if (base.after_offer() != Hlc{}) out.fixed64(base.after_offer().bits);
  if (base.given) out.number(base.given->value());
  if (!base.targets().empty()) out.number(base.targets().size());
  for (const std::uint64_t hash : base.targets()) out.fixed64(hash);
}

void pack_mutation(ByteWriter& out, const Mutation& mutation, const Mutation& last) {
  const auto& [incarnation, seq, context, hlc, entries, fence, kind, resends, attempt, remote] =
      mutation;
  const auto& [epoch, seen, own_through, heard] = context;
  const Context& before = last.context;
  const bool cursor = epoch != before.epoch || seen != before.seen || heard != before.heard;
  const bool incarnations = !std::ranges::equal(own_through, before.own_through, {},
                                                &OwnThrough::incarnation, &OwnThrough::incarnation);
  out.number(seq.value() - last.seq.value());
  out.signed_number(static_cast<std::int64_t>(hlc.bits - last.hlc.bits));
  out.number(bit_if(cursor, kNewCursor) | bit_if(incarnations, kNewIncarnations) |
             bit_if(fence != last.fence, kNewFence) | std::to_underlying(kind) << kKindShift |
             bit_if(resends.has_value(), kResends) | bit_if(attempt != last.attempt, kNewAttempt) |
             bit_if(static_cast<bool>(remote), kRemote));
  if (remote) out.raw(encode_fields(remote));
  if (resends) {
    out.fixed64(resends->epoch.value());
    out.number(resends->revision.value());
  }
  if (cursor) {
    out.fixed64(epoch.value());
    out.number(seen.value());
    out.number(heard.value());
  }
  if (incarnations) {
    out.number(own_through.size());
    for (const OwnThrough& own : own_through) out.fixed64(own.incarnation.value());
  }
  if (fence != last.fence) out.number(fence.value());
  if (attempt != last.attempt) {
    out.string(attempt.task);
    out.number(attempt.token.value());
    out.number(attempt.swarm.value());
  }
  for (std::size_t i = 0; i < own_through.size(); ++i)
    out.signed_number(static_cast<std::int64_t>(
        own_through[i].seq.value() - (incarnations ? 0 : before.own_through[i].seq.value())));
  out.number(entries.size());
  for (const Entry& entry : entries) pack_entry(out, entry);
}

}  // namespace

std::string pack_mutations(const std::vector<Mutation>& mutations) {
  if (mutations.empty()) return {};
  ByteWriter out(std::min(mutations.size() * wire_size(mutations.front()), limits::kSubmitBytes));
  out.number(mutations.size());
  out.fixed64(mutations.front().incarnation.value());
  const Mutation none;
  const Mutation* last = &none;
  for (const Mutation& mutation : mutations)
    pack_mutation(out, mutation, *std::exchange(last, &mutation));
  return out.take();
}

MutationReader::MutationReader(const Submit& submit, Buffers& buffers)
    : plain_(submit.mutations), buffers_(buffers), in_("submit", submit.packed) {
  if (submit.packed.empty()) return;
  left_ = in_.number(limits::kWindow);
  last_.incarnation = Incarnation(in_.fixed64());
  if (left_ == 0) in_.fail("expected at least one mutation");
  if (in_.failed()) status_ = in_.finish();
}

std::span<const Mutation> MutationReader::next() {
  if (!plain_.empty()) {
    const std::span<const Mutation> first = plain_.first(std::min(plain_.size(), buffers_.size()));
    plain_ = plain_.subspan(first.size());
    return first;
  }
  std::size_t count = 0;
  for (; status_ && left_ > 0 && count < buffers_.size(); ++count) {
    read(buffers_[count]);
    if (--left_ == 0 || in_.failed()) status_ = in_.finish();
    if (status_) status_ = check_mutation(buffers_[count]);
  }
  return {buffers_.data(), status_ ? count : 0};
}

void MutationReader::read_header() {
  const std::uint64_t increase = in_.number(limits::kNumberMax - last_.seq.value());
  if (increase == 0) in_.fail("expected rising sequence numbers");
  last_.seq = Seq(last_.seq.value() + increase);
  last_.hlc.bits += static_cast<std::uint64_t>(in_.signed_number());
  const std::uint64_t flags = in_.number(kNewCursor | kNewIncarnations | kNewFence | kKindMask |
                                         kResends | kNewAttempt | kRemote);
  last_.kind = static_cast<MutationKind>((flags & kKindMask) >> kKindShift);
  last_.remote = {};
  if (Fields fields(in_); (flags & kRemote) != 0) layout(fields, last_.remote);
  last_.resends.reset();
  if ((flags & kResends) != 0)
    last_.resends = {Epoch(in_.fixed64()), Revision(in_.number(limits::kNumberMax))};
  Context& context = last_.context;
  if ((flags & kNewCursor) != 0) {
    context.epoch = Epoch(in_.fixed64());
    context.seen = Revision(in_.number());
    context.heard = Revision(in_.number());
  }
  if ((flags & kNewIncarnations) != 0) {
    context.own_through.assign(in_.number(limits::kOwnThrough), {});
    for (OwnThrough& own : context.own_through) own.incarnation = Incarnation(in_.fixed64());
  }
  if ((flags & kNewFence) != 0) last_.fence = FenceToken(in_.number(limits::kNumberMax));
  if ((flags & kNewAttempt) != 0) {
    last_.attempt.task = in_.string(limits::kIdBytes);
    last_.attempt.token = FenceToken(in_.number(limits::kNumberMax));
    last_.attempt.swarm = SwarmMark(in_.number());
  }
  for (OwnThrough& own : context.own_through)
    own.seq = Seq(own.seq.value() + static_cast<std::uint64_t>(in_.signed_number()));
}

void MutationReader::read(Mutation& mutation) {
  read_header();
  mutation.incarnation = last_.incarnation;
  mutation.seq = last_.seq;
  mutation.context = last_.context;
  mutation.hlc = last_.hlc;
  mutation.fence = last_.fence;
  mutation.kind = last_.kind;
  mutation.resends = last_.resends;
  mutation.attempt = last_.attempt;
  mutation.remote = last_.remote;
  mutation.entries.resize(in_.number(limits::kGroupEntries));
  for (Entry& entry : mutation.entries) read(entry);
}

void MutationReader::read(Entry& entry) {
  const auto flags = static_cast<std::uint8_t>(in_.number(2 * kHasBase - 1));
  entry.key.assign(in_.string(limits::kKeyBytes));
  read_op(flags & kPackedOpMask, entry.op);
  entry.expect.emplace<std::monostate>();
  entry.dependencies.clear();
  if ((flags & kHasConditions) != 0) read_conditions(in_, entry);
  if (!entry.metadata.empty()) entry.metadata.clear();
  if ((flags & kHasMetadata) != 0) {
    for (std::uint64_t left = in_.number(limits::kMetadataBytes); left > 0 && !in_.failed();
         --left) {
      const std::string_view name = in_.string(in_.remaining());
      if (!entry.metadata.emplace(name, in_.string(in_.remaining())).second)
        in_.fail("a metadata name appears twice");
    }
  }
  entry.signature.reset();
  if ((flags & kHasSignature) != 0)
    std::ranges::copy(in_.take(sizeof(Signature)), entry.signature.emplace().begin());
  entry.saw_absent = (flags & kSawAbsent) != 0;
  entry.seen = Revision((flags & kHasSeen) != 0 ? in_.number(limits::kNumberMax) : 0);
  entry.base = {};
  entry.expires_millis.reset();
  if ((flags & kHasBase) == 0) return;
  const BaseDetails::Positions positions{Revision(in_.number(limits::kNumberMax))};
  BaseDetails::Overwrite overwrite{Seq(in_.number(limits::kNumberMax))};
  const std::uint64_t base_flags = in_.number(kBaseOnline | kBaseGiven | kBaseOfDocument |
                                              kBaseAfterOffer | kBaseTargets | kBaseExpires);
  if ((base_flags & kBaseExpires) != 0) entry.expires_millis = in_.signed_number();
  entry.base.online = (base_flags & kBaseOnline) != 0;
  if ((base_flags & kBaseAfterOffer) != 0) overwrite.after_offer = {in_.fixed64()};
  if ((base_flags & kBaseGiven) != 0) entry.base.given = Revision(in_.number(limits::kNumberMax));
  BaseDetails::DocumentPart part{(base_flags & kBaseOfDocument) != 0};
  if ((base_flags & kBaseTargets) != 0) part.targets.resize(in_.count(sizeof(std::uint64_t)));
  for (std::uint64_t& hash : part.targets) hash = in_.fixed64();
  entry.base.describe(overwrite, std::move(part), positions);
}

void MutationReader::read_op(std::uint8_t form, Op& op) {
  if (form == kPackedPut) {
    auto* put = std::get_if<PutOp>(&op);
    if (put == nullptr || put->bytes.capacity() > kReusedValueBytes) put = &op.emplace<PutOp>();
    put->type = ValueType::kRegister;
    put->content = static_cast<ContentType>(in_.u8());
    put->bytes.assign(in_.string(limits::kValueBytes));
  } else if (form == kPackedDelete) {
    op = DeleteOp{};
  } else if (form == kPackedClear) {
    op = ClearOp{};
  } else if (Result<Op> other = decode_op(in_.string(2 * limits::kValueBytes))) {
    op = *std::move(other);
  } else {
    in_.fail(other.error().text);
  }
}

std::size_t mutation_count(const Submit& submit) {
  if (submit.packed.empty()) return submit.mutations.size();
  return ByteReader("submit", submit.packed).number(limits::kWindow);
}

std::optional<OwnThrough> first_mutation(const Submit& submit) {
  if (!submit.mutations.empty())
    return OwnThrough{submit.mutations.front().incarnation, submit.mutations.front().seq};
  if (submit.packed.empty()) return std::nullopt;
  ByteReader in("submit", submit.packed);
  (void)in.number();
  const OwnThrough first{Incarnation(in.fixed64()), Seq(in.number(limits::kNumberMax))};
  return in.failed() ? std::nullopt : std::optional(first);
}

Result<std::vector<Mutation>> unpack_mutations(const Submit& submit) {
  MutationReader::Buffers buffers;
  MutationReader reader(submit, buffers);
  std::vector<Mutation> mutations;
  for (auto next = reader.next(); !next.empty(); next = reader.next())
    mutations.insert(mutations.end(), next.begin(), next.end());
  if (!reader.status()) return std::unexpected(reader.status().error());
  return mutations;
}

}  // namespace waggle
