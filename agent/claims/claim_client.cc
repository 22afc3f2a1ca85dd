#include "agent/claims/claim_client.h"

#include <utility>

namespace waggle::agent_core {

void ClaimClient::request(const ClaimCommand& command) {
  Status asked = link_.check_can_write();
  if (asked) asked = own_.ask(command, new_id(), step_.now());
  if (!asked) step_.fail(command.request, std::move(asked.error()));
}

void ClaimClient::handle(const ClaimResult& result) {
  step_.deliver_all(own_.on_result(result, step_.now()));
}

void ClaimClient::on_claim_record(const Change& change) {
  step_.deliver_all(own_.on_record(change, new_id(), step_.now()));
}

void ClaimClient::tick() {
  step_.deliver_all(own_.tick(step_.now(), [this] { return new_id(); }));
}

void ClaimClient::finish() {
  if (!link_.attached()) return;
  own_.renew_due(step_.now(), [this] { return new_id(); });
  for (ClaimRequest& request : own_.to_send(step_.now())) {
    request.session = link_.session();
    link_.send(make_message(std::move(request)));
  }
}

}  // namespace waggle::agent_core
