#pragma once

// Remembers which version of each key the application last received, so that a write is checked
// against that version and not against a replica that has moved on since.
//
// A key is received by a read, by a change that was handed over, or by the application's own put,
// delete or offer if that takes effect. For any other key, the view counts, except that
// `if_unchanged` also refers to what the agent has forgotten; see EarlierVersionStore. A read of
// one field counts only for that field.
//
// Keys outside the subscriptions are remembered too. Offers refer to them, and so do the writes of
// a remote application, which reads them from the coordinator.
//
// received_versions.cc records reads, received_writes.cc records own writes, and received_basis.cc
// answers the queries.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "agent/following/follower.h"
#include "agent/reading/caller_reads.h"
#include "agent/reading/earlier_versions.h"
#include "agent/reading/kept_values.h"
#include "agent/reading/received_state.h"
#include "agent/reading/view.h"
#include "agent/step.h"

namespace waggle::agent_core {

// What a write knows of its key.
struct Basis {
  Cursor seen;
  bool absent = false;  // the key did not exist there, apart from own writes
  bool behind = false;  // the replica may have newer commits of the key
  bool undone = false;  // a restore has undone the version that the application received
  // Own writes from this one on are derived from values that the application has not received.
  std::optional<OwnThrough> unknown_from = {};
  Seq own_put = {};  // see BaseDetails
};

// The version of a key from which the application has derived a whole new value.
struct KnownVersion {
  Revision version;                             // 0: the key was absent
  Revision absent_at = {};                      // the revision at which it was
  bool received = false;                        // otherwise these are the replica's
  std::optional<OwnThrough> unknown_from = {};  // see Basis
};

// How a key has reached the application.
enum class Reception : std::uint8_t {
  kView,       // a read
  kHopedFor,   // the view with the conditional writes that are still pending
  kVersion,    // a committed version, such as a change
  kTakenBack,  // an earlier read has not reached it after all
};

// True for a write with `if_unchanged`.
[[nodiscard]] bool is_condition(const Entry& entry);
// Such a write says if its writer knew no document, because whoever has created one since has not
// removed the members that it lacks.
[[nodiscard]] bool sets_part_of(const Entry& entry, const Record* held);
// False for operations that mean the same whatever the writer has seen, such as increments.
[[nodiscard]] bool depends_on_version(const Entry& entry);

class ReceivedVersions final : public Component, public DeliveryFilter {
 public:
  ReceivedVersions(Step& step, const SessionLink& link, const Follower& follower, const View& view);

  // The revision is given for kVersion and kTakenBack.
  using Listener =
      std::function<void(const Key&, Reception, Revision, const std::vector<std::string>& field)>;
  void set_listener(Listener listener) { listener_ = std::move(listener); }
  // Is called when the application reads a key, or is handed a version that is new to it.
  std::function<void(const Key&)> on_read = [](const Key&) {};
  // The same for a listing, which also shows which keys are absent.
  std::function<void(const Listed&)> on_listed = [](const Listed&) {};
  std::function<void(WriteStart&)> on_write_start = [](WriteStart&) {};

  void note_read(const ReadCommand& command, const ReadDone& done);
  // Undoes note_read(), for a read that failed afterwards. `scan` is set for a listing.
  void take_back(const ReadDone& done, const std::optional<KeyScan>& scan);
  // The application gets the view, including the conditional writes that are still pending.
  void note_read(const Key& key);
  void note(const ReceivedCommand& command);
  // An offer, since which the application has not read the key, is its value at this version.
  void note_taken(const Key& key, Revision version);
  // For a write that the application has chosen.
  void note_write(const Mutation& mutation, const Entry& entry);
  // For a write that takes in the committed record `base`, which may be null.
  void note_derived(const Mutation& mutation, const Entry& entry, const Record* base);
  // For any write. Keeps the received document as the application knows it.
  void edit_document(const Mutation& mutation, const Entry& entry);
  // The agent cannot tell what an offer makes of a document.
  void note_offer(const Key& key);
  void note_renumbered(const OwnThrough& old, const Mutation& mutation);

  // For a value or a position that the application has chosen.
  [[nodiscard]] Basis received_basis(const Entry& entry) const;
  // For a patch. Nothing if it acts on the view.
  [[nodiscard]] std::optional<Basis> part_basis(const Entry& entry) const;
  // The JSON to which a change of a part refers. Null if that is the view, or is no longer kept.
  [[nodiscard]] RecordPtr received_document(const Entry& entry) const;
  // For the positions of an edit; see BaseDetails.
  [[nodiscard]] Revision counted_at(const Entry& entry) const;
  // For a value that is computed from the view.
  [[nodiscard]] Basis view_basis(const Key& key) const;
  // True if the application may have made its call with either of two versions of the key.
  [[nodiscard]] bool is_ambiguous(const Entry& entry) const;
  // For an offer.
  [[nodiscard]] KnownVersion known_version(const Key& key) const;
  // When the application last read this key of a tree, or was handed a change of any tree.
  [[nodiscard]] std::optional<Revision> tree_read_at(const Key& key) const;
  // The recent commits that were made for the application, but have another writer.
  [[nodiscard]] const std::set<Revision>& own_commits() const { return own_commits_; }

