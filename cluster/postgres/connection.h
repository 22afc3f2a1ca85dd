#pragma once

// A connection to the PostgreSQL primary, for one thread at a time. Each statement is its own
// transaction. Success means that the server reported neither an error nor a warning, so a change
// made by commit() or execute() is replicated.
//
// After a failure the outcome is unknown. The connection is closed, never cancelled, because
// cancelling the wait for a replica reports success. The next statement reconnects.
//
// If the dialer has an OutageWait, query(), commit() and execute() repeat their statement during an
// outage, so it must be safe to repeat. A change that stays in doubt then fails with kUnknown.

#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "cluster/postgres/dialer.h"

struct pg_result;

namespace waggle::cluster {

struct DatabaseAddress {
  std::shared_ptr<Dialer> dialer;
  bool single_database = false;
  std::string cluster_id{};  // if set, a database that holds another cluster is refused
};

// Changes nothing, but waits for a replica like any other write. That confirms all earlier commits.
inline constexpr std::string_view kConfirmingWrite = "UPDATE waggle.cluster SET version = version";

// Turns an error into kUnknown, because a change may have been committed or may go on.
[[nodiscard]] Error unconfirmed(Error error);

struct Bytea {
  std::string_view bytes;
};
using SqlValue = std::variant<std::int64_t, std::string_view, Bytea>;

class SqlRows {
 public:
  explicit SqlRows(pg_result* result = nullptr);

  [[nodiscard]] int size() const;
  // A text or bytea column. NULL is empty.
  [[nodiscard]] std::string_view text(int row, const char* column) const;
  // An int8 or boolean column. NULL is 0.
  [[nodiscard]] std::int64_t number(int row, const char* column) const;

 private:
  std::shared_ptr<pg_result> result_;
};

class Connection {
 public:
  // A listening connection must be used regularly, or notifications pile up in the server.
  enum class Notifications : std::uint8_t { kIgnore, kListen };

  explicit Connection(DatabaseAddress address, Notifications notifications = Notifications::kIgnore)
      : address_(std::move(address)), notifications_(notifications) {}
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Statements fail promptly once a stop is requested.
  void abandon_on(std::stop_token stop) { stop_ = std::move(stop); }

  // Prepares `sql` on first use.
  [[nodiscard]] Result<SqlRows> query(std::string_view sql,
                                      std::initializer_list<SqlValue> values = {});
  // Like query(), for a read that must reach the same server as the previous statement.
  [[nodiscard]] Result<SqlRows> follow_up(std::string_view sql,
                                          std::initializer_list<SqlValue> values);
  // For statements that change rows. The server stops waiting for a replica, and reports success,
  // when synchronous replication is switched off. So if it reloaded its settings meanwhile, this
  // succeeds only once a later write has reached a replica.
  [[nodiscard]] Result<SqlRows> commit(std::string_view sql,
                                       std::initializer_list<SqlValue> values = {});
  [[nodiscard]] Status execute(std::string_view sql, std::initializer_list<SqlValue> values = {});
  // Waits until a replica has everything that the previous statement read. Never reconnects, since
  // another server could not confirm that.
  [[nodiscard]] Status confirm_reads();
  // True if an outage has closed the connection, and no statement has reconnected since.
  [[nodiscard]] bool interrupted() const {
    return connection_ == nullptr && last_failure_ == Cause::kOutage;
  }
  // Sleeps until the time is over or a shard changes hands.
  void await_notification(Millis time);
  // The next statement reconnects.
  void close();

 private:
  [[nodiscard]] Status ensure_connected();
  [[nodiscard]] bool await_retry(Instant since, const Error& error);
  [[nodiscard]] bool is_stale();
  [[nodiscard]] Status connect();
  [[nodiscard]] Status start_session();
  // Returns the statement's name.
  [[nodiscard]] Result<const char*> prepare(std::string_view sql,
                                            std::initializer_list<SqlValue> values);
  [[nodiscard]] Result<SqlRows> commit_connected(std::string_view sql,
                                                 std::initializer_list<SqlValue> values);
  struct CheckedRows {
    SqlRows rows;
    bool reloaded = false;  // the server reloaded its settings during or just before the statement
  };
  [[nodiscard]] Result<CheckedRows> run_checked(std::string_view sql,
                                                std::initializer_list<SqlValue> values);
  [[nodiscard]] Result<SqlRows> collect(int sent, Millis patience);
  [[nodiscard]] Status await_result(Millis patience);
  [[nodiscard]] bool read_input();
  enum class Cause : std::uint8_t { kOutage, kRefusal };
  [[nodiscard]] std::unexpected<Error> disconnect(std::string_view reason,
                                                  Cause cause = Cause::kOutage);

  const DatabaseAddress address_;
  const Notifications notifications_;
  std::stop_token stop_;
  PgHandle connection_;
  std::int64_t timeline_ = 0;
  Instant answered_at_{0};
  std::map<std::string, std::string, std::less<>> prepared_;  // SQL to statement name
  std::string warning_;
  bool notified_ = false;
  Cause last_failure_ = Cause::kOutage;
};

}  // namespace waggle::cluster
