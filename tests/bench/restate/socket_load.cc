#include "socket_load.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <stdexcept>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "kj/debug.h"

namespace {

constexpr double kCallSeconds = 60;  // Longer than any failover that is worth measuring.
// The pause keeps retries from taking the processor from servers that are recovering.
constexpr double kRetryPauseSeconds = 0.01;
constexpr int kTimerMilliseconds = 2;  // How often the loop looks for due retries and timeouts.

struct Answer {
  bool ok;
  std::string text;
};

// Returns nothing while the response is incomplete. A chunked body keeps the sizes of its later
// chunks, which does no harm, because the answers here fit into the first.
std::optional<Answer> ParseHttp(const std::string& input) {
  const size_t head_end = input.find("\r\n\r\n");
  if (head_end == std::string::npos) return std::nullopt;
  const std::string head = input.substr(0, head_end);
  size_t body = head_end + 4;
  if (const char* length = strcasestr(head.c_str(), "\ncontent-length:")) {
    if (input.size() < body + std::stoul(std::strchr(length, ':') + 1)) return std::nullopt;
  } else if (strcasestr(head.c_str(), "\ntransfer-encoding: chunked")) {
    if (!input.ends_with("\r\n0\r\n\r\n")) return std::nullopt;
    body = input.find("\r\n", body) + 2;
  }
  if (!head.starts_with("HTTP/1.1 2")) return Answer{false, input};
  return Answer{true, input.substr(body)};
}

// Returns nothing until each command has its line. An integer begins with ":", an error with "-".
std::optional<Answer> ParseRedis(const std::string& input, const std::string& commands) {
  if (std::ranges::count(input, '\n') <= std::ranges::count(commands, ';')) return std::nullopt;
  return Answer{input.find('-') == std::string::npos, input};
}

// Returns the first number after `marker`, or 0 if there is none.
double NumberAfter(const std::string& text, const std::string& marker) {
  const size_t at = text.find(marker);
  if (at == std::string::npos) return 0;
  const size_t digit = text.find_first_of("0123456789", at + marker.size());
  return digit == std::string::npos ? 0 : static_cast<double>(std::atoll(text.c_str() + digit));
}

}  // namespace

SocketLoad::SocketLoad(SocketLoadOptions options, Workload& workload)
    : options_(std::move(options)), workload_(workload), poller_(epoll_create1(EPOLL_CLOEXEC)) {}

void SocketLoad::Run() {
  std::vector<Connection> connections(static_cast<size_t>(workload_.callers()));
  for (size_t i = 0; i < connections.size(); ++i) {
    connections[i].server = i % options_.servers.size();
    Begin(connections[i]);
  }
  std::vector<epoll_event> events(connections.size());
  while (open_calls_ > 0) {
    int ready = 0;
    KJ_SYSCALL(ready = epoll_wait(poller_, events.data(), workload_.callers(), kTimerMilliseconds));
    for (size_t i = 0; i < static_cast<size_t>(ready); ++i) {
      Receive(*static_cast<Connection*>(events[i].data.ptr));
    }
    const double now = Workload::Now();
    for (Connection& connection : connections) {
      if (!connection.call) continue;
      if (now > connection.call->began + kCallSeconds) {
        throw std::runtime_error("this call has not ended in a minute: " + Request(connection));
      }
      if (now < connection.due) continue;
      if (connection.socket == nullptr) {
        Send(connection);
      } else {
        Retry(connection, "no answer in time");
      }
    }
  }
}

void SocketLoad::Begin(Connection& connection) {
  connection.call = workload_.Begin();
  if (!connection.call) {
    connection.socket = nullptr;
    return;
  }
  ++open_calls_;
  connection.id = absl::StrCat(random_());
  connection.polling = false;
  Send(connection);
}

// Blocks, but on loopback a connection is made or refused at once.
bool SocketLoad::Connect(Connection& connection) {
  const std::pair<std::string, std::string> server =
      absl::StrSplit(options_.servers[connection.server], ':');
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = inet_addr(server.first.c_str());
  address.sin_port = htons(static_cast<uint16_t>(std::stoi(server.second)));
  kj::AutoCloseFd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  KJ_SYSCALL(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on));
  if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return false;
  epoll_event event{EPOLLIN, {&connection}};
  KJ_SYSCALL(epoll_ctl(poller_, EPOLL_CTL_ADD, fd, &event));
  connection.socket = kj::mv(fd);
  return true;
}

std::string SocketLoad::Request(const Connection& connection) const {
  const std::string text =
      absl::StrReplaceAll(connection.polling ? options_.poll : options_.request,
                          {{"{key}", connection.call->KeyText()}, {"{id}", connection.id}});
  if (options_.protocol == Protocol::kRedis) {
    return absl::StrReplaceAll(text, {{";", "\r\n"}}) + "\r\n";
  }
  const std::vector<std::string> parts = absl::StrSplit(text, absl::MaxSplits(' ', 2));
  std::string head =
      absl::StrCat(parts.at(0), " ", parts.at(1), " HTTP/1.1\r\nHost: localhost\r\n");
  if (options_.idempotency_key) absl::StrAppend(&head, "Idempotency-Key: ", connection.id, "\r\n");
  if (parts.size() == 2) return head + "\r\n";
  return absl::StrCat(head, "Content-Type: application/json\r\nContent-Length: ", parts[2].size(),
                      "\r\n\r\n", parts[2]);
}

void SocketLoad::Send(Connection& connection) {
  if (connection.socket == nullptr && !Connect(connection)) {
    return Retry(connection, "the connection was refused");
  }
  connection.due = Workload::Now() + options_.attempt_seconds;
  const std::string request = Request(connection);
  // A request is small enough for one send(). If the connection is broken, Receive() notices it.
  send(connection.socket, request.data(), request.size(), MSG_NOSIGNAL);
}

void SocketLoad::Receive(Connection& connection) {
  char buffer[16384];
  const ssize_t size = recv(connection.socket, buffer, sizeof buffer, 0);
  if (size <= 0) return Retry(connection, "the connection was closed");
  connection.input.append(buffer, static_cast<size_t>(size));
  const auto answer = options_.protocol == Protocol::kHttp
                          ? ParseHttp(connection.input)
                          : ParseRedis(connection.input, options_.request);
  if (!answer) return;
  if (!answer->ok) return Retry(connection, answer->text);
  connection.input.clear();
  const bool polled_enough =
      connection.polling && answer->text.find(options_.until) != std::string::npos;
  if (!options_.poll.empty() && !polled_enough) {
    connection.polling = true;
    return Send(connection);
  }
  workload_.End(*connection.call, NumberAfter(answer->text, options_.value_after));
  --open_calls_;
  Begin(connection);
}

void SocketLoad::Retry(Connection& connection, const std::string& reason) {
  if (!std::exchange(has_retried_, true)) {
    std::fprintf(stderr, "the first attempt that failed: %.400s\n", reason.c_str());
  }
  ++connection.call->retries;
  connection.socket = nullptr;
  connection.input.clear();
  connection.due = Workload::Now() + kRetryPauseSeconds;
  const size_t servers = options_.servers.size();
  if (servers > 1)
    connection.server = (connection.server + 1 + random_() % (servers - 1)) % servers;
}
