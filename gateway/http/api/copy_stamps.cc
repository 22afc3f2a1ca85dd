#include "gateway/http/api/copy_stamps.h"

#include <cstddef>

namespace waggle::gateway::http {
namespace {

constexpr std::size_t kCachedViewsMax = 16'384;

}  // namespace

void CopyStamps::set_rules(AccessRulesPtr rules) {
  const MutexLock lock(mutex_);
  rules_ = std::move(rules);
  views_.clear();
}

void CopyStamps::note_purge(const SwarmId& swarm) {
  const MutexLock lock(mutex_);
  ++purges_[swarm];
}

CopyStamp CopyStamps::current(const SwarmId& swarm, const AgentId& reader) {
  const MutexLock lock(mutex_);
  CopyStamp stamp;
  if (const auto found = purges_.find(swarm); found != purges_.end()) stamp.purges = found->second;
  if (rules_ == nullptr) return stamp;
  if (views_.size() >= kCachedViewsMax) views_.clear();
  const auto [view, is_new] = views_.try_emplace({swarm, reader});
  if (is_new) view->second = rules_->of(reader, swarm)->view();
  stamp.view = view->second;
  return stamp;
}

}  // namespace waggle::gateway::http
