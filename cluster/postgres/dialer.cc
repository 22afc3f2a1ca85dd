#include "cluster/postgres/dialer.h"

#include <algorithm>
#include <cstdlib>
#include <numeric>
#include <string_view>
#include <tuple>

#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <poll.h>

#include "base/text.h"
#include "cluster/postgres/libpq.h"
#include "cluster/sleep.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr std::string_view kDefaultPostgresPort = "5432";
constexpr Millis kFirstAnswerTimeout{3'000};
constexpr Millis kPoolingCheckTimeout{500};
constexpr Millis kOutageRetry{250};
constexpr int kDialPollMillis = 20;

// The second statement fails if the server hides its timeline.
constexpr const char* kDescribeServer = R"(
    SELECT pg_backend_pid(),
      (NOT pg_is_in_recovery() AND current_setting('transaction_read_only') = 'off')::int;
    SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int8
    WHERE NOT pg_is_in_recovery())";

// libpq gives no code for a failed login or a wrong option. In another language, a refusal counts
// as an outage.
constexpr std::string_view kLoginRefusals[] = {
    "authentication failed", "no password supplied", "does not exist", "no such database",
    "pg_hba.conf",           "permission denied",    "certificate",    "invalid ",
    "does not support SSL"};

using ConninfoOptions = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;

std::string_view option_value(const ConninfoOptions& options, std::string_view keyword) {
  for (const auto* at = options.get(); at != nullptr && at->keyword != nullptr; ++at)
    if (at->keyword == keyword && at->val != nullptr) return at->val;
  return {};
}

// libpq ends its reason by quoting what it cannot read, which may be part of a password. So only a
// keyword that the string has before its password stays.
std::string without_password(std::string_view reason, std::string_view conninfo) {
  reason = reason.substr(0, reason.find_last_not_of('\n') + 1);
  constexpr std::string_view kMissing = R"(missing "=")";
  const std::size_t open = reason.find('"', reason.starts_with(kMissing) ? kMissing.size() : 0);
  if (open == std::string_view::npos) return printable(reason);
  const std::string_view quoted = reason.substr(open + 1, reason.rfind('"') - open - 1);
  const std::string lower = lower_case(conninfo);
  const std::size_t secret = std::min({lower.find("pas"), lower.find("pwd"), lower.find(':')});
  return conninfo.substr(0, secret).contains(fmt::format("{}=", quoted))
             ? printable(reason)
             : fmt::format(R"({}"...")", reason.substr(0, open));
}

std::unexpected<Error> server_error(const PgHandle& server, std::string_view problem) {
  return failed(Code::kUnavailable,
                fmt::format("the server at {}, port {} {}.\n", pq().PQhost(server.get()),
                            pq().PQport(server.get()), problem));
}

// The columns of each statement's only row, up to the first statement that fails. Never empty.
Result<std::vector<std::int64_t>> query_numbers(const PgHandle& server, const char* sql,
                                                Millis timeout, const std::stop_token& stop) {
  PGconn* const connection = server.get();
  std::vector<std::int64_t> numbers;
  for (bool open = pq().PQsendQuery(connection, sql) != 0; open;) {
    if (pq().PQisBusy(connection) != 0) {
      if (timeout.count <= 0 || stop.stop_requested())
        return server_error(
            server,
            "accepts connections but answers no query; if it is a connection pooler, its pool is "
            "full (raise pool_size) or its PostgreSQL server is down");
      pollfd socket{pq().PQsocket(connection), POLLIN, 0};
      if (poll(&socket, 1, kDialPollMillis) <= 0) timeout.count -= kDialPollMillis;
      open = pq().PQconsumeInput(connection) != 0;
      continue;
    }
    const std::unique_ptr<PGresult, decltype(&PQclear)> result(pq().PQgetResult(connection),
                                                               pq().PQclear);
    if (result == nullptr && numbers.empty()) break;
    if (result == nullptr) return numbers;
    if (pq().PQntuples(result.get()) != 1) continue;
    for (int column = 0; column < pq().PQnfields(result.get()); ++column)
      numbers.push_back(std::strtoll(pq().PQgetvalue(result.get(), 0, column), nullptr, 10));
  }
  const std::string_view reason = pq().PQerrorMessage(connection);
  return server_error(server, fmt::format("failed: {}", reason.substr(0, reason.find('\n'))));
}

}  // namespace

Result<DialedHost> Dialer::dial(const std::stop_token& stop) {
  if (const Status& loaded = pq().library.status(); !loaded) return std::unexpected(loaded.error());
  // Only libpq knows the hosts, which may come from the environment or a service file.
  std::call_once(hosts_learned_, [this] { learn_hosts(connect({}, Wait::kNo)); });
  if (!hosts_.empty()) return dial_newest(stop);
  return dial_writable({}, stop);
}

