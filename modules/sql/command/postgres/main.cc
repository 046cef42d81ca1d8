// troupe-postgres: keeps the tables of `troupe sql` in PostgreSQL, at the newest point of an
// archive.
#include <csignal>
#include <cstring>
#include <iostream>
#include <span>
#include <string>
#include <vector>

#include "archive_follower.h"
#include "module_commands.h"
#include "postgres_copy.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

constexpr const char* kPostgresUsage =
    R"(usage: troupe-postgres ARCHIVE postgres://USER@HOST/DATABASE [FLAG]...

Keeps a table for each type of actor and each of its maps in PostgreSQL, at the newest point of an
archive, until it is stopped. ARCHIVE is a directory or rclone:REMOTE:PATH. The password may be in
the URL, in PGPASSWORD or in ~/.pgpass.

)";

bool IsPostgresUrl(const std::string& word) {
  return word.starts_with("postgres://") || word.starts_with("postgresql://");
}

int RunPostgres(int argc, char** argv) {
  // The URL is taken out first, so that no error quotes it, and `ps` does not show it.
  std::vector<std::string> urls;
  std::vector<char*> others;
  for (char* const argument : std::span(argv, static_cast<size_t>(argc))) {
    if (!IsPostgresUrl(argument)) {
      others.push_back(argument);
      continue;
    }
    std::memset(argument, 'x', urls.emplace_back(argument).size());
  }
  FollowOptions options;
  std::vector<std::string> words;
  bool shows_version = false;
  Flags flags;
  flags.Words("", [&words](const std::string& word) {
    words.push_back(word);
    return true;
  });
  options.AddFlags(flags);
  flags.Switch("version", shows_version, "Prints the version, then exits.");
  if (const auto code = ReadCommandLine("troupe-postgres", kPostgresUsage + flags.Help(), flags,
                                        static_cast<int>(others.size()), others.data()))
    return *code;
  if (shows_version) {
    std::cout << "troupe-postgres " << kVersion << "\n";
    return 0;
  }
  if (words.size() != 1 || urls.size() != 1) {
    std::cerr << "troupe-postgres: expected an archive, and a URL that begins with postgres://; "
                 "--help tells more\n";
    return 2;
  }
  options.archive = words[0];
  options.RequireArchive();
  ModuleCommands modules;
#ifdef TROUPE_HAS_TRANSACTIONS
  AddTransactionsCommands(modules);
#endif
  return RunFollower(options, modules.savepoint_judges, *CopyIntoPostgres(urls[0]));
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);  // The database or rclone may end at any time.
  try {
    return troupe::RunPostgres(argc, argv);
  } catch (const kj::Exception& error) {
    troupe::PrintError(troupe::Words(error));
    return 1;
  }
}
