#include "doctor_command.h"

#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "connection.h"
#include "operator_command.h"
#include "troupe/ops/status/diagnosis.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr absl::Duration kCheckupLimit = absl::Seconds(2);
constexpr absl::Duration kDialLimit = absl::Seconds(2);

const char* WordFor(Grade grade) {
  switch (grade) {
    case Grade::kGood:
      return "ok";
    case Grade::kWarning:
      return "soon";
    case Grade::kBad:
      return "FIX";
  }
  return "";
}

std::string Advice(DialOutcome outcome) {
  switch (outcome) {
    case DialOutcome::kRefused:
      return ". Nothing listens there: start the node, or correct the address";
    case DialOutcome::kTimedOut:
    case DialOutcome::kUnreachable:
      return ". The machine is down, the node is paused, or a firewall drops the packets";
    default:
      return "";
  }
}

// Checks whether a node answers at one of the addresses in --nodes. A forwarded port accepts
// connections even if no node is behind it.
CheckResult CheckAddress(UvMachine& machine, const std::string& node,
                         const std::string& cluster_name) {
  auto& network = machine.control().network();
  auto& wait_scope = machine.wait_scope();
  const auto addresses = network.Resolve(node).wait(wait_scope);
  if (addresses.empty()) {
    return {Grade::kBad, "addresses", absl::StrCat("the name ", node, " has no address")};
  }
  Introduction ours;
  ours.cluster_name = cluster_name;
  ours.role = Role::kClient;
  ours.node = "troupe";
  for (const std::string& address : addresses) {
    const DialedLink dialed =
        DialLink(machine.control(), address, LinkKind::kData, 0, ours, kDialLimit).wait(wait_scope);
    if (dialed.link.get() != nullptr) continue;
    return {Grade::kBad, "addresses", absl::StrCat(dialed.detail, Advice(dialed.outcome))};
  }
  return {Grade::kGood, "addresses", absl::StrCat("a node answers at ", node)};
}

// Asks the nodes for their status, and returns the results of all checks of this status. If the
// nodes do not tell their status, returns only the reason, for example that the cluster has another
// name.
std::vector<CheckResult> AskCluster(const ClusterAccess& cluster) {
  std::vector<CheckResult> out;
  auto failure = kj::runCatchingExceptions([&] {
    Connection connection(cluster);
    const absl::Time here = absl::Now();
    out = Diagnose(AskForStatus(connection.client, kCheckupLimit + connection.link_time)
                       .wait(connection.wait_scope()),
                   here);
  });
  KJ_IF_MAYBE (e, failure) out.push_back({Grade::kBad, "cluster", Words(*e)});
  return out;
}

std::string Shown(const CheckResult& finding, bool colours) {
  const char* colour = finding.grade == Grade::kGood      ? "32"
                       : finding.grade == Grade::kWarning ? "33"
                                                          : "31";
  const std::string word = absl::StrFormat("%-4s", WordFor(finding.grade));
  return absl::StrCat(colours ? absl::StrCat("\x1b[", colour, "m", word, "\x1b[0m") : word,
                      absl::StrFormat("  %-12s  ", finding.check), Printable(finding.text), "\n");
}

Json JsonOf(const CheckResult& finding) {
  return Json::Object(
      {{"grade", WordFor(finding.grade)}, {"check", finding.check}, {"text", finding.text}});
}

}  // namespace

int RunDoctorCommand(const std::vector<std::string>& arguments) {
  ClusterAccess cluster;
  Flags flags;
  AddClusterFlags(flags, cluster);
  if (auto read = flags.Read(arguments); !read.ok()) return RefuseArguments(read);
  auto machine = MakeMachine(cluster);
  if (!machine.ok()) throw Failed(std::string(machine.status().message()));
  std::vector<CheckResult> findings;
  for (const std::string& node : cluster.nodes)
    findings.push_back(CheckAddress(**machine, node, cluster.cluster_name));
  *machine = nullptr;
  for (CheckResult& finding : AskCluster(cluster)) findings.push_back(std::move(finding));

  bool well = true;
  std::vector<Json> rows;
  const bool colours = ::isatty(STDOUT_FILENO) == 1 && std::getenv("NO_COLOR") == nullptr;
  for (const CheckResult& finding : findings) {
    well &= finding.grade != Grade::kBad;
    if (cluster.json) {
      rows.push_back(JsonOf(finding));
    } else {
      std::cout << Shown(finding, colours);
    }
  }
  if (cluster.json) {
    std::cout << Json::Object({{"well", well}, {"findings", rows}}).text() << "\n";
  }
  return well ? 0 : 1;
}

}  // namespace troupe