  [[nodiscard]] CallerReads& callers() { return callers_; }

  void start() override;
  void tick() override;
  void on_welcome(const Welcome& /*welcome*/) override {
    held_epoch_ = view_.replica().cursor().epoch;
  }
  void on_ended(const Error& /*error*/) override { earlier_.flush(); }
  // Notes the outcomes of own writes.
  bool filter(Delivery& delivery) override;
  void on_state_loaded() override;
  void on_own_commit(Revision revision) override;
  void on_rolled_back(Revision head) override;
  void on_epoch_changed(const std::vector<OwnThrough>& applied) override;

 private:
  using Received = ReceivedState;
  using Path = std::vector<std::string>;
  // A listing shows that the keys which it omits are absent.
  struct Listing {
    Listed range;
    Received absence;
    Instant made;
    // Only in the newest listing: the keys that it has shown to be gone.
    std::vector<std::pair<Key, Received>> replaced = {};
  };
  // A committed change of a part of a document.
  struct OwnEdit {
    Key key;
    Revision at;  // 0 once a restore may have undone it
    Op op;
    std::size_t bytes;
  };
  struct KeyHash {
    std::size_t operator()(const Key& key) const { return std::hash<std::string>()(key.value()); }
  };

  [[nodiscard]] Basis replica_basis(const Key& key, const Record* held) const;
  [[nodiscard]] bool is_current(const Received& received, const Record* held) const;
  [[nodiscard]] bool refers_to_received(const Entry& entry, const Received& received,
                                        const Record* held) const;
  [[nodiscard]] bool removes_nothing(const Entry& entry, const Received& received) const;
  [[nodiscard]] const Received* find(const Entry& entry) const;
  [[nodiscard]] bool tracks(const Key& key) const;
  Received& remember(const Key& key, const Cursor& seen, bool absent, const RecordPtr& record,
                     Revision read_as, const Path& field);
  void remember_view(const Key& key, Revision read_as, const Path& field);
  [[nodiscard]] std::optional<Received> recall(const Key& key) const;
  void add_recalled(const Key& key);
  void save(const Key& key, Revision own_commit = {});
  void forget(const Listing& listing) { earlier_.forget({}, {listing.absence.seen, true}); }
  void note(const ReceivedCommand::Item& item, bool is_own_write);
  [[nodiscard]] bool is_undone(const ReceivedCommand::Item& item) const;
  void note_overlay(const Key& key, Received& received) const;
  void note_overwrite(const Entry& entry, const Outcome& outcome, Received& received);
  static void note_commit(const Entry& entry, Revision at, Received& received);
  void keep_edit(const Mutation& mutation, const Entry& entry, Revision at);
  // The application knows a version of a document together with its own later changes.
  [[nodiscard]] RecordPtr with_own_edits(const Key& key, const RecordPtr& version) const;
  // `replacement` maps each received document to the new one, or to null. With `creates` it is also
  // called where there is none.
  void replace_document(const Key& key, const Op& op, bool creates, const auto& replacement);
  static void mark_derived(Received& received, const OwnThrough& write);
  void apply_note(ReceivedNote note, Revision at, CallerId caller);
  void note_listing(const Listed& range, CallerId caller);
  void take_back(const UnreceivedKey& note, Revision read_as);
  void take_back(const UnreceivedListing& note);
  Received& add(const Key& key);
  // The key's state, which is added if a listing has shown it as absent. Null if there is none.
  Received* state_of(const Key& key);
  void prune();
  void go_back(Received& received, Revision end) const;

  const Step& step_;
  const SessionLink& link_;
  const Follower& follower_;
  const View& view_;
  Listener listener_ = [](const Key&, Reception, Revision, const Path&) {};
  std::unordered_map<Key, Received, KeyHash> keys_;
  std::deque<Listing> listings_;    // the most recent, newest first
  std::set<Revision> own_commits_;  // the most recent
  // The most recent, oldest first. A remote application confirms a read after its later writes.
  std::deque<OwnEdit> own_edits_;
  std::size_t own_edit_bytes_ = 0;
  Revision tree_changes_received_;
  Epoch held_epoch_;  // of the replica when the session began
  KeptValues values_;
  EarlierVersionStore earlier_;
  CallerReads callers_;
  std::size_t prune_at_;
  std::size_t added_key_bytes_ = 0;  // since the last pruning
  Instant prune_by_ = Instant::never();
  Instant sweep_at_;
  Instant flush_at_;
  std::uint32_t generation_ = 0;
  bool read_without_state_ = false;
};

}  // namespace waggle::agent_core
