// The command `troupe compensate`, which tells a workflow that cannot go on to undo its steps.
#include <iostream>

#include "module_commands.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/rpc/status.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe {
namespace {

constexpr char kCompensateEntry[] = R"(
  compensate TYPE/KEY ID   runs the recorded compensations of a workflow that is stuck, or that waits
                           for a call which is never answered. The workflow then ends)";

int RunCompensateCommand(const std::vector<std::string>& arguments) {
  CallCommand command;
  Flags flags;
  AddClusterFlags(flags, command.cluster);
  AddCallOnlyFlags(flags, command);
  flags.Words("", [&command](const std::string& word) {
    command.words.push_back(word);
    return true;
  });
  absl::Status read = flags.Read(arguments);
  read.Update(CheckTimeout(command));
  if (command.words.size() != 2 || command.words[0].find('/') == std::string::npos)
    read.Update(absl::InvalidArgumentError("compensate: expected TYPE/KEY and a workflow's id"));
  if (!read.ok()) return RefuseArguments(read);

  Connection connection(command.cluster);
  ClientAccess access(connection.client);
  const auto actor = ActorNamed(command.words[0], *ClientAccess(connection.client).map());
  if (!actor.ok()) Throw(Unimplemented(std::string(actor.status().message())));
  auto request = ReferTo<schema::HasWorkflows>(access.Origin(), *actor, OptionsOf(command))
                     .compensateWorkflowRequest();
  request.setId(command.words[1].c_str());
  request.send().wait(connection.wait_scope());
  if (!command.cluster.json)
    std::cout << "It compensates now. `troupe actors workflows` shows how that ends." << std::endl;
  return 0;
}

}  // namespace

void AddCompensateCommand(ModuleCommands& modules) {
  modules.commands.push_back({"compensate", RunCompensateCommand});
  modules.help_entries["compensate"] = kCompensateEntry;
}

}  // namespace troupe
