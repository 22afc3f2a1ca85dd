#pragma once

// What a write does: one key, or several that change together or not at all.
//
//   WriteGroup group;
//   group.put("task/7", "done").if_version(seen.version).incr("tasks_done", 1).add("names", "ada");
//   group.incr("ada", 1).field("visits").on("lamp").max("best", 7.5);
//
// Each operation names the type that it is for where several types share it, so that a write never
// changes the type of a key by accident. What each type means: docs/features/types.md.
//
// At most 256 keys and 512 KiB, each key once; a single put may carry 1 GiB, and a value of more
// than 1 MiB does not count toward the group's size. What breaks a limit is refused when the group
// is written. A plain value; not thread-safe.

#include <chrono>
#include <cstdint>
#include <iosfwd>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <waggle/types.h>

namespace waggle {

class WriteGroup {
 public:
  WriteGroup();
  WriteGroup(const WriteGroup& other);
  WriteGroup(WriteGroup&& other) noexcept;
  WriteGroup& operator=(const WriteGroup& other);
  WriteGroup& operator=(WriteGroup&& other) noexcept;
  ~WriteGroup();

  // A register: text, JSON (stored in canonical form), or bytes.
  WriteGroup& put(std::string_view key, std::string_view text);
  WriteGroup& put_json(std::string_view key, std::string_view json);
  // Like SwarmAgent::patch(), but it can take a base(). Not for a sealed or signed key.
  WriteGroup& patch(std::string_view key, std::string_view patch);
  WriteGroup& put_bytes(std::string_view key, std::string_view bytes);
  // The rest of a stream. The group borrows it, and reads it when the group is written.
  WriteGroup& put_stream(std::string_view key, std::istream& in,
                         ContentKind content = ContentKind::kBytes);
  // Counters; increments of all agents add up, each exactly once. Types: kCounter, kGrowCounter
  // (0 or more), kResettableCounter, kBoundedCounter.
  WriteGroup& incr(std::string_view key, std::int64_t amount = 1,
                   ItemType type = ItemType::kCounter);
  // Of a resettable counter: takes away what its writer had seen.
  WriteGroup& reset(std::string_view key);
  // Of a bounded counter, 1 or more: of what is free for the writer, back, and to another agent.
  WriteGroup& reserve(std::string_view key, std::uint64_t amount);
  WriteGroup& release(std::string_view key, std::uint64_t amount);
  WriteGroup& hand_over(std::string_view key, std::uint64_t amount, std::string_view to_agent);
  // Frees part of another agent's reserve. Needs the administer permission on the key.
  WriteGroup& reclaim(std::string_view key, std::uint64_t amount, std::string_view from_agent);
  // The same with exact decimal amounts.
  WriteGroup& incr(std::string_view key, const Decimal& amount, ItemType type = ItemType::kCounter);
  WriteGroup& reserve(std::string_view key, const Decimal& amount);
  WriteGroup& release(std::string_view key, const Decimal& amount);
  WriteGroup& hand_over(std::string_view key, const Decimal& amount, std::string_view to_agent);
  WriteGroup& reclaim(std::string_view key, const Decimal& amount, std::string_view from_agent);
  // An element has 1 to 1,024 bytes, or up to 64 KiB (escaped as in JSON) if it is UTF-8.
  // Sets: a remove takes away what its writer had seen. Several adds, or
  // several removes, of one key join. Types: kSet, kGrowSet (add only), kRemoveWinsSet.
  WriteGroup& add(std::string_view key, std::string_view element, ItemType type = ItemType::kSet);
  WriteGroup& remove(std::string_view key, std::string_view element,
                     ItemType type = ItemType::kSet);
  // The greatest, or the least, of all values that were written.
  WriteGroup& max(std::string_view key, const Comparable& value);
  WriteGroup& min(std::string_view key, const Comparable& value);
  // Flags. once: raised for ever. Types of the others: kEnableFlag, kDisableFlag.
  WriteGroup& once(std::string_view key);
  WriteGroup& on(std::string_view key, ItemType type = ItemType::kEnableFlag);
  WriteGroup& off(std::string_view key, ItemType type = ItemType::kEnableFlag);
  // Texts, positions in unicode scalar values, and lists, positions in elements: from 0, in the
  // version that the writer last received; through StateSynchronizer, in the newest state.
  WriteGroup& insert(std::string_view key, std::uint64_t at, std::string_view text);
  WriteGroup& insert(std::string_view key, std::uint64_t at, std::vector<std::string> elements);
  WriteGroup& erase(std::string_view key, std::uint64_t at, std::uint64_t count,
                    ItemType type = ItemType::kText);
  // Deletes the key, whatever its type.
  WriteGroup& erase(std::string_view key);

  // Of the put before it: kept beside what others put at the same time, in a multi-register.
  WriteGroup& beside();
  // Of the entry before it: it is for this field of the map that the key holds. Again: for the
  // field of the map in that field. Of an erase(key): the fields of every type of that name go.
  WriteGroup& field(std::string_view name);
  // Of the removal of a field before it: only the field of this type goes.
  WriteGroup& only(ItemType type);
  // Sets the version of the key that the author of the preceding entry saw; 0 means absent. The
  // key's policy settles any later change. The default is the version that the agent last received.
  WriteGroup& base(std::uint64_t version);
  // Of the entry before it: it applies only at this version of the key (compare and set), else the
  // whole group is a conflict "version_mismatch". 0, or if_absent(): only when there is no such
  // key.
  WriteGroup& if_version(std::uint64_t version);
  WriteGroup& if_absent() { return if_version(0); }
  // Of the entry before it: it applies only where nobody else changed the key since the view in
  // which it was written. Unlike the other conditions it is in the agent's view at once.
  WriteGroup& if_unchanged();
  // The group commits only if `key`, which it need not write, has this version; 0 means absent.
  // Otherwise the result is the conflict "dependency_changed". Call it after a write.
  WriteGroup& depends_on(std::string_view key, std::uint64_t version);
  // Of the entry before it: kept with the value. All together at most 4 KiB of UTF-8.
  WriteGroup& metadata(std::string_view name, std::string_view text);
  // Deletes the key of the preceding entry after this time. A later put replaces or removes the
  // time to live, and a change of a part keeps it.
  WriteGroup& ttl(std::chrono::milliseconds time);
  // The group is refused with the reason "expired" unless it reaches the coordinator within this
  // time of being written. Call it after a write.
  WriteGroup& expires(std::chrono::milliseconds time);
  // Keeps the value of the preceding put on the coordinator's disk only. Agents fetch it when they
  // read it, and changes carry its stub.
  WriteGroup& detach();

  [[nodiscard]] bool empty() const;

  struct Parts;
  [[nodiscard]] const Parts& parts() const { return *parts_; }
  [[nodiscard]] Parts& parts() { return *parts_; }

 private:
  std::unique_ptr<Parts> parts_;
};

}  // namespace waggle
