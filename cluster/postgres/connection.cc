#include "cluster/postgres/connection.h"

#include <algorithm>
#include <cctype>

#include <endian.h>
#include <fmt/format.h>
#include <poll.h>

#include "cluster/postgres/libpq.h"
#include "cluster/sleep.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

// How long the server may stay silent. Large statements get more time.
constexpr Millis kPatience{5'000};
constexpr std::int64_t kBytesPerExtraMilli = 2'000;
constexpr int kStopCheckMillis = 20;
constexpr Millis kIdleCheckAfter{1'000};

// The server's processes apply new settings one after another.
constexpr Millis kReloadSettleTime{50};
constexpr int kMaxConfirmations = 20;
constexpr std::string_view kSettingsAge =
    "SELECT (extract(epoch FROM clock_timestamp() - pg_conf_load_time()) * 1000)::int8 AS age";

constexpr Oid kByteaOid = 17;
constexpr Oid kInt8Oid = 20;
constexpr Oid kTextOid = 25;
constexpr int kBinaryFormat = 1;
constexpr std::string_view kLockNotAvailable = "55P03";
constexpr std::string_view kStatementExists = "42P05";
constexpr std::string_view kNoSuchStatement = "26000";
constexpr std::string_view kDiskFull = "53100";
// Prefixes of the states for a lost connection, a shutdown, a demoted server, a lock and a
// deadlock.
constexpr std::string_view kOutageStates[] = {"08", "57", "25006", kLockNotAvailable, "40"};

// These override the defaults of the server and the role. The lock timeout keeps retries from
// piling up behind an abandoned backend that still waits for a replica. Plans are cached, and one
// made while the log was short must not scan it later. The TCP settings end the session of a
// machine that has vanished, and with it the locks that it holds.
constexpr std::string_view kSessionSettings =
    "SET synchronous_commit = on; SET client_min_messages = warning; SET statement_timeout = 0; "
    "SET lock_timeout = '4s'; SET default_transaction_isolation = 'read committed'; "
    "SET enable_seqscan = off; SET jit = off; SET tcp_keepalives_idle = 5; "
    "SET tcp_keepalives_interval = 1; SET tcp_keepalives_count = 5; SET tcp_user_timeout = 10000;";

// A proxy can keep the session of a vanished machine open in the middle of a statement. Waggle
// never waits inside a transaction, so such a session is abandoned, and ending it rolls the
// statement back.
constexpr std::string_view kEndAbandonedSessions = R"(
    SET client_min_messages = error;
    DO $$ BEGIN
      PERFORM pg_terminate_backend(pid) FROM pg_stat_activity
      WHERE datname = current_database() AND usename = current_user
        AND application_name = current_setting('application_name') AND query LIKE '%waggle.%'
        AND state = 'active' AND wait_event = 'ClientRead' AND backend_xid IS NOT NULL
        AND xact_start < now() - interval '3 s';
    EXCEPTION WHEN insufficient_privilege THEN NULL;
    END $$;)";

std::string single_line(std::string_view text) {
  std::string line;
  for (const char c : text) {
    if (std::isspace(static_cast<unsigned char>(c)) == 0)
      line += c;
    else if (!line.empty() && line.back() != ' ')
      line += ' ';
  }
  if (line.ends_with(' ')) line.pop_back();
  return line;
}

std::string_view state_of(const PGresult* result) {
  const char* state = pq().PQresultErrorField(result, PG_DIAG_SQLSTATE);
  return state != nullptr ? state : "";
}

// The errors of libpq itself have no state.
bool is_outage(std::string_view state) {
  return state.empty() || std::ranges::any_of(kOutageStates, [&](std::string_view prefix) {
           return state.starts_with(prefix);
         });
}

std::string message_of(const PGresult* result) {
  const std::string_view state = state_of(result);
  if (state == kStatementExists || state == kNoSuchStatement)
    return fmt::format("{}. In session mode, keep server_reset_query = DISCARD ALL",
                       kNeedsSessionPooling);
  if (state == kLockNotAvailable)
    return "an earlier transaction still holds a lock; check that a synchronous replica is "
           "connected, and look for open transactions in pg_stat_activity";
  const char* primary = pq().PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
  if (state == kDiskFull && primary != nullptr)
    return fmt::format("its disk is full ({}); free space on the database server", primary);
  return primary != nullptr ? primary : pq().PQresultErrorMessage(result);
}

void keep_warning(void* warning, const PGresult* notice) {
  *static_cast<std::string*>(warning) = message_of(notice);
}

// The parallel arrays that libpq takes.
struct BoundValues {
  explicit BoundValues(std::initializer_list<SqlValue> values)
      : count(static_cast<int>(values.size())), formats(values.size(), kBinaryFormat) {
    numbers.reserve(values.size());
    for (const SqlValue& value : values)
      std::visit([this](auto typed) { this->add(typed); }, value);
  }
  void add(std::int64_t number) {
    numbers.push_back(htobe64(static_cast<std::uint64_t>(number)));
    add({reinterpret_cast<const char*>(&numbers.back()), sizeof number}, kInt8Oid);
  }
  void add(Bytea value) { add(value.bytes, kByteaOid); }
  void add(std::string_view value, Oid type = kTextOid) {
    types.push_back(type);
    data.push_back(value.empty() ? "" : value.data());  // a null pointer would mean NULL
    lengths.push_back(static_cast<int>(value.size()));
    bytes += lengths.back();
  }
  [[nodiscard]] int send(PGconn* connection, const char* statement) const {
    return pq().PQsendQueryPrepared(connection, statement, count, data.data(), lengths.data(),
                                    formats.data(), kBinaryFormat);
  }
  [[nodiscard]] Millis patience() const { return kPatience + Millis{bytes / kBytesPerExtraMilli}; }

  int count;
  std::int64_t bytes = 0;
  std::vector<int> formats;
  std::vector<std::uint64_t> numbers;
  std::vector<Oid> types;
  std::vector<const char*> data;
  std::vector<int> lengths;
};

}  // namespace

