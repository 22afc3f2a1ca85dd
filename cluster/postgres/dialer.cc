#include "cluster/postgres/dialer.h"

#include <algorithm>
#include <numeric>
#include <string_view>

#include <libpq-fe.h>

namespace waggle::cluster {
namespace {

constexpr std::string_view kDefaultPostgresPort = "5432";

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

}  // namespace

Result<PgHandle> Dialer::dial(const std::stop_token& stop) {
  if (hosts().empty()) {
    // Only libpq knows the hosts, which may come from the environment or a service file.
    PgHandle attempt = connect({});
    learn_hosts(attempt);
    if (PQstatus(attempt.get()) == CONNECTION_OK) {
      first_ = index_of(attempt);
      return attempt;
    }
    if (hosts().empty()) return failed(Code::kUnavailable, PQerrorMessage(attempt.get()));
  }
  const std::vector<Host> all = hosts();
  const std::size_t first = first_;
  std::vector<std::string> errors(all.size());
  for (std::size_t tried = 0; tried < all.size() && !stop.stop_requested(); ++tried) {
    const std::size_t index = (first + tried) % all.size();
    PgHandle attempt = connect(all[index]);
    if (PQstatus(attempt.get()) == CONNECTION_OK) {
      first_ = index;
      return attempt;
    }
    errors[index] = PQerrorMessage(attempt.get());
  }
  return failed(Code::kUnavailable, std::accumulate(errors.begin(), errors.end(), std::string()));
}

void Dialer::avoid(const PgHandle& connection) {
  std::size_t index = index_of(connection);
  first_.compare_exchange_strong(index, index + 1);
}

PgHandle Dialer::connect(const Host& host) const {
  // Later keywords override earlier ones, and dbname expands to the whole connection string.
  std::vector<const char*> keywords = {"connect_timeout", "fallback_application_name", "dbname",
                                       "target_session_attrs", "client_encoding"};
  std::vector<const char*> values = {"3", "waggle", conninfo_.c_str(), "read-write", "UTF8"};
  for (const auto& [keyword, value] : host) {
    keywords.push_back(keyword.c_str());
    values.push_back(value.c_str());
  }
  keywords.push_back(nullptr);
  values.push_back(nullptr);
  return {PQconnectdbParams(keywords.data(), values.data(), /*expand_dbname=*/1), PQfinish};
}

std::vector<Dialer::Host> Dialer::hosts() const {
  const std::lock_guard lock(mutex_);
  return hosts_;
}

std::size_t Dialer::index_of(const PgHandle& connection) const {
  const std::string_view port = PQport(connection.get());
  const Host actual = {{"host", PQhost(connection.get())},
                       {"hostaddr", PQhostaddr(connection.get())},
                       {"port", std::string(port.empty() ? kDefaultPostgresPort : port)}};
  const std::vector<Host> all = hosts();
  for (std::size_t index = 0; index < all.size(); ++index)
    if (std::ranges::includes(actual, all[index])) return index;
  return 0;
}

void Dialer::learn_hosts(const PgHandle& attempt) {
  const ConninfoOptions options(PQconninfo(attempt.get()), PQconninfoFree);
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
  const std::lock_guard lock(mutex_);
  hosts_ = std::move(found);
}

Status check_conninfo(const std::string& conninfo) {
  const ConninfoOptions options(PQconninfoParse(conninfo.c_str(), nullptr), PQconninfoFree);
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
