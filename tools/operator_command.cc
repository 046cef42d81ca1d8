#include "operator_command.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "connection.h"
#include "troupe/actors/names/setting_values.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

// Time limit for the node's reply. It is long because the node may have to wait for three things: a
// quorum of the voters, reports of other nodes, and the moment at which a primary that is cut off
// can no longer answer calls.
constexpr absl::Duration kLimit = absl::Seconds(20);
constexpr size_t kShownMax = 32;

std::string Shown(const std::vector<ShardId>& shards) {
  const size_t shown = std::min(shards.size(), kShownMax);
  const std::vector<ShardId> first(shards.begin(), shards.begin() + static_cast<ptrdiff_t>(shown));
  return absl::StrCat(absl::StrJoin(first, ", "), shown < shards.size() ? ", ..." : "");
}

absl::Status TakeNodes(const std::string& value, std::vector<std::string>& nodes) {
  nodes = absl::StrSplit(value, ',', absl::SkipEmpty());
  if (nodes.empty()) return absl::InvalidArgumentError("--nodes: expected host:port, got nothing");
  for (const auto& node : nodes) {
    if (IsDialAddress(node)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--nodes: expected host:port, got \"", node, "\""));
  }
  return absl::OkStatus();
}

bool Confirmed(const OperatorCommand& command) {
  // The node refuses a removal that needs a confirmation and has none.
  const bool removes = command.request.kind == OperatorRequest::Kind::kRemoveNode;
  if (command.request.confirmed || removes) return true;
  if (::isatty(STDIN_FILENO) != 1) {
    std::cerr << "troupe: " << Consequence(command.request) << "; add --yes to confirm this"
              << std::endl;
    return false;
  }
  std::cerr << Consequence(command.request) << ".\nType yes to confirm this: " << std::flush;
  std::string answer;
  return std::getline(std::cin, answer) && answer == "yes";
}

absl::StatusOr<OperatorCommand> ReadRemoveNode(const std::vector<std::string>& arguments) {
  OperatorCommand command;
  command.request.kind = OperatorRequest::Kind::kRemoveNode;
  Flags flags;
  AddOperatorFlags(flags, command);
  flags.Words("remove-node: expected the name of one node, got", [&](const std::string& word) {
    return IsName(word) && std::exchange(command.request.node, word).empty();
  });
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (!command.request.node.empty()) return command;
  return absl::InvalidArgumentError("remove-node: expected the name of a node");
}

absl::StatusOr<OperatorCommand> ReadResolveFork(const std::vector<std::string>& arguments) {
  OperatorCommand command;
  command.request.kind = OperatorRequest::Kind::kResolveFork;
  bool keeps_current = false;
  Flags flags;
  AddOperatorFlags(flags, command);
  flags.Add({"keep", "NODE,...", "", "names of nodes",
             "The shards go on with the history that these nodes have brought back."},
            [&command](const std::string& value) {
              command.request.node = value;
              const std::vector<std::string> names = absl::StrSplit(value, ',');
              return std::ranges::all_of(names, IsName);
            });
  flags.Switch("keep-current", keeps_current,
               "The shards go on with the history that the cluster serves now.");
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (keeps_current == command.request.node.empty()) return command;
  return absl::InvalidArgumentError("resolve-fork: expected either --keep NODE or --keep-current");
}

absl::StatusOr<OperatorCommand> ReadConfirmClock(const std::vector<std::string>& arguments) {
  OperatorCommand command;
  command.request.kind = OperatorRequest::Kind::kConfirmClock;
  Flags flags;
  AddOperatorFlags(flags, command);
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  return command;
}

absl::StatusOr<OperatorCommand> ReadRaiseLevel(const std::vector<std::string>& arguments) {
  OperatorCommand command;
  command.request.kind = OperatorRequest::Kind::kRaiseLevel;
  Flags flags;
  AddOperatorFlags(flags, command);
  flags.Words("raise-level: expected one format level, such as 2, got",
              [&level = command.request.level](const std::string& word) {
                return level == 0 && absl::SimpleAtoi(word, &level) && level > 0;
              });
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  return command;
}

}  // namespace

void AddClusterFlags(Flags& flags, ClusterAccess& cluster) {
  if (const char* nodes = std::getenv("TROUPE_NODES"); nodes != nullptr && *nodes != 0)
    cluster.nodes = absl::StrSplit(nodes, ',', absl::SkipEmpty());  // MakeMachine() checks them.
  flags.Add({"nodes", "HOST:PORT,...", absl::StrJoin(cluster.nodes, ","), "host:port",
             "Nodes to ask. One that answers is enough. Or set TROUPE_NODES."},
            [&cluster](const std::string& value) { return TakeNodes(value, cluster.nodes); });
  // A node reads the same variables, so the command needs no flags in the container of a node.
  if (const char* name = std::getenv("TROUPE_CLUSTER")) cluster.cluster_name = name;
  if (const char* certs = std::getenv("TROUPE_CERTS")) cluster.certs = certs;
  flags.Text("cluster", "NAME", cluster.cluster_name, "The cluster's name. Or set TROUPE_CLUSTER.");
  flags.Text("certs", "DIR", cluster.certs,
             "A directory with certificates of a client. Needed if the nodes have certificates. "
             "Or set TROUPE_CERTS.");
  flags.Switch("json", cluster.json, "Prints one JSON object, on one line.");
}

