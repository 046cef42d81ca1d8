#include "run_keeper.h"

#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <sched.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "run_computers.h"
#include "run_messages.h"
#include "run_process.h"
#include "troupe/actors/names/setting_values.h"
#include "troupe/runtime/os/local_addresses.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

constexpr int kAlivePauseMs = 10'000;
constexpr int kFreePortTriesMax = 100;

absl::Status SystemFailure(const std::string& what) {
  return absl::UnavailableError(absl::StrCat(what, ": ", std::strerror(errno)));
}

// Returns a numeric address as LocalAddresses() writes it.
std::string Bracketed(const std::string& host) {
  return host.find(':') == host.npos ? host : absl::StrCat("[", host, "]");
}

void AppendAddressesOf(const std::string& name, std::vector<std::string>& out) {
  addrinfo* found = nullptr;
  if (::getaddrinfo(name.c_str(), nullptr, nullptr, &found) != 0) return;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
    char host[NI_MAXHOST];
    if (::getnameinfo(entry->ai_addr, entry->ai_addrlen, host, sizeof host, nullptr, 0,
                      NI_NUMERICHOST) == 0) {
      out.push_back(Bracketed(host));
    }
  }
  ::freeaddrinfo(found);
}

// Returns the address of this computer at which other computers most likely reach it. `name` is the
// name by which the user knows this computer.
std::string OwnAddress(const std::string& name) {
  std::vector<std::string> ours = LocalAddresses(AF_INET);
  std::ranges::copy(LocalAddresses(AF_INET6), std::back_inserter(ours));
  std::vector<std::string> wanted;
  if (ours.size() > 1) AppendAddressesOf(name, wanted);
  // If the name has IPv4 and IPv6 addresses, IPv4 comes first, so that all computers choose the
  // same family.
  std::ranges::stable_partition(wanted, [](const std::string& host) { return host[0] != '['; });
  if (const char* connection = std::getenv("SSH_CONNECTION")) {
    // The client's address and port, then the server's address and port.
    const std::vector<std::string> words = absl::StrSplit(connection, ' ');
    if (words.size() == 4) wanted.push_back(Bracketed(words[2]));
  }
  return ChooseNodeAddress(ours, wanted);
}

kj::AutoCloseFd BoundSocket(const std::string& host_and_port, int type) {
  const auto address = SocketAddress::Parse(host_and_port);
  if (!address.ok()) return nullptr;
  kj::AutoCloseFd socket(::socket(address->family(), type | SOCK_CLOEXEC, 0));
  if (::bind(socket, address->data(), address->size()) != 0) return nullptr;
  return socket;
}

// Returns a bound TCP socket whose port is also free for UDP. The socket does not listen and has
// SO_REUSEADDR, so the node can listen on the port, but no other keeper can reserve it.
absl::StatusOr<kj::AutoCloseFd> ReservePort(const std::string& host, int first, int last) {
  for (int i = 0; i < (first == 0 ? kFreePortTriesMax : last - first + 1); ++i) {
    auto socket = BoundSocket(absl::StrCat(host, ":", first == 0 ? 0 : first + i), SOCK_STREAM);
    if (socket == nullptr) continue;
    if (BoundSocket(SocketAddress::OfBound(socket).ToString(), SOCK_DGRAM) == nullptr) continue;
    const int on = 1;
    ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    return socket;
  }
  return SystemFailure(absl::StrCat("found no free port at ", host,
                                    first == 0 ? "" : absl::StrCat(" from ", first, " to ", last)));
}

int CoresHere() {
  cpu_set_t cores;
  return ::sched_getaffinity(0, sizeof cores, &cores) == 0 ? CPU_COUNT(&cores) : 1;
}

// Blocks the signals that the keeper handles, and returns a file from which they can be read.
kj::AutoCloseFd OpenSignals() {
  std::signal(SIGCHLD, SIG_DFL);
  sigset_t signals;
  ::sigemptyset(&signals);
  for (int signal : {SIGCHLD, SIGTERM, SIGINT, SIGHUP}) ::sigaddset(&signals, signal);
  ::sigprocmask(SIG_BLOCK, &signals, nullptr);
  return kj::AutoCloseFd(::signalfd(-1, &signals, SFD_CLOEXEC));
}

// A temporary directory that only this user can read.
class SecretDirectory {
 public:
  ~SecretDirectory() { Remove(); }
  const std::string& path() const { return path_; }  // Empty while there is no directory.

  // Creates a new directory and writes `files` into it. `files` maps file names to contents.
  absl::Status Write(const std::map<std::string, std::string>& files) {
    Remove();
    const char* const temporary = std::getenv("TMPDIR");
    std::string path = absl::StrCat(temporary != nullptr && *temporary != 0 ? temporary : "/tmp",
                                    "/troupe-run-XXXXXX");
    if (::mkdtemp(path.data()) == nullptr) return SystemFailure("cannot create " + path);
    path_ = path;
    for (const auto& [name, text] : files) {
      path = absl::StrCat(path_, "/", name);
      const kj::AutoCloseFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
      if (file.get() < 0 || !WriteAll(file, text)) return SystemFailure("cannot write " + path);
    }
    return absl::OkStatus();
  }

  void Remove() {
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(std::exchange(path_, ""), ignored);
  }

 private:
  std::string path_;
};

