#include "run_node.h"

#include <cstdlib>

#include "run_messages.h"
#include "troupe/compute/program.h"
#include "troupe/rpc/status.h"

namespace troupe {

int RunNodeOfCommand(std::vector<std::string> arguments) {
  const char* const text = std::getenv(kRankCommandVariable);
  const auto command = KeeperMessage::Decode(text == nullptr ? "" : text).fields;
  if (command.empty()) throw Failed("only `troupe run` uses this command");
  ::unsetenv(kRankCommandVariable);
  std::vector<char*> argv;
  for (std::string& word : arguments) argv.push_back(word.data());
  argv.push_back(nullptr);
  return Program().Command("main", command).Run(static_cast<int>(arguments.size()), argv.data());
}

}  // namespace troupe
