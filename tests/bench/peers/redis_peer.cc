#include "redis_peer.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <filesystem>
#include <span>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "kj/debug.h"
#include "sizes.h"
#include "stopwatch.h"
#include "workloads.h"

RedisPeer::RedisPeer(const BenchSettings& settings, const std::vector<std::string>& flags) {
  for (const auto& place : ClusterProcesses::OnLoopback(kNodes)) {
    const std::string port = PortOf(place), directory = settings.directory + "/redis-" + port;
    std::filesystem::remove_all(directory);
    std::filesystem::create_directory(directory);
    std::vector<std::string> command = {settings.programs + "/redis-server", "--port", port};
    command.insert(command.end(), {"--bind", "127.0.0.1", "--dir", directory, "--logfile", "log"});
    command.insert(command.end(), {"--save", "", "--repl-diskless-sync-delay", "0"});
    command.insert(command.end(), flags.begin(), flags.end());
    if (port_.empty()) port_ = port;
    if (port != port_) command.insert(command.end(), {"--replicaof", "127.0.0.1", port_});
    servers_.emplace_back(std::move(command), -1);
    Connect();  // A replica that misses its primary tries again only after a second.
  }
  // The first WAIT ends when the replicas are connected, and the second when they get changes.
  for (int i = 0; i < 2; ++i) Run({.connections = 1, .depth = kClerks, .replicas = 2}, 0.01);
}

LoopResult RedisPeer::Run(const RedisLoad& load, double seconds) {
  const kj::AutoCloseFd poller(epoll_create1(EPOLL_CLOEXEC));
  std::list<Connection> connections;
  std::vector<Connection*> idle;
  while (idle.size() < load.connections) {
    idle.push_back(&connections.emplace_back(Connect()));
    epoll_event event{EPOLLIN, {idle.back()}};
    KJ_SYSCALL(epoll_ctl(poller, EPOLL_CTL_ADD, idle.back()->socket, &event));
  }
  std::vector<epoll_event> events(load.connections);
  LoopResult result;
  const Stopwatch watch;
  const bool open = load.rate > 0;
  double now = 0;
  const auto next_due = [&] { return open ? static_cast<double>(result.calls) / load.rate : now; };
  for (; next_due() < seconds || idle.size() < load.connections; now = watch.seconds()) {
    for (; !idle.empty() && next_due() <= std::min(now, seconds); idle.pop_back()) {
      auto& due = idle.back()->due;
      for (; due.size() < load.depth && next_due() <= now; ++result.calls)
        due.push_back(next_due());
      SendChanges(*idle.back(), load.replicas);
    }
    if (open) absl::SleepFor(kOpenLoopPause);
    int ready = 0;
    KJ_SYSCALL(
        ready = epoll_wait(poller, events.data(), static_cast<int>(events.size()), open ? 0 : -1));
    for (const auto& event : std::span(events).first(static_cast<size_t>(ready))) {
      auto& connection = *static_cast<Connection*>(event.data.ptr);
      if (!connection.Receive()) continue;
      result.seconds = watch.seconds();
      for (double due : connection.due) result.latencies_us.push_back((result.seconds - due) * 1e6);
      const auto replicas = static_cast<int>(connection.TakeLastAnswer());
      KJ_REQUIRE(replicas >= load.replicas, "too few replicas of Redis have a change");
      idle.push_back(&connection);
    }
  }
  return result;
}

void RedisPeer::Check() {
  Connection connection = Connect();
  connection.Send(
      "EVAL \"local sum = 0 for _, key in ipairs(redis.call('KEYS', '*')) do "
      "sum = sum + redis.call('GET', key) end return sum\" 0\r\n");
  while (!connection.Receive()) continue;
  const uint64_t sum = connection.TakeLastAnswer();
  KJ_REQUIRE(sum == changes_, "the sum in Redis is wrong", sum, changes_);
}

// Tries until the primary has started.
RedisPeer::Connection RedisPeer::Connect() const {
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(std::stoi(port_)));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  for (const Stopwatch watch;; absl::SleepFor(absl::Milliseconds(10))) {
    KJ_REQUIRE(watch.seconds() < absl::ToDoubleSeconds(kStartLimit), "Redis has not started");
    kj::AutoCloseFd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const int on = 1;
    KJ_SYSCALL(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on));
    if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0)
      return {kj::mv(fd)};
  }
}

void RedisPeer::SendChanges(Connection& connection, int replicas) {
  std::string commands;
  for (size_t i = 0; i < connection.due.size(); ++i) {
    absl::StrAppend(&commands, "INCR ", changes_++ % kClerks, "\r\n");
  }
  absl::StrAppend(&commands, "WAIT ", replicas, " ", absl::ToInt64Milliseconds(kStartLimit),
                  "\r\n");
  connection.Send(commands);
}

void RedisPeer::Connection::Send(const std::string& commands) {
  kj::FdOutputStream(socket.get()).write(commands.data(), commands.size());
}

bool RedisPeer::Connection::Receive() {
  char buffer[16384];
  const ssize_t size = recv(socket, buffer, sizeof buffer, 0);
  KJ_REQUIRE(size > 0, "Redis has closed the connection");
  answers.append(buffer, static_cast<size_t>(size));
  KJ_REQUIRE(answers[0] == ':', "expected a number from Redis", answers.c_str());
  return std::ranges::count(answers, '\n') > std::ssize(due);
}

uint64_t RedisPeer::Connection::TakeLastAnswer() {
  const uint64_t last = std::stoull(answers.substr(answers.rfind(':') + 1));
  answers.clear();
  due.clear();
  return last;
}
