// Operator commands: `troupe recover`, `declare-lost`, `remove-node`, `raise-level`,
// `resolve-fork` and `confirm-clock`.
//
// The functions read the command's arguments, ask the operator to confirm, send the request to a
// node, and print the result.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {

// How a command reaches the cluster, and how it prints the result.
struct ClusterAccess {
  // The command asks these nodes one after the other, until one answers.
  std::vector<std::string> nodes = {"127.0.0.1:7100"};
  std::string cluster_name = "troupe";
  std::string certs;  // The directory with the certificates of this client, or empty.
  bool json = false;
};

struct OperatorCommand {
  OperatorRequest request;
  ClusterAccess cluster;
};

// Adds the flags of all commands that talk to a cluster, such as --nodes.
void AddClusterFlags(Flags& flags, ClusterAccess& cluster);
// Prints why the arguments of a command are wrong, or its flags if Flags::Read() has met --help.
// Returns the exit code of the command.
int RefuseArguments(const absl::Status& why);
// Returns the event loop and the network that a command uses. Errors: as ReadCertificates(), and
// InvalidArgument for a wrong TROUPE_NODES.
absl::StatusOr<kj::Own<UvMachine>> MakeMachine(const ClusterAccess& cluster);
// Adds the flags of AddClusterFlags(), and those that only the operator commands have.
void AddOperatorFlags(Flags& flags, OperatorCommand& command);

// `name` is one of the commands above, such as "recover". Errors: InvalidArgument, with a message
// that says what was expected.
absl::StatusOr<OperatorCommand> ReadOperatorCommand(const std::string& name,
                                                    const std::vector<std::string>& arguments);
// Returns a text that says what the cluster would lose by the request. The operator reads it before
// confirming.
std::string Consequence(const OperatorRequest& request);
std::string ToText(const OperatorRequest& request, const OperatorReply& reply);
std::string ToJson(const OperatorReply& reply);  // Returns one line.

// Sends the request and prints the reply. Returns the exit code.
int RunOperatorCommand(const OperatorCommand& command);

// Prints an error in which callers may have chosen some words.
void PrintError(const std::string& text);

}  // namespace troupe
