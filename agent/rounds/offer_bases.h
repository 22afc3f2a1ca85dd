#pragma once

// Chooses the base of each offer and report: the version of its key that the application knew.
// The bases of reports are stored, so that repeating a report after a restart changes nothing.

#include <cstddef>
#include <functional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "agent/following/follower.h"
#include "agent/reading/received_versions.h"
#include "agent/reading/view.h"
#include "base/bytes.h"
#include "protocol/calls/rounds.h"

namespace waggle::agent_core {

class OfferBases {
 public:
  OfferBases(Step& step, const SessionLink& link, const Follower& follower, const View& view,
             const ReceivedVersions& received)
      : step_(step), link_(link), follower_(follower), view_(view), received_(received) {}

  // Reads the stored bases. Call it in the first step.
  void restore();
  // These pass an offer's id and base to the application's next agent; see ResumeEntry.
  void save_offer(const Key& key, const Offer& offer);
  [[nodiscard]] Status resume_offer(std::string_view state, Offer& offer) const;
  void resume_reports(const ResumeEntry& entry);
  // Sets `based_on` and `basis` of a new offer.
  void assign(const OfferCommand& command, Offer& offer);
  // The same for a handler's report, which keeps its base for as long as its value is unchanged.
  void assign_report(const OfferCommand& command, const StateRequest& request, Offer& offer);
  // Only OfferBasis::since, for a report that needs no base.
  [[nodiscard]] Hlc changed_at(const OfferCommand& command, const StateRequest& request) {
    return report_base(command, request).basis.since;
  }
  // A round has weighed this report. If that created the key, a later deletion outdates the report.
  void note_weighed(const Register& reported, const OfferOutcome& outcome);
  // The application does not know the results of its writes from this one on.
  void exclude_from_report(const Key& key, const OwnThrough& write);
  static void exclude(const OwnThrough& write, OfferBasis& basis);
  // The history now ends at `end`.
  void go_back(Revision end);
  static void go_back(Revision end, Revision& based_on, OfferBasis& basis);

 private:
  struct Base {
    Revision based_on;
    OfferBasis basis;
    Hash128 reported = {};  // the value, in `reports_`
    Revision lost_to = {};  // for a report without a base: the version that won
    friend bool operator==(const Base&, const Base&) = default;
  };
  // Holds at least the most recently used keys that fit into one answer, and at most twice as many.
  class RecentBases {
   public:
    // Is called with each base that has changed, or with null for one that was dropped.
    std::function<void(const std::string& key, const Base*)> on_change = [](const auto&, auto*) {};

    [[nodiscard]] bool empty() const { return recent_.empty(); }
    [[nodiscard]] const Base* find(const Key& key);
    void set(const Key& key, const Base& base);
    void go_back(Revision end);

   private:
    Base& insert(const Key& key, const Base& base);

    std::unordered_map<std::string, Base> recent_;
    std::unordered_map<std::string, Base> older_;
    std::size_t recent_bytes_ = 0;
  };

  [[nodiscard]] Base base_of(const OfferCommand& command);
  [[nodiscard]] Base report_base(const OfferCommand& command, const StateRequest& request);
  [[nodiscard]] OwnThrough last_own_write(const Key& key) const;
  friend void layout(Fields& fields, Base& base);
  // With the epoch, since a restore may come before the next agent.
  void resumable_base(Fields fields, Base& base) const;
  void store(const std::string& key, const Base* base);

  Step& step_;
  const SessionLink& link_;
  const Follower& follower_;
  const View& view_;
  const ReceivedVersions& received_;
  RecentBases reports_;
};

}  // namespace waggle::agent_core