Error unconfirmed(Error error) {
  if (std::exchange(error.code, Code::kUnknown) != Code::kUnknown)
    error.text += "; the change may still take effect, so check `waggle cluster status`";
  return error;
}

SqlRows::SqlRows(pg_result* result) : result_(result, pq().PQclear) {}

int SqlRows::size() const {
  return pq().PQntuples(result_.get());
}

std::string_view SqlRows::text(int row, const char* column) const {
  const int index = pq().PQfnumber(result_.get(), column);
  if (index < 0 || row >= size()) return {};
  return {pq().PQgetvalue(result_.get(), row, index),
          static_cast<std::size_t>(pq().PQgetlength(result_.get(), row, index))};
}

std::int64_t SqlRows::number(int row, const char* column) const {
  std::uint64_t value = 0;
  for (const char byte : text(row, column)) value = value << 8 | static_cast<unsigned char>(byte);
  return static_cast<std::int64_t>(value);
}

Status Connection::ensure_connected() {
  if (stop_.stop_requested()) return failed(Code::kUnavailable, "the request was abandoned");
  if (connection_ != nullptr && is_stale()) close();
  return connection_ == nullptr ? connect() : Status();
}

bool Connection::await_retry(Instant since, const Error& error) {
  return last_failure_ == Cause::kOutage && address_.dialer->await_retry(since, error, stop_);
}

// Using a dead connection would cost a statement its whole patience.
bool Connection::is_stale() {
  const Dialer& dialer = *address_.dialer;
  if (dialer.is_replaced(timeline_) || answered_at_ < dialer.outage_since()) return true;
  // A server that closed the connection sent its reason first, hence the second read.
  return monotonic_now() - answered_at_ > kIdleCheckAfter && !(read_input() && read_input());
}

Status Connection::connect() {
  Result<DialedHost> dialed = address_.dialer->dial(stop_);
  if (!dialed)
    return disconnect(dialed.error().text,
                      dialed.error().code == Code::kDenied ? Cause::kRefusal : Cause::kOutage);
  connection_ = std::move(dialed->connection);
  timeline_ = dialed->timeline;
  answered_at_ = monotonic_now();
  if (pq().PQsetnonblocking(connection_.get(), 1) != 0)
    return disconnect(pq().PQerrorMessage(connection_.get()));
  pq().PQsetNoticeReceiver(connection_.get(), keep_warning, &warning_);
  return start_session();
}

Status Connection::start_session() {
  std::string sql = fmt::format("{} {} SET waggle.single_database = {};", kEndAbandonedSessions,
                                kSessionSettings, address_.single_database);
  if (notifications_ == Notifications::kListen) sql += "LISTEN waggle;";
  if (!address_.cluster_id.empty()) sql += "SELECT id FROM waggle.cluster";
  const Result<SqlRows> rows = collect(pq().PQsendQuery(connection_.get(), sql.c_str()), kPatience);
  if (!rows) return std::unexpected(rows.error());
  if (rows->text(0, "id") != address_.cluster_id)
    return disconnect("it holds a different cluster", Cause::kRefusal);
  return {};
}

