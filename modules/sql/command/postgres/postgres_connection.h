// PostgresConnection: a connection of libpq, which is made again after it has been closed.
//
// For one thread. All functions block, and throw FAILED with the words of PostgreSQL. No error has
// the password.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/sql/database.h"

struct pg_conn;
struct pg_result;

namespace troupe {

class PostgresConnection {
 public:
  // Refuses a malformed `url`, and does not connect yet.
  explicit PostgresConnection(std::string url);

  void Reconnect();
  void Close() { connection_ = nullptr; }  // Rolls back.
  // Without parameters, `sql` may have several statements. All values of the result are texts.
  std::vector<SqlRow> Run(const std::string& sql, std::span<const SqlValue> parameters = {});
  // `into` is a table and its columns. `rows` are in the text format of COPY.
  void Copy(const std::string& into, std::string_view rows);
  // Says whether the last error may be about a row, such as one of a constraint or a trigger.
  bool has_refused_row() const { return has_refused_row_; }

 private:
  using Result = std::unique_ptr<pg_result, void (*)(pg_result*)>;

  Result Checked(pg_result* result);

  const std::string url_;
  std::unique_ptr<pg_conn, void (*)(pg_conn*)> connection_;
  bool has_refused_row_ = false;
};

}  // namespace troupe
