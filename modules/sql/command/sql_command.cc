// `troupe sql`: answers SQL from a copy of a running cluster, a backup or an archive.
// `troupe changes`: prints the changes of an archive.
#include <fcntl.h>
#include <unistd.h>

#include <clocale>
#include <iostream>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "archive_follower.h"
#include "backup_command.h"
#include "module_commands.h"
#include "sql_session.h"
#include "troupe/actors/client_access.h"
#include "troupe/ops/backup/backup_stream.h"
#include "troupe/ops/status/findings.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr int kExitWithWarnings = 3;
constexpr absl::Duration kSqlPatience = absl::Minutes(2);  // Somebody waits for the answer.
constexpr absl::Duration kSqlSilence = absl::Seconds(2);

constexpr const char* kSqlHelp = R"(
  sql [STATEMENTS]         answers SQL from one moment of the cluster, or with --from of a backup or
                           archive. Each type is a table: `troupe sql "select sum(cents) from Wallet"`.
                           Without statements, it reads the standard input, or shows a prompt. The
                           exit code is 3 if the result may be incomplete. --follow keeps the
                           file of --db at an archive's newest point)";
constexpr const char* kChangesHelp = R"(
  changes ARCHIVE          prints the rows of those tables as lines of JSON, and then their changes,
                           until it is stopped. With --state, it goes on where it has ended)";

struct SqlRequest {
  ClusterAccess cluster;
  std::optional<std::string> statements;
  BackupSource from;
  std::string db;
  bool csv = false;
  bool follows = false;
  FollowOptions follow;
  ExportOptions options = {.patience = kSqlPatience};
};

absl::StatusOr<SqlRequest> ReadSqlRequest(std::vector<std::string> arguments) {
  // Statements may begin with a comment, which is no flag.
  for (std::string& word : arguments) {
    if (word.starts_with("-- ") || (word.starts_with("--") && word.find('\n') != word.npos))
      word.insert(0, " ");
  }
  SqlRequest request;
  bool with_memory_only = false;
  int hold_ms = static_cast<int>(absl::ToInt64Milliseconds(request.options.hold_limit));
  Flags flags;
  AddClusterFlags(flags, request.cluster);
  flags.Words("sql: expected the statements in quotes, as one argument, got also",
              [&request](const std::string& word) {
                return !std::exchange(request.statements, word).has_value();
              });
  flags.Text("from", "BACKUP", request.from.path,
             "Reads a backup, the newest one in a directory, or an archive, in place of the "
             "cluster. - is a pipe with a backup.");
  request.from.AddFlags(flags);
  flags.Switch("csv", request.csv, "Prints CSV.");
  flags.Text("db", "FILE", request.db, "Saves all tables as a new database of SQLite.");
  flags.Switch("follow", request.follows,
               "Keeps the file of --db at the newest point of the archive, until it is stopped.");
  request.follow.AddFlags(flags);
  flags.Switch("with-memory-only", with_memory_only,
               "Also copies the types that are marked memory_only into the temporary files.");
  flags.Number("hold-ms", hold_ms, {1, static_cast<int>(absl::ToInt64Milliseconds(kHoldLimitMax))},
               "For how long the copy may delay calls.");
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (request.csv && request.cluster.json)
    return absl::InvalidArgumentError("sql: expected --csv or --json, got both");
  if (request.from.path.empty() && !request.from.at.empty())
    return absl::InvalidArgumentError("sql: --at needs an archive: name it with --from");
  if (request.follows && (request.from.path.empty() || request.db.empty()))
    return absl::InvalidArgumentError("sql: --follow needs --from ARCHIVE and --db FILE");
  if (request.follows && (request.statements || !request.from.at.empty())) {
    return absl::InvalidArgumentError(
        "sql: --follow takes no statements and no --at: ask its file with sqlite3");
  }
  if (!request.follows && (request.follow.ends_at_newest || !request.follow.metrics.empty()))
    return absl::InvalidArgumentError("sql: --once and --metrics need --follow");
  request.follow.archive = request.from.path;
  request.follow.temp_dir = request.from.temp_dir;
  if (request.from.path == kPipePath && !request.statements && request.db.empty()) {
    return absl::InvalidArgumentError(
        "sql: with --from -, the standard input is the backup: give the statements as an argument");
  }
  request.options.without_memory_only = !with_memory_only;
  request.options.hold_limit = absl::Milliseconds(hold_ms);
  return request;
}

// Says what is wrong with the cluster, if the command waits for a while. Ends with the result.
kj::Promise<void> ExplainWaiting(Connection& connection) {
  return ClientAccess(connection.client)
      .timer()
      .afterDelay(ToKj(kSqlSilence))
      .then([&connection] { return AskForStatus(connection.client, kSqlSilence); })
      .then([&connection](const StatusReport& report) -> kj::Promise<void> {
        if (FindingsOf(report).front().grade != Grade::kBad) return ExplainWaiting(connection);
        PrintError("waiting for the cluster: " + Summary(report));
        return kj::READY_NOW;
      })
      .eagerlyEvaluate(nullptr);
}

