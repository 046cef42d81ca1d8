// `troupe sql`: answers SQL from a copy of a running cluster, or from a backup.
#include <fcntl.h>
#include <unistd.h>

#include <clocale>
#include <iostream>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "backup_command.h"
#include "module_commands.h"
#include "sql_session.h"
#include "troupe/actors/client_access.h"
#include "troupe/ops/backup/backup_stream.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

constexpr int kExitWithWarnings = 3;
constexpr absl::Duration kSqlPatience = absl::Minutes(2);  // Somebody waits for the answer.

constexpr const char* kSqlHelp = R"(
  sql [STATEMENTS]         answers SQL from one moment of the cluster, or of a backup with --from.
                           Each type is a table: `troupe sql "select sum(cents) from Wallet"`.
                           Without statements, it reads the standard input, or shows a prompt. The
                           exit code is 3 if the result may be incomplete)";

struct SqlRequest {
  ClusterAccess cluster;
  std::optional<std::string> statements;
  std::string from;
  std::string db;
  bool csv = false;
  ExportOptions options = {.patience = kSqlPatience};
};

absl::StatusOr<SqlRequest> ReadSqlRequest(const std::vector<std::string>& arguments) {
  SqlRequest request;
  bool with_memory_only = false;
  int hold_ms = static_cast<int>(absl::ToInt64Milliseconds(request.options.hold_limit));
  Flags flags;
  AddClusterFlags(flags, request.cluster);
  flags.Words("sql: expected the statements in quotes, as one argument, got also",
              [&request](const std::string& word) {
                return !std::exchange(request.statements, word).has_value();
              });
  flags.Text("from", "BACKUP", request.from,
             "Reads this backup, or the newest one in this directory, in place of the cluster.");
  flags.Switch("csv", request.csv, "Prints CSV.");
  flags.Text("db", "FILE", request.db, "Saves all tables as a new database of SQLite.");
  flags.Switch("with-memory-only", with_memory_only,
               "Also copies the types that are marked memory_only into the temporary files.");
  flags.Number("hold-ms", hold_ms, {1, static_cast<int>(absl::ToInt64Milliseconds(kHoldLimitMax))},
               "For how long the copy may delay calls.");
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (request.csv && request.cluster.json)
    return absl::InvalidArgumentError("sql: expected --csv or --json, got both");
  request.options.without_memory_only = !with_memory_only;
  request.options.hold_limit = absl::Milliseconds(hold_ms);
  return request;
}

MirrorSource SourceInCluster(const SqlRequest& request, const SavepointJudges& judges,
                             Progress& progress) {
  auto connection = std::make_shared<Connection>(request.cluster);
  TypeSchemas schemas = FetchSchemas(*connection);
  return {std::move(schemas), [connection, &request, &judges, &progress] {
            kj::AutoCloseFd file = NamelessFileIn(DefaultDirectoryForBackups());
            const std::string name = "a temporary file in " + DefaultDirectoryForBackups();
            BackupStream stream(ClientAccess(connection->client).host(),
                                kj::AutoCloseFd(::fcntl(file.get(), F_DUPFD_CLOEXEC, 0)), name);
            Exported exported = ExportActors(*connection, request.options, stream, progress);
            stream.Finish(std::move(exported.info), {}).wait(connection->wait_scope());
            const auto stored =
                BackupOnDisk::Of({std::make_shared<BackupFile>(name, kj::mv(file))});
            return MirrorSource::Copy{{stored.backup, judges}, std::move(exported.left_out)};
          }};
}

MirrorSource SourceInBackup(const SqlRequest& request, const SavepointJudges& judges) {
  const StoredBackup backup = BackupOnDisk::Open(request.from).backup;
  MirrorSource source{{}, [backup, &judges] { return MirrorSource::Copy{{backup, judges}}; }};
  for (const std::string& schema : backup.info.schemas)
    source.schemas.push_back(std::make_shared<TypeSchema>(Payload::Own(CopyWords(schema))));
  if (!source.schemas.empty()) return source;
  try {
    Connection connection(request.cluster);
    source.schemas = FetchSchemas(connection);
  } catch (const kj::Exception& error) {
    Throw(
        Failed("this backup has no schemas, so name a running node of its service with --nodes: " +
               Words(error)));
  }
  return source;
}

int RunSqlCommand(const std::vector<std::string>& arguments, const SavepointJudges& judges) {
  const auto request = ReadSqlRequest(arguments);
  if (!request.ok()) return RefuseArguments(request.status());
  // For the widths of characters, and for typing them at the prompt.
  std::setlocale(LC_CTYPE, "C.UTF-8");  // NOLINT(concurrency-mt-unsafe): no thread runs yet.
  Progress progress(Progress::Style::kBar);
  MirrorSource source = request->from.empty() ? SourceInCluster(*request, judges, progress)
                                              : SourceInBackup(*request, judges);
  source.on_progress = [&progress](size_t shards, size_t all, uint64_t rows) {
    if (shards == 0) progress.Begin("filling tables");
    shards < all ? progress.Set(absl::StrCat(rows, " rows"), shards, all) : progress.End();
  };
  int code = 0;
  source.on_warning = [&code](const std::string& warning) {
    PrintError("warning: " + warning);
    code = kExitWithWarnings;
  };
  Mirror mirror(std::move(source));
  using enum ResultFormat;
  SqlSession session(mirror,
                     request->csv            ? kCsv
                     : request->cluster.json ? kJson
                                             : kTable,
                     std::cout);
  if (request->statements) {
    session.Run(*request->statements);
  } else if (::isatty(STDIN_FILENO) != 1) {
    session.Run(std::string(std::istreambuf_iterator<char>(std::cin), {}));
  } else if (request->db.empty()) {
    session.RunPrompt();
  }
  if (!request->db.empty()) mirror.SaveAs(request->db);
  return code;
}

}  // namespace

void AddSqlCommands(ModuleCommands& modules) {
  modules.help_entries["sql"] = kSqlHelp;
  modules.commands.push_back(
      {"sql", [judges = modules.savepoint_judges](const std::vector<std::string>& arguments) {
         return RunSqlCommand(arguments, judges);
       }});
}

}  // namespace troupe