Result<const char*> Connection::prepare(std::string_view sql,
                                        std::initializer_list<SqlValue> values) {
  auto statement = prepared_.find(sql);
  if (statement == prepared_.end()) {
    const BoundValues bound(values);
    statement = prepared_.emplace(sql, fmt::format("waggle{}", prepared_.size())).first;
    const int sent = pq().PQsendPrepare(connection_.get(), statement->second.c_str(),
                                        statement->first.c_str(), bound.count, bound.types.data());
    if (const auto ready = collect(sent, kPatience); !ready) return std::unexpected(ready.error());
  }
  return statement->second.c_str();
}

Result<SqlRows> Connection::query(std::string_view sql, std::initializer_list<SqlValue> values) {
  for (const Instant start = monotonic_now();;) {
    const Status open = ensure_connected();
    Result<SqlRows> rows = open ? follow_up(sql, values) : std::unexpected(open.error());
    if (rows || !await_retry(start, rows.error())) return rows;
  }
}

Result<SqlRows> Connection::follow_up(std::string_view sql,
                                      std::initializer_list<SqlValue> values) {
  if (stop_.stop_requested()) return failed(Code::kUnavailable, "the request was abandoned");
  if (connection_ == nullptr) return disconnect("the connection closed");
  const Result<const char*> statement = prepare(sql, values);
  if (!statement) return std::unexpected(statement.error());
  const BoundValues bound(values);
  return collect(bound.send(connection_.get(), *statement), bound.patience());
}

// The check is pipelined behind the statement's commit, so it costs no round trip.
Result<Connection::CheckedRows> Connection::run_checked(std::string_view sql,
                                                        std::initializer_list<SqlValue> values) {
  const Result<const char*> check = prepare(kSettingsAge, {});
  const Result<const char*> statement = check ? prepare(sql, values) : check;
  if (!statement) return std::unexpected(statement.error());
  PGconn* const server = connection_.get();
  const BoundValues bound(values);
  const Instant start = monotonic_now();
  const bool sent = pq().PQenterPipelineMode(server) != 0 && bound.send(server, *statement) != 0 &&
                    pq().PQpipelineSync(server) != 0 && BoundValues({}).send(server, *check) != 0 &&
                    pq().PQpipelineSync(server) != 0;
  const Result<SqlRows> rows = collect(sent ? 1 : 0, bound.patience());
  const Result<SqlRows> settings = rows ? collect(1, kPatience) : rows;
  if (!settings) return std::unexpected(settings.error());
  if (pq().PQexitPipelineMode(server) == 0) return disconnect(pq().PQerrorMessage(server));
  // A negative age means that the server's clock was set back.
  const Millis age{settings->number(0, "age")};
  return CheckedRows{*rows, age.count >= 0 && age <= monotonic_now() - start + kReloadSettleTime};
}

Result<SqlRows> Connection::commit(std::string_view sql, std::initializer_list<SqlValue> values) {
  bool in_doubt = false;
  for (const Instant start = monotonic_now();;) {
    const Status open = ensure_connected();
    Result<SqlRows> rows = open ? commit_connected(sql, values) : std::unexpected(open.error());
    // A repetition that finds its work done changes no row, and so waits for no replica.
    if (rows && in_doubt)
      if (const Status confirmed = confirm_reads(); !confirmed)
        rows = std::unexpected(confirmed.error());
    if (rows || !address_.dialer->waits_for_outages()) return rows;
    in_doubt = in_doubt || (open && last_failure_ == Cause::kOutage);
    if (!await_retry(start, rows.error()))
      return std::unexpected(in_doubt ? unconfirmed(rows.error()) : rows.error());
  }
}

Status Connection::confirm_reads() {
  if (connection_ == nullptr) return disconnect("the connection closed");
  return to_status(commit_connected(kConfirmingWrite, {}));
}

Result<SqlRows> Connection::commit_connected(std::string_view sql,
                                             std::initializer_list<SqlValue> values) {
  if (address_.single_database) return follow_up(sql, values);
  const Result<CheckedRows> first = run_checked(sql, values);
  Result<CheckedRows> last = first;
  for (int count = 0; last && last->reloaded; ++count) {
    if (count == kMaxConfirmations) return disconnect("it keeps reloading its settings");
    sleep_for(kReloadSettleTime, stop_);
    last = run_checked(kConfirmingWrite, {});
  }
  if (!last) return std::unexpected(last.error());
  return first->rows;
}

