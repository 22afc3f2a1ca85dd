#pragma once

// The compact form of a submit's mutations. Each is written as its difference from the one before,
// and the coordinator decodes them one batch at a time into buffers that it reuses. In the
// encodings of base/bytes.h:
//
//   mutations := count incarnation(8) mutation*
//   mutation  := seq_increase signed_hlc_change flags [RemoteWrite]
//                [resent_epoch(8) resent_revision]
//                [epoch(8) seen heard] [count incarnation(8)*] [fence] [task token swarm]
//                signed_own_seq_change* count entry*
//   entry     := flags key op [expect] [count {name text}*] [signature(64)] [seen] [details]
//
// A put of a register is content(1) and its bytes; other operations are as in crdt/op_bytes.h.
// Agents store their acknowledged writes in this form, so it can grow only by new flags.

#include <array>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "protocol/messages/writes.h"

namespace waggle {

// The mutations have one incarnation and rising sequence numbers.
[[nodiscard]] std::string pack_mutations(const std::vector<Mutation>& mutations);

// Reads the mutations of a submit in either form. The submit must outlive it.
class MutationReader {
 public:
  // Buffers that can serve one reader after another.
  using Buffers = std::array<Mutation, 16>;

  MutationReader(const Submit& submit, Buffers& buffers);

  // The next mutations, which are valid until the next call. Empty at the end and after an error.
  // Packed mutations have passed check_mutation().
  [[nodiscard]] std::span<const Mutation> next();
  // Fails if the packed bytes that were read so far are malformed.
  [[nodiscard]] const Status& status() const { return status_; }

 private:
  void read_header();
  void read(Mutation& mutation);
  void read(Entry& entry);
  void read_op(std::uint8_t form, Op& op);

  std::span<const Mutation> plain_;
  Buffers& buffers_;
  ByteReader in_;
  std::size_t left_ = 0;
  Mutation last_;  // without entries
  Status status_;
};

[[nodiscard]] std::size_t mutation_count(const Submit& submit);
// The incarnation and sequence number of the first one, if there is any.
[[nodiscard]] std::optional<OwnThrough> first_mutation(const Submit& submit);
[[nodiscard]] Result<std::vector<Mutation>> unpack_mutations(const Submit& submit);

}  // namespace waggle
