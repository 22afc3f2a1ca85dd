#include "ops/queries/rounds.h"

namespace waggle::cli {

Result<SyncReport> run_round(RequestClient& client, const SyncCommand& sync) {
  SyncRequest request;
  request.keys = sync.keys;
  request.all = sync.all;
  request.dry_run = sync.dry_run;
  request.area = sync.area;
  request.min_offers = sync.min_offers;
  request.timeout_millis = sync.timeout_millis;
  request.priority_given = sync.priority_given;
  request.priority = sync.priority;
  return client.synchronise(request);
}

}  // namespace waggle::cli
