#include "run_node.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>

#include "run_input_feed.h"
#include "run_messages.h"
#include "troupe/compute/pmi/pmi_server.h"
#include "troupe/compute/program.h"
#include "troupe/rpc/status.h"

namespace troupe {

int RunNodeOfCommand(std::vector<std::string> arguments) {
  RunPmiServerIfAsked();
  const char* const text = std::getenv(kRankCommandVariable);
  const auto command = KeeperMessage::Decode(text == nullptr ? "" : text).fields;
  if (command.empty()) throw Failed("only `troupe run` uses this command");
  ::unsetenv(kRankCommandVariable);
  // The ranks must not inherit the socket to the keeper.
  const int keeper = ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0);
  ::dup2(kj::AutoCloseFd(::open("/dev/null", O_RDONLY)), STDIN_FILENO);
  arguments.insert(arguments.begin(), kRunNodeCommand);  // As the name of the program.
  std::vector<char*> argv;
  for (std::string& word : arguments) argv.push_back(word.data());
  argv.push_back(nullptr);
  return Program()
      .Command("main", command, [keeper] { return OpenInputFeed(keeper); })
      .Run(static_cast<int>(arguments.size()), argv.data());
}

}  // namespace troupe
