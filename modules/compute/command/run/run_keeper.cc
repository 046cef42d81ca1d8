#include "run_keeper.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "run_input_feed.h"
#include "run_messages.h"
#include "run_port.h"
#include "run_process.h"
#include "troupe/actors/names/setting_values.h"
#include "troupe/compute/node/keeper_notice.h"
#include "troupe/compute/os/twin_process.h"
#include "troupe/compute/pmi/mpi_scratch.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

constexpr int kAlivePauseMs = 10'000;
constexpr int kStopLimitMs = 500;
constexpr int kPromptPauseMs = 100;  // After this much silence, half a line is forwarded, too.

int CoresHere() {
  cpu_set_t cores;
  return ::sched_getaffinity(0, sizeof cores, &cores) == 0 ? CPU_COUNT(&cores) : 1;
}

// Blocks the signals that the keeper handles, and returns a file from which they can be read.
kj::AutoCloseFd OpenSignals() {
  std::signal(SIGCHLD, SIG_DFL);
  sigset_t signals;
  ::sigemptyset(&signals);
  for (int signal : {SIGCHLD, SIGTERM, SIGINT, SIGHUP, kNoticeSignal})
    ::sigaddset(&signals, signal);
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
    if (::mkdtemp(path.data()) == nullptr) return ErrnoFailure("cannot create " + path);
    path_ = path;
    for (const auto& [name, text] : files) {
      path = absl::StrCat(path_, "/", name);
      const kj::AutoCloseFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
      if (file.get() < 0 || !WriteAll(file, text)) return ErrnoFailure("cannot write " + path);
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

// For a process that is not a child of this one. Its parent may be stopped, and so leave a zombie.
bool IsRunning(pid_t process) {
  std::ifstream file(absl::StrCat("/proc/", process, "/stat"));
  std::string line;
  return std::getline(file, line) && line.compare(line.rfind(')'), 3, ") Z") != 0;
}

class Keeper {
 public:
  void Run() {
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);  // We inherit the processes that the node leaves behind.
    unsent_ = "\n";                      // Ends the last line of a login script.
    Send({KeeperMessage::kHello, {kKeeperVersion}});
    ::setenv(kKeeperPidVariable, absl::StrCat(::getpid()).c_str(), 1);
    while (Flush() && !ending_ && orders_.fd() >= 0) Step();
    if (node_ != 0) {
      LetTasksExit();
      EndNode();
    }
    Flush();
  }

 private:
  auto Forward(const char* kind) {
    return [this, kind](std::string_view text) { Send({kind, {std::string(text)}}); };
  }
  void Send(const KeeperMessage& message) { unsent_ += message.Encode(); }
  bool Flush() { return WriteAll(STDOUT_FILENO, std::exchange(unsent_, "")); }

  void Step() {
    std::array<pollfd, 6> files = {{{output_.fd(), POLLIN, 0},
                                    {errors_.fd(), POLLIN, 0},
                                    input_.room(),
                                    input_.node(),
                                    {signals_, POLLIN, 0},
                                    {orders_.fd(), POLLIN, 0}}};
    const bool prompts = output_.has_unfinished() || errors_.has_unfinished();
    if (::poll(files.data(), files.size(), prompts ? kPromptPauseMs : kAlivePauseMs) == 0) {
      output_.TakeUnfinished(Forward(KeeperMessage::kOutput));
      errors_.TakeUnfinished(Forward(KeeperMessage::kErrors));
      Send({KeeperMessage::kAlive});
    }
    if (files[0].revents != 0) output_.Read(Forward(KeeperMessage::kOutput));
    if (files[1].revents != 0) errors_.Read(Forward(KeeperMessage::kErrors));
    if (files[2].revents != 0) input_.OnRoom();
    if (files[3].revents != 0) input_.OnNode();
    if (files[4].revents != 0) OnSignal();
    if (files[5].revents != 0) orders_.Read([this](std::string_view line) { OnOrder(line); });
    if (const auto question = input_.TakeQuestion()) Send(*question);
  }

  void OnSignal() {
    signalfd_siginfo signal;
    if (::read(signals_, &signal, sizeof signal) != sizeof signal) return;
    const int number = static_cast<int>(signal.ssi_signo);
    if (number == kNoticeSignal || (number == SIGTERM && node_ != 0)) {
      ends_with_node_ |= number == SIGTERM;
      Send({KeeperMessage::kNotice});
    } else if (number != SIGCHLD) {
      ending_ = true;
    } else if (node_ != 0 && HasEnded(node_)) {
      Send({KeeperMessage::kDied, {std::to_string(EndNode())}});
      ending_ |= ends_with_node_;
    } else {
      for (const pid_t orphan : ChildrenOf(::getpid())) {
        if (orphan != node_) ::waitpid(orphan, nullptr, WNOHANG);
      }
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
    } else if (order.kind == KeeperMessage::kInput) {
      input_.OnInput(order);
    } else if (order.kind == KeeperMessage::kMpi) {
      role_ = ChildRole::kNodeOfMpi;
    } else if (order.kind == KeeperMessage::kJoined) {
      directory_.Remove();
    } else if (order.kind == KeeperMessage::kKill && node_ != 0) {
      ::kill(-node_, SIGKILL);
    } else if (order.kind == KeeperMessage::kLeave && node_ != 0) {
      ::kill(node_, SIGINT);  // It would pass SIGTERM back to us.
    } else if (order.kind == KeeperMessage::kSignal && node_ != 0) {
      SignalRanks(std::atoi(order.field(0).c_str()));
    }
    return absl::OkStatus();
  }

  void SignalRanks(int signal) {
    // The run ends. The node must not start a rank again, nor kill one because another has ended.
    if (signal == SIGTERM) StopNode();
    for (const pid_t rank : ChildrenOf(node_)) ::kill(-rank, signal);
  }

  // The processes of tasks may still have output in their buffers. Any rank dies of the signal.
  void LetTasksExit() {
    if (ChildrenOf(node_).empty()) return;
    StopNode();
    const std::vector<pid_t> children = ChildrenOf(node_);
    for (const pid_t child : children) ::kill(child, kTwinExitSignal);
    for (int ms = 0; ms < kTwinExitLimitMs && std::ranges::any_of(children, IsRunning); ++ms) {
      if (ms % 1000 == 0) Send({KeeperMessage::kAlive});
      for (LineReader* reader : {&output_, &errors_}) {
        pollfd file{reader->fd(), POLLIN, 0};
        if (::poll(&file, 1, 0) <= 0) continue;
        reader->Read(Forward(reader == &output_ ? KeeperMessage::kOutput : KeeperMessage::kErrors));
      }
      Flush();
      ::usleep(1000);
    }
  }

  // Its other threads go on until the one that gets the signal has had the processor.
  void StopNode() {
    ::kill(node_, SIGSTOP);
    for (int ms = 0; ms < kStopLimitMs && !HasStopped(node_); ++ms) ::usleep(1000);
  }

  absl::Status Prepare(const KeeperMessage& order) {
    const std::string directory = order.field(1);
    if (::chdir(directory.c_str()) != 0) {
      return ErrnoFailure(absl::StrCat("cannot change to the working directory ", directory));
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
    auto child = StartProcess(command, role_);
    if (!child.ok()) return child.status();
    node_ = child->pid;
    input_ = InputFeed(kj::mv(child->input));
    output_ = LineReader(kj::mv(child->output), kOutputLineBytesMax);
    errors_ = LineReader(kj::mv(child->errors), kOutputLineBytesMax);
    Send({KeeperMessage::kStarted, {absl::StrCat(node_)}});
    return absl::OkStatus();
  }

  // Kills the node and all that it has started, and forwards their last output. Returns how the
  // node has ended.
  int EndNode() {
    const int how = EndProcess(std::exchange(node_, 0));
    EndOwnChildren();
    MpiScratch::Sweep();
    input_ = InputFeed();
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
  bool ends_with_node_ = false;  // The keeper itself has got SIGTERM.
  ChildRole role_ = ChildRole::kNode;
  kj::AutoCloseFd port_;
  std::string address_;
  std::map<std::string, std::string> certificates_;
  // Holds the node's certificate files. They are removed as soon as the node has joined the
  // cluster, so that no files stay behind if this process is killed later.
  SecretDirectory directory_;
  pid_t node_ = 0;  // 0 while no node runs.
  InputFeed input_;
  LineReader output_;
  LineReader errors_;
};

}  // namespace

int RunKeeper() {
  Keeper().Run();
  return 0;
}

}  // namespace troupe
