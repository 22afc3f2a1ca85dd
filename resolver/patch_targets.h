#pragma once

// The parts of a JSON document that a patch, or a put or removal of a field, replaces. Their hashes
// tell whether a position in an array still means what its writer saw.
//
// A target is a path of member names. If the path meets a value that is not an object, that whole
// value is the target, so an array stands for all of its positions.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/json/json_document.h"
#include "crdt/op.h"
#include "crdt/part_dates.h"
#include "crdt/small_types.h"

namespace waggle {

// True for a patch, and for a put or removal of a field.
[[nodiscard]] bool replaces_part(const Op& op);
// True for a JSON Patch, which alone can name positions.
[[nodiscard]] bool is_patch_list(const Op& op);

class PatchTargets {
 public:
  // A null `document` stands for an empty one. REQUIRES: replaces_part(op).
  PatchTargets(const Op& op, const Register* document);

  [[nodiscard]] const std::vector<std::uint64_t>& hashes() const { return hashes_; }
  // One hash of all targets, which is never 0. It is stored in outboxes.
  [[nodiscard]] std::uint64_t digest() const;
  // True if the operation names a position in an array whose hash is not the one in `seen`.
  [[nodiscard]] bool misses_position(const std::vector<std::uint64_t>& seen) const;
  // The arrays in which it names a position.
  [[nodiscard]] std::vector<PartPath> indexed_arrays() const;
  // What it writes, whatever the document holds. Sorted, and each only once.
  [[nodiscard]] std::vector<PartPath> named_parts() const;

  struct Target {
    std::size_t index;
    PartPath part;
    bool exists;
  };
  // The targets that have another value in the operation's `result`.
  [[nodiscard]] std::vector<Target> changed_in(const Register& result) const;
  // Sorted.
  [[nodiscard]] std::vector<std::string> pointers(const std::vector<Target>& targets) const;
  // The result without its changes of these. Nothing for a JSON Patch, which is atomic.
  [[nodiscard]] std::optional<Register> without(const std::vector<Target>& targets,
                                                const Register& result) const;

 private:
  using Path = std::vector<std::string>;
  struct Found {
    const Json* value;  // null: absent
    std::size_t depth;  // the number of names that lead to it
  };

  void add_patch(const PatchOp& patch);
  void add_members(const Json& patch, Path& path, std::size_t path_bytes, std::size_t& all_bytes);
  void add_operation(const Json& operation);
  [[nodiscard]] Found find(const Json& document, const Path& path) const;
  [[nodiscard]] bool is_position(const Path& path) const;
  [[nodiscard]] std::vector<std::uint64_t> hashes_in(const Json& document) const;

  Json document_;
  std::vector<Path> paths_;
  std::set<std::size_t> unwritten_;  // the paths that it only copies from, or only creates
  std::vector<std::uint64_t> hashes_;
  bool is_list_ = false;
};

}  // namespace waggle