MirrorSource SourceInCluster(const SqlRequest& request, const SavepointJudges& judges,
                             Progress& progress) {
  auto connection = std::make_shared<Connection>(request.cluster);
  const auto explaining = ExplainWaiting(*connection);
  const SharedMap map = ClientAccess(connection->client).map();
  MirrorSource source{
      MirrorSchemas::Choose(map->types, FetchSchemas(*connection), request.follow.types), nullptr};
  source.copy = [connection, &request, &judges, &progress] {
    const auto explaining = ExplainWaiting(*connection);
    kj::AutoCloseFd file = NamelessFileIn(request.from.temp_dir);
    const std::string name = "a temporary file in " + request.from.temp_dir;
    BackupStream stream(ClientAccess(connection->client).host(),
                        kj::AutoCloseFd(::fcntl(file.get(), F_DUPFD_CLOEXEC, 0)), name);
    Exported exported = ExportActors(*connection, request.options, stream, progress);
    stream.Finish(std::move(exported.info), {}).wait(connection->wait_scope());
    const auto stored = BackupOnDisk::Of({std::make_shared<BackupFile>(name, kj::mv(file))});
    return MirrorSource::Copy{{stored.backup, judges}, std::move(exported.left_out)};
  };
  return source;
}

MirrorSource SourceInBackup(const SqlRequest& request, const SavepointJudges& judges,
                            const OpenedBackup& opened) {
  const StoredBackup& backup = opened.backup;
  TypeSchemas schemas = SchemasOf(backup.info);
  try {
    // The point of an archive never takes the schemas of today.
    if (schemas.empty() && opened.with_blobs) {
      Connection connection(request.cluster);
      schemas = FetchSchemas(connection);
    }
  } catch (const kj::Exception& error) {
    Throw(
        Failed("this backup has no schemas, so name a running node of its service with --nodes: " +
               Words(error)));
  }
  return {MirrorSchemas::Choose(backup.info.types, std::move(schemas), request.follow.types),
          [backup, &judges] {
            return MirrorSource::Copy{{backup, judges}};
          }};
}

int RunSqlCommand(const std::vector<std::string>& arguments, const SavepointJudges& judges,
                  const OpenArchive& open_archive) {
  const auto request = ReadSqlRequest(arguments);
  if (!request.ok()) return RefuseArguments(request.status());
  if (request->follows) {
    request->follow.RequireArchive();
    return RunFollower(request->follow, judges, *CopyIntoSqlite(request->db));
  }
  // For the widths of characters, and for typing them at the prompt.
  std::setlocale(LC_CTYPE, "C.UTF-8");  // NOLINT(concurrency-mt-unsafe): no thread runs yet.
  Progress progress(Progress::Style::kBar);
  MirrorSource source =
      request->from.path.empty()
          ? SourceInCluster(*request, judges, progress)
          : SourceInBackup(*request, judges, OpenBackup(request->from, open_archive, progress));
  progress.End();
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
  try {
    if (request->statements) {
      session.Run(*request->statements);
    } else if (::isatty(STDIN_FILENO) == 1) {
      if (request->db.empty()) session.RunPrompt();
    } else if (request->from.path != kPipePath) {
      session.Run(std::string(std::istreambuf_iterator<char>(std::cin), {}));
    }
  } catch (const OutputClosed&) {
    if (!request->db.empty())
      Throw(Failed("the output was closed, so " + request->db + " is not saved"));
  }
  if (!request->db.empty()) mirror.SaveAs(request->db);
  return code;
}

int RunChangesCommand(const std::vector<std::string>& arguments, const SavepointJudges& judges) {
  FollowOptions options;
  std::string at, state_file;
  Flags flags;
  flags.Words("changes: expected one archive, got also", [&options](const std::string& word) {
    return std::exchange(options.archive, word).empty();
  });
  flags.Text("at", "TIME", at,
             "Begins with the last point at or before this time, such as 2027-03-02T14:03:10Z, "
             "14:03 or -10m, and not with the newest.");
  flags.Switch("only-changes", options.skips_first_copy,
               "Does not print the rows of the first point.");
  flags.Text("state", "FILE", state_file,
             "Notes in this file what has been printed. The next run goes on from there, whatever "
             "--at says.");
  options.AddFlags(flags);
  if (absl::Status read = flags.Read(arguments); !read.ok()) return RefuseArguments(read);
  if (options.archive.empty())
    return RefuseArguments(
        absl::InvalidArgumentError("changes: expected a directory, or rclone:REMOTE:PATH"));
  options.RequireArchive();
  const auto target = CopyIntoLines(STDOUT_FILENO, state_file);
  if (!at.empty() && target->ReadPlace().reached.empty()) {
    // Waiting would not bring a point that is too old.
    options.first =
        ArchiveReader(options.archive, options.temp_dir)
            .ReadIndex()
            .PointAt(ParsePointInTime(at, absl::Now(), absl::LocalTimeZone()), options.archive);
  }
  return RunFollower(options, judges, *target);
}

}  // namespace

void AddSqlCommands(ModuleCommands& modules) {
  modules.help_entries["sql"] = kSqlHelp;
  modules.help_entries["changes"] = kChangesHelp;
  modules.commands.push_back(
      {"changes", [judges = modules.savepoint_judges](const std::vector<std::string>& arguments) {
         return RunChangesCommand(arguments, judges);
       }});
  modules.commands.push_back(
      {"sql", [judges = modules.savepoint_judges,
               open_archive = modules.open_archive](const std::vector<std::string>& arguments) {
         return RunSqlCommand(arguments, judges, open_archive);
       }});
}

}  // namespace troupe