class Keeper {
 public:
  void Run() {
    unsent_ = "\n";  // Ends the last line of a login script.
    Send({KeeperMessage::kHello, {kKeeperVersion}});
    while (Flush() && !ending_ && orders_.fd() >= 0) Step();
    if (node_ != 0) EndNode();
    Flush();
  }

 private:
  auto Forward(const char* kind) {
    return [this, kind](std::string_view text) { Send({kind, {std::string(text)}}); };
  }
  void Send(const KeeperMessage& message) { unsent_ += message.Encode(); }
  bool Flush() { return WriteAll(STDOUT_FILENO, std::exchange(unsent_, "")); }

  void Step() {
    std::array<pollfd, 4> files = {{{output_.fd(), POLLIN, 0},
                                    {errors_.fd(), POLLIN, 0},
                                    {signals_, POLLIN, 0},
                                    {orders_.fd(), POLLIN, 0}}};
    if (::poll(files.data(), files.size(), kAlivePauseMs) == 0) Send({KeeperMessage::kAlive});
    if (files[0].revents != 0) output_.Read(Forward(KeeperMessage::kOutput));
    if (files[1].revents != 0) errors_.Read(Forward(KeeperMessage::kErrors));
    if (files[2].revents != 0) OnSignal();
    if (files[3].revents != 0) orders_.Read([this](std::string_view line) { OnOrder(line); });
  }

  void OnSignal() {
    signalfd_siginfo signal;
    if (::read(signals_, &signal, sizeof signal) != sizeof signal) return;
    if (signal.ssi_signo != SIGCHLD) {
      ending_ = true;
    } else if (node_ != 0 && HasEnded(node_)) {
      Send({KeeperMessage::kDied, {std::to_string(EndNode())}});
    }
  }

  void OnOrder(std::string_view line) {
    const absl::Status done = ending_ ? absl::OkStatus() : Obey(KeeperMessage::Decode(line));
    if (done.ok()) return;
    Send({KeeperMessage::kFailed, {std::string(done.message())}});
    ending_ = true;
  }

  absl::Status Obey(const KeeperMessage& order) {
    if (order.kind == KeeperMessage::kPrepare) return Prepare(order);
    if (order.kind == KeeperMessage::kStart && node_ == 0) return StartNode(order.fields);
    if (order.kind == KeeperMessage::kVariable) {
      ::setenv(order.field(0).c_str(), order.field(1).c_str(), 1);
    } else if (order.kind == KeeperMessage::kCertificate && IsName(order.field(0))) {
      certificates_[order.field(0)] = order.field(1);
    } else if (order.kind == KeeperMessage::kJoined) {
      directory_.Remove();
    } else if (order.kind == KeeperMessage::kKill && node_ != 0) {
      ::kill(-node_, SIGKILL);
    }
    return absl::OkStatus();
  }

  absl::Status Prepare(const KeeperMessage& order) {
    const std::string directory = order.field(1);
    if (::chdir(directory.c_str()) != 0) {
      return SystemFailure(absl::StrCat("cannot change to the working directory ", directory));
    }
    ::setenv("PWD", directory.c_str(), 1);
    const std::string host = order.field(0).empty() ? "127.0.0.1" : OwnAddress(order.field(0));
    auto port =
        ReservePort(host, std::atoi(order.field(2).c_str()), std::atoi(order.field(3).c_str()));
    if (!port.ok()) return port.status();
    port_ = *std::move(port);
    address_ = SocketAddress::OfBound(port_).ToString();
    Send({KeeperMessage::kReady, {address_, absl::StrCat(CoresHere())}});
    return absl::OkStatus();
  }

  absl::Status StartNode(std::vector<std::string> command) {
    command.insert(command.end(), {"--listen", address_});
    if (command.front().empty()) command.front() = own_path_;
    if (!certificates_.empty()) {
      if (absl::Status written = directory_.Write(certificates_); !written.ok()) return written;
      command.insert(command.end(), {"--certs", directory_.path()});
    }
    auto child = StartProcess(command, WithoutParent::kIsKilled);
    if (!child.ok()) return child.status();
    node_ = child->pid;
    output_ = LineReader(kj::mv(child->output), kOutputLineBytesMax);
    errors_ = LineReader(kj::mv(child->errors), kOutputLineBytesMax);
    Send({KeeperMessage::kStarted, {absl::StrCat(node_)}});
    return absl::OkStatus();
  }

  // Kills the node unless it has ended, and forwards its last output. Returns how it has ended.
  int EndNode() {
    const int how = EndProcess(std::exchange(node_, 0));
    directory_.Remove();
    output_.Finish(Forward(KeeperMessage::kOutput));
    errors_.Finish(Forward(KeeperMessage::kErrors));
    return how;
  }

  const std::string own_path_ = OwnPath();
  const kj::AutoCloseFd signals_ = OpenSignals();
  LineReader orders_{kj::AutoCloseFd(STDIN_FILENO), kKeeperMessageBytesMax};
  std::string unsent_;
  bool ending_ = false;
  kj::AutoCloseFd port_;
  std::string address_;
  std::map<std::string, std::string> certificates_;
  // Holds the node's certificate files. They are removed as soon as the node has joined the
  // cluster, so that no files stay behind if this process is killed later.
  SecretDirectory directory_;
  pid_t node_ = 0;  // 0 while no node runs.
  LineReader output_;
  LineReader errors_;
};

}  // namespace

int RunKeeper() {
  Keeper().Run();
  return 0;
}

}  // namespace troupe
