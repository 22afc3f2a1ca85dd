#include "ops/executor/instance_finder.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/hash.h"
#include "client/temporary_failure.h"
#include "protocol/messages/session.h"
#include "protocol/sessions/instance.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

constexpr unsigned kInstancesMax = 1'000;
constexpr std::int64_t kRosterMillisMax = 3'000;  // the process cannot exit during an attempt
constexpr auto kRosterRetry = std::chrono::milliseconds(500);

}  // namespace

bool is_id_in_use(std::string_view refusal) {
  return refusal.starts_with("id_in_use");
}

// The coordinator has no code for these two cases.
bool reports_taken_id(const LinkChanged& link) {
  return (link.link == Link::kLost && is_id_in_use(link.text)) ||
         (link.link == Link::kEnded && link.text.ends_with("took over"));
}

InstanceFinder::InstanceFinder(ClientOptions options, AgentId agent, AgentId fallback)
    : options_(std::move(options)), agent_(std::move(agent)), fallback_(std::move(fallback)) {}

InstanceFinder::~InstanceFinder() {
  unlock();
}

Result<AgentId> InstanceFinder::find(std::chrono::milliseconds wait) {
  const Result<Roster> roster = options_.key.empty() ? Roster() : await_roster(wait);
  if (!roster) return std::unexpected(roster.error());
  chosen_ = agent_.empty() ? roster->key_owner : agent_;
  const AgentId first = chosen_.empty() ? fallback_ : chosen_;
  for (unsigned number = 1; number <= kInstancesMax; ++number) {
    Result<AgentId> id = instance_of(number == 1 ? first : owner_of_instance(first), number);
    if (!id || (!avoided_.contains(*id) && !roster->present.contains(*id) && try_lock(*id)))
      return id;
  }
  return failed(Code::kOverloaded,
                fmt::format("agent '{}' already has {} instances", first.value(), kInstancesMax));
}

Result<InstanceFinder::Roster> InstanceFinder::await_roster(std::chrono::milliseconds wait) {
  if (!roster_.valid() && std::chrono::steady_clock::now() >= retry_at_)
    roster_ = std::async(std::launch::async, fetch_roster, options_, agent_);
  if (roster_.valid() && roster_.wait_for(wait) == std::future_status::ready) {
    Result<Roster> roster = roster_.get();
    // The agent will meet a permanent error too, and report it.
    if (roster || !is_temporary(roster.error().code)) return roster.value_or(Roster());
    last_error_.text = roster.error().text;
    retry_at_ = std::chrono::steady_clock::now() + kRosterRetry;
  }
  return std::unexpected(last_error_);
}

Result<InstanceFinder::Roster> InstanceFinder::fetch_roster(ClientOptions options,
                                                            const AgentId& agent) {
  options.timeout_millis = kRosterMillisMax;
  const auto client = connect_client(options);
  if (!client) return std::unexpected(client.error());
  Roster roster;
  InspectQuery query;
  query.view = "identity";
  const auto identity = (*client)->query(query, kRosterMillisMax);
  if (!identity && is_temporary(identity.error().code)) return std::unexpected(identity.error());
  if (const Result<Json> document = parse_json(identity ? identity->document : ""))
    roster.key_owner = AgentId(Arguments(*document).text("agent"));
  const AgentId owner = owner_of_instance(agent.empty() ? roster.key_owner : agent);
  // The query fails for a swarm that does not exist yet, which has no agents.
  const auto listed = (*client)->agents(owner, kRosterMillisMax);
  if (!listed && is_temporary(listed.error().code)) return std::unexpected(listed.error());
  if (listed)
    for (const AgentInfo& one : listed->agents) roster.present.insert(one.agent);
  return roster;
}

// An abstract socket address leaves no file behind, and is freed when its process dies.
bool InstanceFinder::try_lock(const AgentId& id) {
  unlock();
  const std::string name =
      "waggle-mcp-" +
      to_hex(hash128(fmt::format("{} {} {}", coordinator_or_default(options_.coordinator),
                                 options_.swarm, id.value())));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::ranges::copy(name, &address.sun_path[1]);
  lock_ = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (lock_ >= 0) lock_in_parent_only_ = ParentOnly::descriptor(lock_);
  // Where a sandbox forbids the lock, only the coordinator keeps instances apart.
  return bind(lock_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
         errno != EADDRINUSE;
}

void InstanceFinder::unlock() {
  lock_in_parent_only_ = {};
  if (lock_ >= 0) close(std::exchange(lock_, -1));
}

}  // namespace waggle::cli