Status Connection::execute(std::string_view sql, std::initializer_list<SqlValue> values) {
  return to_status(commit(sql, values));
}

// Reads to the end of one transaction: the rows arrive before the commit, which may still fail.
Result<SqlRows> Connection::collect(int sent, Millis patience) {
  if (sent == 0) return disconnect(pq().PQerrorMessage(connection_.get()));
  const bool pipelined = pq().PQpipelineStatus(connection_.get()) != PQ_PIPELINE_OFF;
  SqlRows rows;
  // A null result ends a statement. In a pipeline, the end of the transaction follows it.
  for (int statements_ended = 0; statements_ended < (pipelined ? 2 : 1);) {
    if (const Status ready = await_result(patience); !ready) return std::unexpected(ready.error());
    PGresult* const result = pq().PQgetResult(connection_.get());
    if (result == nullptr) {
      ++statements_ended;
      continue;
    }
    const SqlRows owned(result);
    const ExecStatusType status = pq().PQresultStatus(result);
    if (status == PGRES_PIPELINE_SYNC) {
      if (!warning_.empty()) return disconnect(warning_);
      return rows;
    }
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK)
      return disconnect(message_of(result),
                        is_outage(state_of(result)) ? Cause::kOutage : Cause::kRefusal);
    rows = owned;
  }
  if (!warning_.empty()) return disconnect(warning_);
  if (pipelined || pq().PQtransactionStatus(connection_.get()) != PQTRANS_IDLE)
    return disconnect("the connection closed");
  return rows;
}

Status Connection::await_result(Millis patience) {
  for (Millis silent; silent < patience;) {
    const int unsent = pq().PQflush(connection_.get());
    if (unsent < 0) return disconnect(pq().PQerrorMessage(connection_.get()));
    if (unsent == 0 && pq().PQisBusy(connection_.get()) == 0) return {};
    pollfd socket{pq().PQsocket(connection_.get()),
                  static_cast<short>(POLLIN | (unsent > 0 ? POLLOUT : 0)), 0};
    if (poll(&socket, 1, kStopCheckMillis) > 0) {
      silent = {};
      answered_at_ = monotonic_now();
    } else if (stop_.stop_requested()) {
      return disconnect("the request was abandoned");
    } else {
      silent.count += kStopCheckMillis;
    }
    // Also on a silent socket: libpq may read only 8 KiB of a 16 KiB TLS record, and poll() does
    // not see the rest in OpenSSL's buffer.
    if (!read_input()) return disconnect(pq().PQerrorMessage(connection_.get()));
  }
  address_.dialer->note_outage(monotonic_now() + Millis{-patience.count});
  return disconnect(
      fmt::format("no answer within {} s; check the network and the synchronous replicas",
                  patience.count / 1000));
}

bool Connection::read_input() {
  if (pq().PQconsumeInput(connection_.get()) == 0) return false;
  while (PGnotify* const notification = pq().PQnotifies(connection_.get())) {
    pq().PQfreemem(notification);
    notified_ = true;
  }
  return true;
}

void Connection::await_notification(Millis time) {
  const auto read = [this] {
    if (connection_ != nullptr && !read_input()) (void)disconnect({});
  };
  read();
  // Without a connection the descriptor is -1, and poll() only sleeps.
  pollfd socket{pq().PQsocket(connection_.get()), POLLIN, 0};
  if (!notified_ && poll(&socket, 1, static_cast<int>(time.count)) > 0) read();
  notified_ = false;
}

std::unexpected<Error> Connection::disconnect(std::string_view reason, Cause cause) {
  last_failure_ = cause;
  // `reason` may point into the connection.
  auto error = failed(Code::kUnavailable, "cannot use the database: " + single_line(reason));
  if (connection_ != nullptr && pq().PQstatus(connection_.get()) != CONNECTION_OK)
    address_.dialer->note_outage(monotonic_now());
  // A server that is reachable but cannot commit may have been replaced.
  if (pq().PQstatus(connection_.get()) == CONNECTION_OK && !stop_.stop_requested())
    address_.dialer->avoid(connection_);
  close();
  return error;
}

void Connection::close() {
  connection_.reset();
  prepared_.clear();
  warning_.clear();
}

}  // namespace waggle::cluster