Result<DialedHost> Dialer::dial_writable(const Host& host, const std::stop_token& stop) {
  PgHandle server = connect(host);
  if (pq().PQstatus(server.get()) != CONNECTION_OK) {
    const std::string reason = pq().PQerrorMessage(server.get());
    const bool refused = std::ranges::any_of(
        kLoginRefusals, [&](std::string_view words) { return reason.contains(words); });
    return failed(refused ? Code::kDenied : Code::kUnavailable, reason);
  }
  auto answer = query_numbers(server, kDescribeServer, kFirstAnswerTimeout, stop);
  if (!answer) return std::unexpected(answer.error());
  answer->resize(3, 1);  // servers that hide their timelines rank equally
  const auto [process, writable, timeline] = std::tie((*answer)[0], (*answer)[1], (*answer)[2]);
  if (writable == 0) return server_error(server, "is read-only");
  // A pooler announces a process id of its own making.
  if (process != pq().PQbackendPID(server.get()) && !pooling_checked_) {
    if (shares_sessions(host, server, process, stop))
      return failed(Code::kDenied, fmt::format("{}.\n", kNeedsSessionPooling));
    pooling_checked_ = true;
  }
  return DialedHost{std::move(server), timeline};
}

// A transaction pooler lends the idle process to the next client, or rotates its processes. A busy
// one may escape this check, and then shows itself by mixing up prepared statements.
bool Dialer::shares_sessions(const Host& host, const PgHandle& first, std::int64_t process,
                             const std::stop_token& stop) const {
  constexpr const char* kSql = "SELECT pg_backend_pid()";
  const auto other = query_numbers(connect(host), kSql, kPoolingCheckTimeout, stop);
  if (other && other->front() == process) return true;
  const auto own = query_numbers(first, kSql, kFirstAnswerTimeout, stop);
  return own && own->front() != process;
}

// An older timeline is the last resort, since the database may have been restored from a dump.
Result<DialedHost> Dialer::dial_newest(const std::stop_token& stop) {
  const std::size_t first = first_;
  const std::int64_t known = highest_timeline_;
  std::vector<std::string> errors(hosts_.size());
  DialedHost best;
  Code code = Code::kUnavailable;
  for (std::size_t tried = 0; tried < hosts_.size() && !stop.stop_requested(); ++tried) {
    const std::size_t index = (first + tried) % hosts_.size();
    Result<DialedHost> attempt = dial_writable(hosts_[index], stop);
    if (!attempt) {
      errors[index] = attempt.error().text;
      if (attempt.error().code == Code::kDenied) code = Code::kDenied;
    } else if (attempt->timeline > best.timeline) {
      best = *std::move(attempt);
    }
    if (known > 0 && best.timeline >= known) break;
  }
  if (best.connection == nullptr || stop.stop_requested())
    return failed(code, std::accumulate(errors.begin(), errors.end(), std::string()));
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

bool Dialer::await_retry(Instant since, const Error& error, const std::stop_token& stop) {
  if (monotonic_now() - since >= Millis{wait_.millis}) return false;
  if (!has_waited_.exchange(true) && wait_.on_outage) wait_.on_outage(error.text);
  return sleep_for(kOutageRetry, stop);
}

PgHandle Dialer::connect(const Host& host, Wait wait) const {
  // Later keywords override earlier ones, and dbname expands to the whole connection string.
  const std::pair<const char*, const char*> settings[] = {
      {"connect_timeout", "3"},
      {"keepalives_idle", "5"},
      {"keepalives_interval", "1"},
      {"keepalives_count", "5"},
      {"tcp_user_timeout", "10000"},
      {"fallback_application_name", "waggle"},
      {"dbname", conninfo_.c_str()},
      {"target_session_attrs", libpq_chooses_ ? "read-write" : "any"},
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
    std::vector<std::string> items =
        absl::StrSplit(std::string(option_value(options, keyword)), ',');
    if (items.size() == 1) continue;
    libpq_chooses_ = true;
    if (found.empty() && keyword != "port") found.resize(items.size());
    if (found.size() != items.size()) return;  // libpq reports the mismatch
    for (std::size_t index = 0; index < items.size(); ++index) {
      if (items[index].empty() && keyword == "port") items[index] = kDefaultPostgresPort;
      if (items[index].empty()) return;  // an empty value cannot override the list
      found[index][keyword] = items[index];
    }
  }
  hosts_ = std::move(found);
  libpq_chooses_ = false;
}

Status check_conninfo(const std::string& conninfo) {
  if (!pq().library.status()) return pq().library.status();
  char* error = nullptr;
  const ConninfoOptions options(pq().PQconninfoParse(conninfo.c_str(), &error),
                                pq().PQconninfoFree);
  const std::string reason = error != nullptr ? without_password(error, conninfo)
                                              : "write '@' as %40 and '/' as %2F in a password";
  pq().PQfreemem(error);
  // An unescaped @ or / in a URI's password moves part of it into fields that libpq's errors show.
  const auto has_at = [&](const char* key) { return option_value(options, key).contains('@'); };
  const bool misparsed =
      conninfo.starts_with("postgres") && (has_at("host") || has_at("port") || has_at("dbname"));
  if (options && !misparsed) return {};
  return failed(Code::kRejected,
                fmt::format("expected a PostgreSQL connection string such as 'host=db1,db2 "
                            "dbname=waggle' or postgresql://db1/waggle ({}); put the password in "
                            "~/.pgpass or PGPASSWORD",
                            reason));
}

}  // namespace waggle::cluster
