#include "socket_load.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <stdexcept>
#include <utility>

#include "absl/strings/str_split.h"
#include "kj/debug.h"

namespace {

constexpr double kCallSeconds = 60;  // Longer than any failover that is worth measuring.
// The pause keeps retries from taking the processor from servers that are recovering.
constexpr double kRetryPauseSeconds = 0.01;
constexpr int kTimerMilliseconds = 2;  // How often the loop looks for due retries and timeouts.
constexpr size_t kBufferBytes = 256 << 10;

std::vector<size_t> PlacesOf(std::string_view mark, std::string_view text) {
  std::vector<size_t> places;
  for (size_t at = text.find(mark); at != text.npos; at = text.find(mark, at + 1)) {
    places.push_back(at);
  }
  return places;
}

// Blocks until all is sent. If the connection is broken, the next recv() notices it.
void SendAll(int socket, std::string_view bytes) {
  if (!bytes.empty()) send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
}

}  // namespace

SocketLoad::Form::Form(std::string text)
    : bytes(std::move(text)),
      keys(PlacesOf("{key...}", bytes)),
      picks(PlacesOf("{pick..}", bytes)),
      ids(PlacesOf("{id............}", bytes)) {}

SocketLoad::SocketLoad(SocketLoadOptions options, Workload& workload)
    : options_(std::move(options)),
      workload_(workload),
      poller_(epoll_create1(EPOLL_CLOEXEC)),
      request_(options_.request),
      poll_(options_.poll),
      connections_(static_cast<size_t>(workload.options().callers + options_.readers)),
      buffer_(kBufferBytes) {
  for (size_t i = 0; i < connections_.size(); ++i) {
    connections_[i].server = i % options_.servers.size();
    connections_[i].reads = i >= static_cast<size_t>(workload.options().callers);
    if (!Connect(connections_[i])) throw std::runtime_error("a connection was refused");
  }
}

void SocketLoad::Run() {
  for (Connection& connection : connections_) {
    if (!connection.reads) Begin(connection);
  }
  std::vector<epoll_event> events(connections_.size());
  for (double checked = 0; open_calls_ > 0;) {
    int ready = 0;
    const int most = static_cast<int>(events.size());
    KJ_SYSCALL(ready = epoll_wait(poller_, events.data(), most, kTimerMilliseconds));
    for (size_t i = 0; i < static_cast<size_t>(ready); ++i) {
      Receive(*static_cast<Connection*>(events[i].data.ptr));
    }
    const double now = Workload::Now();
    if (now < checked + kTimerMilliseconds / 1e3) continue;
    RetryWhatIsDue(now);
    checked = now;
  }
}

void SocketLoad::Begin(Connection& connection) {
  connection.call = workload_.Begin();
  if (!connection.call) return;
  ++open_calls_;
  connection.id = workload_.NewId();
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
  const timeval limit = {.tv_sec = static_cast<time_t>(kCallSeconds), .tv_usec = 0};
  KJ_SYSCALL(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit));
  KJ_SYSCALL(setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit));
  if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return false;
  epoll_event event{EPOLLIN, {&connection}};
  KJ_SYSCALL(epoll_ctl(poller_, EPOLL_CTL_ADD, fd, &event));
  connection.socket = kj::mv(fd);
  Greet(connection);
  return true;
}

void SocketLoad::Greet(Connection& connection) {
  connection.greeted = false;
  for (const auto& greeting : connection.reads ? options_.reader_greetings : options_.greetings) {
    SendAll(connection.socket, greeting);
    for (connection.answers = 0; connection.answers == 0;) Receive(connection);
  }
  connection.greeted = true;
}

void SocketLoad::Send(Connection& connection) {
  if (connection.socket == nullptr && !Connect(connection)) {
    return Retry(connection, "the connection was refused");
  }
  connection.answers = 0;
  connection.due = Workload::Now() + options_.attempt_seconds;
  Form& form = connection.polling ? poll_ : request_;
  const auto put = [&form](size_t at, const std::string& text) {
    text.copy(&form.bytes[at], text.size());
  };
  for (const size_t at : form.keys) put(at, KeyText(static_cast<int>(connection.call->key)));
  for (const size_t at : form.picks) put(at, KeyText(workload_.Pick()));
  for (const size_t at : form.ids) put(at, connection.id);
  SendAll(connection.socket, form.bytes);
}

void SocketLoad::Receive(Connection& connection) {
  const ssize_t size = recv(connection.socket, buffer_.data(), buffer_.size(), 0);
  if (size <= 0) return Retry(connection, "the connection was closed");
  std::string_view rest = connection.input.append(buffer_.data(), static_cast<size_t>(size));
  while (!rest.empty()) {
    const std::optional<Message> message = FirstMessage(options_.protocol, rest);
    if (!message) break;
    if (message->kind == Message::Kind::kError) return Retry(connection, message->text);
    SendAll(connection.socket, message->reply);
    if (message->kind == Message::Kind::kAnswer) OnAnswer(connection, message->text);
    rest.remove_prefix(message->bytes);
  }
  connection.input.erase(0, connection.input.size() - rest.size());
}

void SocketLoad::OnAnswer(Connection& receiver, std::string_view text) {
  Connection& connection = receiver.reads && receiver.greeted ? connections_.front() : receiver;
  ++connection.answers;
  if (!receiver.greeted) return;
  if (!connection.call) throw std::runtime_error("nobody has asked for: " + std::string(text));
  if (connection.answers == 1) connection.call->value = NumberAfter(text, options_.value_after);
  if (connection.answers < options_.answers) return;
  const bool polled_enough = connection.polling && text.find(options_.until) != text.npos;
  if (!options_.poll.empty() && !polled_enough) {
    connection.polling = true;
    return Send(connection);
  }
  workload_.End(*connection.call, connection.call->value);
  --open_calls_;
  Begin(connection);
}

void SocketLoad::RetryWhatIsDue(double now) {
  for (Connection& connection : connections_) {
    if (!connection.call) continue;
    if (now > connection.call->began + kCallSeconds) {
      throw std::runtime_error("a call has not ended in a minute");
    }
    if (now < connection.due) continue;
    if (connection.socket == nullptr) {
      Send(connection);
    } else {
      Retry(connection, "no answer in time");
    }
  }
}

void SocketLoad::Retry(Connection& connection, std::string_view reason) {
  const std::string words(reason.substr(0, 400));
  if (!options_.retry || !connection.greeted) throw std::runtime_error(words);
  if (!std::exchange(has_retried_, true)) {
    std::fprintf(stderr, "the first attempt that failed: %s\n", words.c_str());
  }
  if (connection.call) ++connection.call->retries;
  connection.socket = nullptr;
  connection.input.clear();
  connection.due = Workload::Now() + kRetryPauseSeconds;
  const size_t servers = options_.servers.size();
  if (servers > 1)
    connection.server = (connection.server + 1 + random_() % (servers - 1)) % servers;
}