void AddOperatorFlags(Flags& flags, OperatorCommand& command) {
  AddClusterFlags(flags, command.cluster);
  if (command.request.kind == OperatorRequest::Kind::kRecoverShards) {
    flags.Add({"node", "HOST:PORT", "", "host:port",
               "The node from which the cluster continues after most voters were "
               "lost for good."},
              [&command](const std::string& value) {
                command.cluster.nodes = {value};
                command.request.kind = OperatorRequest::Kind::kNewGeneration;
                return IsDialAddress(value);
              });
  }
  flags.Switch("yes", command.request.confirmed,
               command.request.kind == OperatorRequest::Kind::kRemoveNode
                   ? "Also removes a node that runs, on whose replicas shards still count, or "
                     "without which fewer replicas would have each answered call."
               : command.request.kind == OperatorRequest::Kind::kRaiseLevel
                   ? "Confirms without being asked that there is no way back but a backup."
                   : "Confirms the loss without being asked.");
}

absl::StatusOr<OperatorCommand> ReadOperatorCommand(const std::string& name,
                                                    const std::vector<std::string>& arguments) {
  if (name == "remove-node") return ReadRemoveNode(arguments);
  if (name == "resolve-fork") return ReadResolveFork(arguments);
  if (name == "confirm-clock") return ReadConfirmClock(arguments);
  if (name == "raise-level") return ReadRaiseLevel(arguments);
  OperatorCommand command;
  const bool recover = name == "recover";
  command.request.kind =
      recover ? OperatorRequest::Kind::kRecoverShards : OperatorRequest::Kind::kDeclareLost;
  Flags flags;
  AddOperatorFlags(flags, command);
  flags.Words(absl::StrCat(name, ": expected a shard's number or a flag, got"),
              [&command](const std::string& word) {
                return absl::SimpleAtoi(word, &command.request.shards.emplace_back());
              });
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  const bool named = !command.request.shards.empty();
  if (!recover && !named) {
    return absl::InvalidArgumentError(
        "declare-lost: expected the numbers of the lost shards, such as 3 17");
  }
  if (command.request.kind == OperatorRequest::Kind::kNewGeneration && named) {
    return absl::InvalidArgumentError(
        "recover --node recovers the whole cluster, not single shards: leave out the shard "
        "numbers");
  }
  return command;
}

std::string Consequence(const OperatorRequest& request) {
  switch (request.kind) {
    case OperatorRequest::Kind::kRecoverShards:
      return request.shards.empty()
                 ? std::string("all LOST shards start again, empty")
                 : absl::StrCat("shards ", Shown(request.shards), " start again, empty");
    case OperatorRequest::Kind::kDeclareLost:
      return absl::StrCat("all replicas of shards ", Shown(request.shards), " are given up");
    case OperatorRequest::Kind::kNewGeneration:
      return "every node that does not answer is removed from the cluster, with all its replicas. "
             "What only these have, perhaps all state, is lost even if they return; make sure that "
             "these nodes do not run. If fewer than three nodes are left, a single replica may "
             "then answer calls";
    case OperatorRequest::Kind::kResolveFork:
      return request.node.empty()
                 ? std::string(
                       "the forked shards keep their current history, and the calls that "
                       "only their forked replicas have are lost")
                 : absl::StrCat("the forked shards take the history of ", request.node,
                                ", and the calls that they have answered since the fork are lost");
    case OperatorRequest::Kind::kSetMemo:
      return "a memo of the cluster map changes";
    case OperatorRequest::Kind::kEnd:
      return "the node exits";
    case OperatorRequest::Kind::kConfirmClock:
      return "the cluster's time counts as right, and all actors that have expired by it are "
             "erased";
    case OperatorRequest::Kind::kRaiseLevel:
      return "the nodes begin to write formats that older versions of troupe cannot read, so the "
             "only way back is a backup from before";
    case OperatorRequest::Kind::kRemoveNode:
      return absl::StrCat("node ", request.node, " is no longer part of the cluster");
  }
  return "";
}

