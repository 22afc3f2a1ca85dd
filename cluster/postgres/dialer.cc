#include "cluster/postgres/dialer.h"

#include <algorithm>
#include <cstdlib>
#include <numeric>
#include <string_view>

#include <fmt/format.h>
#include <poll.h>

#include "cluster/postgres/libpq.h"

namespace waggle::cluster {
namespace {

constexpr std::string_view kDefaultPostgresPort = "5432";
constexpr int kTimelineTimeoutMillis = 3'000;

using ConninfoOptions = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;

std::string_view option_value(const ConninfoOptions& options, std::string_view keyword) {
  for (const auto* at = options.get(); at != nullptr && at->keyword != nullptr; ++at)
    if (at->keyword == keyword && at->val != nullptr) return at->val;
  return {};
}

std::vector<std::string> split_at_commas(std::string_view list) {
  std::vector<std::string> items(1);
  for (const char c : list) {
    if (c == ',')
      items.emplace_back();
    else
      items.back() += c;
  }
  return items;
}

// Returns 1 if the server hides its timeline, so that such servers rank equally.
Result<std::int64_t> read_timeline(PGconn* connection) {
  constexpr const char* kSql =
      "SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int8";
  std::int64_t timeline = 1;
  for (bool open = pq().PQsendQuery(connection, kSql) != 0; open;) {
    if (pq().PQisBusy(connection) != 0) {
      pollfd socket{pq().PQsocket(connection), POLLIN, 0};
      open = poll(&socket, 1, kTimelineTimeoutMillis) > 0 && pq().PQconsumeInput(connection) != 0;
      continue;
    }
    const std::unique_ptr<PGresult, decltype(&PQclear)> result(pq().PQgetResult(connection),
                                                               pq().PQclear);
    if (result == nullptr) return timeline;
    if (pq().PQntuples(result.get()) == 1)
      timeline = std::strtoll(pq().PQgetvalue(result.get(), 0, 0), nullptr, 10);
  }
  return failed(Code::kUnavailable, fmt::format("the server at {}, port {} does not answer\n",
                                                pq().PQhost(connection), pq().PQport(connection)));
}

}  // namespace

Result<DialedHost> Dialer::dial(const std::stop_token& stop) {
  if (const Status& loaded = pq().library.status(); !loaded) return std::unexpected(loaded.error());
  // Only libpq knows the hosts, which may come from the environment or a service file.
  std::call_once(hosts_learned_, [this] { learn_hosts(connect({}, Wait::kNo)); });
  if (!hosts_.empty()) return dial_newest(stop);
  PgHandle attempt = connect({});
  if (pq().PQstatus(attempt.get()) == CONNECTION_OK) return DialedHost{std::move(attempt)};
  return failed(Code::kUnavailable, pq().PQerrorMessage(attempt.get()));
}

// An older timeline is the last resort, since the database may have been restored from a dump.
Result<DialedHost> Dialer::dial_newest(const std::stop_token& stop) {
  const std::size_t first = first_;
  const std::int64_t known = highest_timeline_;
  std::vector<std::string> errors(hosts_.size());
  DialedHost best;
  for (std::size_t tried = 0; tried < hosts_.size() && !stop.stop_requested(); ++tried) {
    const std::size_t index = (first + tried) % hosts_.size();
    PgHandle attempt = connect(hosts_[index]);
    const Result<std::int64_t> timeline =
        pq().PQstatus(attempt.get()) == CONNECTION_OK
            ? read_timeline(attempt.get())
            : failed(Code::kUnavailable, pq().PQerrorMessage(attempt.get()));
    if (!timeline)
      errors[index] = timeline.error().text;
    else if (*timeline > best.timeline)
      best = {std::move(attempt), *timeline};
    if (known > 0 && best.timeline >= known) break;
  }
  if (best.connection == nullptr || stop.stop_requested())
    return failed(Code::kUnavailable, std::accumulate(errors.begin(), errors.end(), std::string()));
  first_ = index_of(best.connection);
  last_timeline_ = best.timeline;
  highest_timeline_ = std::max(highest_timeline_.load(), best.timeline);
  return best;
}

void Dialer::avoid(const PgHandle& connection) {
  std::size_t index = index_of(connection);
  first_.compare_exchange_strong(index, index + 1);
}

void Dialer::note_outage(Instant since) {
  Instant known = outage_since_;
  while (known < since && !outage_since_.compare_exchange_weak(known, since)) {
  }
}

PgHandle Dialer::connect(const Host& host, Wait wait) const {
  // Later keywords override earlier ones, and dbname expands to the whole connection string.
  const std::pair<const char*, const char*> settings[] = {
      {"connect_timeout", "3"},      {"keepalives_idle", "5"},
      {"keepalives_interval", "1"},  {"keepalives_count", "5"},
      {"tcp_user_timeout", "10000"}, {"fallback_application_name", "waggle"},
      {"dbname", conninfo_.c_str()}, {"target_session_attrs", "read-write"},
      {"client_encoding", "UTF8"}};
  std::vector<const char*> keywords;
  std::vector<const char*> values;
  for (const auto& [keyword, value] : settings) {
    keywords.push_back(keyword);
    values.push_back(value);
  }
  for (const auto& [keyword, value] : host) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  const auto open = wait == Wait::kYes ? pq().PQconnectdbParams : pq().PQconnectStartParams;
  return {open(keywords.data(), values.data(), /*expand_dbname=*/1), pq().PQfinish};
}

std::size_t Dialer::index_of(const PgHandle& connection) const {
  const std::string_view port = pq().PQport(connection.get());
  const Host actual = {{"host", pq().PQhost(connection.get())},
                       {"hostaddr", pq().PQhostaddr(connection.get())},
                       {"port", std::string(port.empty() ? kDefaultPostgresPort : port)}};
  for (std::size_t index = 0; index < hosts_.size(); ++index)
    if (std::ranges::includes(actual, hosts_[index])) return index;
  return 0;
}

void Dialer::learn_hosts(const PgHandle& attempt) {
  const ConninfoOptions options(pq().PQconninfo(attempt.get()), pq().PQconninfoFree);
  std::vector<Host> found;
  for (const std::string keyword : {"host", "hostaddr", "port"}) {
    std::vector<std::string> items = split_at_commas(option_value(options, keyword));
    if (items.size() == 1) continue;
    if (found.empty() && keyword != "port") found.resize(items.size());
    if (found.size() != items.size()) return;  // libpq reports the mismatch
    for (std::size_t index = 0; index < items.size(); ++index) {
      if (items[index].empty() && keyword == "port") items[index] = kDefaultPostgresPort;
      if (items[index].empty()) return;  // an empty value cannot override the list
      found[index][keyword] = items[index];
    }
  }
  hosts_ = std::move(found);
}

Status check_conninfo(const std::string& conninfo) {
  if (!pq().library.status()) return pq().library.status();
  const ConninfoOptions options(pq().PQconninfoParse(conninfo.c_str(), nullptr),
                                pq().PQconninfoFree);
  // An unescaped @ or / in a URI's password moves part of it into fields that libpq's errors show.
  const auto has_at = [&](const char* key) { return option_value(options, key).contains('@'); };
  const bool misparsed =
      conninfo.starts_with("postgres") && (has_at("host") || has_at("port") || has_at("dbname"));
  if (options && !misparsed) return {};
  return failed(Code::kRejected,
                "expected a PostgreSQL connection string such as 'host=db1,db2 dbname=waggle' or "
                "postgresql://db1/waggle; put the password in ~/.pgpass or PGPASSWORD");
}

}  // namespace waggle::cluster
