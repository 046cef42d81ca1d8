#include "savina_peer.h"

#include "absl/strings/str_cat.h"
#include "capnp/dynamic.h"
#include "kj/debug.h"

SavinaPeer SavinaPeer::Caf(const BenchSettings& settings) {
  SavinaPeer peer;
  peer.processes_.emplace_front(std::vector{settings.programs + "/troupe-bench-caf"}, -1);
  return peer;
}

// The nodes have the same port on different loopback addresses, so they need no port mapper (epmd).
SavinaPeer SavinaPeer::Erlang(const BenchSettings& settings, uint64_t clerks) {
  SavinaPeer peer;
  const std::string port = PortOf(ClusterProcesses::OnLoopback(1).front());
  const auto name = [](int node) { return absl::StrCat("peer@127.0.0.", node); };
  const auto start = [&](int node, const std::vector<std::string>& call) -> ChildProcess& {
    // Erlang keeps the password of its nodes in HOME.
    std::vector<std::string> command = {"env", "HOME=" + settings.directory, "erl", "-noshell"};
    command.insert(command.end(), {"-name", name(node), "-start_epmd", "false"});
    command.insert(command.end(), {"-erl_epmd_port", port, "-kernel", "inet_dist_use_interface"});
    command.push_back(absl::StrCat("{127,0,0,", node, "}"));
    command.insert(command.end(), {"-pa", settings.programs, "-run", "erlang_peer"});
    command.insert(command.end(), call.begin(), call.end());
    return peer.processes_.emplace_front(std::move(command), -1);
  };
  for (int node : {2, 3}) start(node, {"ready"}).ReadNumber();
  start(1, {"main", absl::StrCat(clerks), name(2), name(3)});
  return peer;
}

double SavinaPeer::Run(const Jobs& jobs) {
  auto& process = processes_.front();
  const auto kind = kj::str(capnp::toDynamic(jobs.kind));
  process.WriteLine(absl::StrCat(kind.cStr(), " ", jobs.clerks, " ", jobs.calls, " ", jobs.width,
                                 " ", jobs.count));
  const double seconds = process.ReadNumber();
  const auto sum = static_cast<uint64_t>(process.ReadNumber());
  KJ_REQUIRE(sum == jobs.all_calls(), "the sum of the peer is wrong", sum, jobs.all_calls());
  return seconds;
}