std::string ToText(const OperatorRequest& request, const OperatorReply& reply) {
  if (!reply.status.ok()) return absl::StrCat(std::string(reply.status.message()), "\n");
  std::string out;
  if (request.kind == OperatorRequest::Kind::kNewGeneration) {
    out =
        "the cluster continues from this node; any changes that only the removed nodes had are "
        "lost";
    if (!reply.shards.empty()) absl::StrAppend(&out, "; LOST: shards ", Shown(reply.shards));
  } else if (request.kind == OperatorRequest::Kind::kConfirmClock) {
    return "the clock is confirmed, and actors expire again\n";
  } else if (request.kind == OperatorRequest::Kind::kRaiseLevel) {
    out = absl::StrCat("the cluster has format level ", reply.format_level);
  } else if (request.kind == OperatorRequest::Kind::kResolveFork) {
    out = absl::StrCat(reply.shards.size(), " shards go on with ",
                       request.node.empty() ? "their current history" : "the history of ",
                       request.node, ": ", Shown(reply.shards));
  } else if (request.kind == OperatorRequest::Kind::kRemoveNode) {
    out = Consequence(request);
  } else {
    absl::StrAppend(&out, reply.shards.size(), " shards ",
                    request.kind == OperatorRequest::Kind::kDeclareLost
                        ? "are LOST now, see `troupe recover`: "
                        : "start again, empty: ",
                    Shown(reply.shards));
  }
  return absl::StrCat(out, "; cluster map version ", reply.version, "\n");
}

std::string ToJson(const OperatorReply& reply) {
  if (!reply.status.ok()) {
    const std::string why(reply.status.message());
    return Json::Object({{"done", false}, {"reason", why}}).text() + "\n";
  }
  Json out = Json::Object({{"done", true},
                           {"shards", reply.shards},
                           {"version", reply.version},
                           {"generation", reply.generation}});
  if (reply.format_level != 0) out.Add({{"format_level", reply.format_level}});
  return out.text() + "\n";
}

void PrintError(const std::string& text) {
  const char* start = "troupe: ";
  for (const auto line : absl::StrSplit(text, '\n'))
    std::cerr << std::exchange(start, "  | ") << Printable(std::string(line)) << std::endl;
}

int RefuseArguments(const absl::Status& why) {
  if (absl::IsCancelled(why)) {
    std::cout << why.message();
    return 0;
  }
  std::cerr << "troupe: " << std::string(why.message()) << std::endl;
  return 2;
}

absl::StatusOr<kj::Own<UvMachine>> MakeMachine(const ClusterAccess& cluster) {
  if (cluster.nodes.empty() || !std::ranges::all_of(cluster.nodes, IsDialAddress)) {
    return absl::InvalidArgumentError(absl::StrCat("TROUPE_NODES: expected host:port,..., got \"",
                                                   absl::StrJoin(cluster.nodes, ","), "\""));
  }
  SetStandardErrorLogLevel(LogLevel::kError);
  UvMachineOptions options{.node = "troupe"};
  if (!cluster.certs.empty()) {
    auto certificates = ReadCertificates(cluster.certs);
    if (!certificates.ok()) return certificates.status();
    options.certificates = *std::move(certificates);
  }
  return UvMachine::Create(std::move(options));
}

int RunOperatorCommand(const OperatorCommand& command) {
  // The first node that answers gets the request, so all nodes must be in one cluster.
  if (command.cluster.nodes.size() > 1) {
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { Connection connection(command.cluster); })) {
      if (e->getType() == kj::Exception::Type::FAILED) {
        PrintError(Words(*e));
        return 1;
      }
    }
  }
  if (!Confirmed(command)) return 2;
  auto machine = MakeMachine(command.cluster);
  if (!machine.ok()) {
    std::cerr << "troupe: " << machine.status().message() << std::endl;
    return 1;
  }
  OperatorReply reply;
  std::vector<std::string> addresses;
  for (const auto& node : command.cluster.nodes) {
    const auto found = (*machine)->control().network().Resolve(node).wait((*machine)->wait_scope());
    if (found.empty())
      reply.status = absl::UnavailableError("the name " + node + " has no address");
    addresses.insert(addresses.end(), found.begin(), found.end());
  }
  Host& host = (*machine)->control();
  for (bool waited = false;; waited = true) {
    for (const auto& node : addresses) {
      reply = AskNode(host, node, command.cluster.cluster_name, command.request, kLimit)
                  .wait((*machine)->wait_scope());
      if (!absl::IsUnavailable(reply.status)) break;
    }
    if (!absl::IsAborted(reply.status)) break;
    if (!waited) {
      std::cerr << reply.status.message()
                << "; `troupe status` shows the progress. It goes on if you interrupt this command"
                << std::endl;
    }
    host.timer().afterDelay(250 * kj::MILLISECONDS).wait((*machine)->wait_scope());
  }
  if (command.cluster.json) {
    std::cout << ToJson(reply) << std::flush;
  } else if (reply.status.ok()) {
    std::cout << ToText(command.request, reply) << std::flush;
  } else {
    std::cerr << "troupe: " << ToText(command.request, reply) << std::flush;
  }
  return reply.status.ok() ? 0 : 1;
}

}  // namespace troupe
