#include "peer_programs.h"

#include <filesystem>
#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "bench_cluster.h"
#include "sizes.h"

namespace {

int PortOf(const NodePlace& place) {
  return std::stoi(place.address.substr(place.address.find(':') + 1));
}

}  // namespace

PeerPrograms::PeerPrograms(const BenchSettings& settings) : settings_(settings) {
  for (const char* file : {"troupe-bench-caf", "troupe-bench-grpc", "troupe-bench-redis",
                           "redis-server", "erlang_peer.beam"}) {
    if (std::filesystem::exists(absl::StrCat(settings.programs, "/", file))) continue;
    throw std::runtime_error(absl::StrCat(
        "the peer ", file, " is missing; type `./dev bench --setup`, then `./dev bench peers`"));
  }
}

double PeerPrograms::CafRequest(double seconds) const {
  return ChildProcess({Program("caf"), "request", std::to_string(seconds)}, ServerCpu())
      .ReadNumber();
}

double PeerPrograms::CafWithTwoWorkers(double seconds) const {
  return ChildProcess({Program("caf"), "two-workers", std::to_string(seconds)}, -1).ReadNumber();
}

double PeerPrograms::ErlangSend(double seconds) const {
  return ChildProcess(Erlang({"send", std::to_string(seconds)}), ServerCpu()).ReadNumber();
}

ServerProcess PeerPrograms::Serve(const std::string& peer) const {
  return ServerProcess({Program(peer), "serve"}, ServerCpu());
}

ServerProcess PeerPrograms::ServeErlang() const {
  const int port = PortOf(ClusterProcesses::OnLoopback(1).front());
  return ServerProcess(ErlangNode("server", port, {"serve", absl::StrCat(port)}), ServerCpu());
}

RedisServers PeerPrograms::ServeRedis() const {
  const auto places = PinnedPlaces(kNodes);
  RedisServers servers{PortOf(places.front()), {}};
  for (const auto& place : places) {
    const std::string port = absl::StrCat(PortOf(place));
    std::vector<std::string> command = {settings_.programs + "/redis-server"};
    const auto set = [&command](const std::string& name, const std::string& value) {
      command.insert(command.end(), {"--" + name, value});
    };
    set("bind", "127.0.0.1");
    set("port", port);
    set("dir", settings_.directory);
    set("logfile", "redis-" + port + ".log");
    set("dbfilename", "redis-" + port + ".rdb");
    set("save", "");
    set("repl-diskless-sync-delay", "0");
    if (PortOf(place) != servers.port) {
      command.insert(command.end(), {"--replicaof", "127.0.0.1", absl::StrCat(servers.port)});
    }
    servers.processes.emplace_back(std::move(command), place.cpu);
  }
  return servers;
}

double PeerPrograms::Call(const std::string& peer, int port, double seconds) const {
  return ChildProcess({Program(peer), "call", std::to_string(seconds), absl::StrCat(port)},
                      ClientCpu())
      .ReadNumber();
}

double PeerPrograms::CallErlang(int port, double seconds) const {
  return ChildProcess(ErlangNode("client", port, {"call", std::to_string(seconds)}), ClientCpu())
      .ReadNumber();
}

std::string PeerPrograms::Program(const std::string& peer) const {
  return settings_.programs + "/troupe-bench-" + peer;
}

std::vector<std::string> PeerPrograms::Erlang(const std::vector<std::string>& arguments) const {
  // Erlang keeps the password of its nodes in HOME.
  std::vector<std::string> command = {"env", "HOME=" + settings_.directory, "erl", "-noinput"};
  command.insert(command.end(), {"+S", "1:1", "-pa", settings_.programs});
  command.insert(command.end(), {"-run", "erlang_peer", "main"});
  command.insert(command.end(), arguments.begin(), arguments.end());
  return command;
}

// Returns the command line for an Erlang node. No port mapper (epmd) is needed, because both the
// client and the server are told the server's port.
std::vector<std::string> PeerPrograms::ErlangNode(const std::string& name, int port,
                                                  const std::vector<std::string>& arguments) const {
  auto command = Erlang(arguments);
  command.insert(command.end(), {"-name", name + "@127.0.0.1", "-start_epmd", "false"});
  command.insert(command.end(), {"-erl_epmd_port", absl::StrCat(port)});
  command.insert(command.end(), {"-kernel", "inet_dist_use_interface", "{127,0,0,1}"});
  if (name != "server") command.insert(command.end(), {"-dist_listen", "false"});
  return command;
}
