#include "postgres_connection.h"

#include <libpq-fe.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kj/common.h"
#include "result_printer.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// libpq's errors quote what they do not understand, and that may be a part of the password.
void RequireWellFormedUrl(const std::string& url) {
  PQconninfoOption* const options = PQconninfoParse(url.c_str(), nullptr);
  KJ_DEFER(PQconninfoFree(options));
  bool is_well_formed = options != nullptr;
  for (const auto* one = options; one != nullptr && one->keyword != nullptr; ++one) {
    const std::string_view name = one->keyword, value = one->val == nullptr ? "" : one->val;
    if (name == "host" || name == "port" || name == "dbname")
      is_well_formed &= value.find('@') == value.npos;
  }
  if (is_well_formed) return;
  Throw(
      Failed("expected a URL such as postgres://USER:PASSWORD@HOST:PORT/DATABASE. In a password, "
             "write %40 for @, %2F for / and %25 for %, or set PGPASSWORD instead"));
}

[[noreturn]] void ThrowOfPostgres(const std::string& words) {
  const absl::string_view lines = absl::StripAsciiWhitespace(words);
  Throw(Failed("PostgreSQL: " + absl::StrReplaceAll(lines, {{"\t", ""}})));
}

}  // namespace

PostgresConnection::PostgresConnection(std::string url)
    : url_(std::move(url)), connection_(nullptr, PQfinish) {
  RequireWellFormedUrl(url_);
}

void PostgresConnection::Reconnect() {
  // The URL overrides what comes before it.
  const std::array<const char*, 9> names = {
      "fallback_application_name", "connect_timeout",  "keepalives_idle", "keepalives_interval",
      "keepalives_count",          "tcp_user_timeout", "dbname",          "client_encoding"};
  const std::array<const char*, 9> values = {"troupe-postgres", "10",         "10",  "5", "3",
                                             "30000",           url_.c_str(), "UTF8"};
  Close();
  connection_.reset(PQconnectdbParams(names.data(), values.data(), 1));
  if (PQstatus(connection_.get()) != CONNECTION_OK)
    ThrowOfPostgres(PQerrorMessage(connection_.get()));
  PQsetErrorContextVisibility(connection_.get(), PQSHOW_CONTEXT_NEVER);
}

PostgresConnection::Result PostgresConnection::Checked(pg_result* result) {
  Result owned(result, PQclear);
  const ExecStatusType status = PQresultStatus(result);
  if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK || status == PGRES_COPY_IN)
    return owned;
  // These classes of errors are about the connection, the transaction, rights or resources.
  const char* const state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
  has_refused_row_ =
      state != nullptr && PQstatus(connection_.get()) == CONNECTION_OK &&
      std::ranges::none_of(
          std::array{"08", "25", "40", "42", "53", "55", "57", "58", "XX"},
          [state](const char* one) { return std::string_view(state).starts_with(one); });
  ThrowOfPostgres(PQerrorMessage(connection_.get()));
}

std::vector<SqlRow> PostgresConnection::Run(const std::string& sql,
                                            std::span<const SqlValue> parameters) {
  std::vector<std::string> texts(parameters.size());
  std::vector<const char*> values(parameters.size());
  for (size_t i = 0; i < parameters.size(); ++i) {
    if (parameters[i] != SqlValue()) values[i] = (texts[i] = PlainTextOf(parameters[i])).c_str();
  }
  const Result result =
      Checked(parameters.empty()
                  ? PQexec(connection_.get(), sql.c_str())
                  : PQexecParams(connection_.get(), sql.c_str(), static_cast<int>(values.size()),
                                 nullptr, values.data(), nullptr, nullptr, 0));
  std::vector<SqlRow> rows(static_cast<size_t>(PQntuples(result.get())),
                           SqlRow(static_cast<size_t>(PQnfields(result.get()))));
  for (int number = 0; SqlRow & row : rows) {
    for (int column = 0; SqlValue & value : row) {
      if (PQgetisnull(result.get(), number, column) == 0)
        value = PQgetvalue(result.get(), number, column);
      ++column;
    }
    ++number;
  }
  return rows;
}

void PostgresConnection::Copy(const std::string& into, std::string_view rows) {
  pg_conn* const connection = connection_.get();
  Checked(PQexec(connection, absl::StrCat("copy ", into, " from stdin").c_str()));
  if (PQputCopyData(connection, rows.data(), static_cast<int>(rows.size())) != 1 ||
      PQputCopyEnd(connection, nullptr) != 1)
    ThrowOfPostgres(PQerrorMessage(connection));
  while (pg_result* const result = PQgetResult(connection)) Checked(result);
}

}  // namespace troupe
