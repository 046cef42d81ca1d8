#include "top_command.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <iostream>
#include <memory>

#include "absl/strings/str_replace.h"
#include "connection.h"
#include "operator_command.h"
#include "troupe/ops/status/cluster_watch.h"
#include "troupe/ops/status/top_screen.h"
#include "troupe/runtime/flags.h"

namespace troupe {
namespace {

constexpr char kControlC = 3;
constexpr auto kLookForKeys = 100 * kj::MILLISECONDS;
constexpr Screen kPaper = {.columns = 120, .rows = 200};  // If the output is not a terminal.

volatile std::sig_atomic_t ended = 0;  // Set by signals.

// Fills the whole terminal with text, and reads single keys. The destructor restores what the
// terminal showed before, and how it reads keys.
class Terminal {
 public:
  Terminal() {
    reads_keys_ = ::tcgetattr(STDIN_FILENO, &before_) == 0;
    if (reads_keys_) {
      termios keys = before_;
      keys.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO | ISIG);
      ::tcsetattr(STDIN_FILENO, TCSANOW, &keys);
    }
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) std::signal(signal, [](int) { ended = 1; });
    std::cout << "\x1b[?1049h\x1b[?25l";
  }
  ~Terminal() {
    std::cout << "\x1b[?25h\x1b[?1049l" << std::flush;
    if (reads_keys_) ::tcsetattr(STDIN_FILENO, TCSANOW, &before_);
  }
  Terminal(const Terminal&) = delete;
  Terminal& operator=(const Terminal&) = delete;

  // Returns true if the user has typed q or Ctrl-C, or if a signal has come.
  bool IsEnded() const {
    pollfd in{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    while (reads_keys_ && ended == 0 && ::poll(&in, 1, 0) == 1) {
      char key = 0;
      if (::read(STDIN_FILENO, &key, 1) != 1 || key == 'q' || key == kControlC) ended = 1;
    }
    return ended != 0;
  }

  static Screen Size() {
    winsize size{};
    Screen screen;
    if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 && size.ws_row > 1) {
      screen = {.columns = size.ws_col, .rows = size.ws_row - 1u};
    }
    if (std::getenv("NO_COLOR") == nullptr) screen.paint = Paint::kColours;
    return screen;
  }

  // Replaces what the screen shows, without flickering.
  static void Show(const std::string& text) {
    std::cout << "\x1b[H" << absl::StrReplaceAll(text, {{"\n", "\x1b[K\n"}}) << "\x1b[J"
              << std::flush;
  }

 private:
  termios before_{};
  bool reads_keys_ = false;  // False if the standard input is not a terminal.
};

}  // namespace

int RunTopCommand(const std::vector<std::string>& arguments) {
  ClusterAccess cluster;
  Flags flags;
  AddClusterFlags(flags, cluster);
  absl::Status read = flags.Read(arguments);
  if (read.ok() && cluster.json) {
    read = absl::InvalidArgumentError("top: --json is a flag of `troupe status`");
  }
  if (!read.ok()) return RefuseArguments(read);
  Connection connection(cluster);  // Throws an error that names the nodes if none answers.
  Host& host = connection.machine->control();
  ClusterLog log;
  ClusterWatch watch(
      host, {.nodes = cluster.nodes, .cluster_name = cluster.cluster_name, .name = "troupe"}, log);
  const bool interactive = ::isatty(STDOUT_FILENO) == 1;
  const auto terminal = interactive ? std::make_unique<Terminal>() : nullptr;
  uint64_t seen = 0;
  while (interactive ? !terminal->IsEnded() : std::cout.good()) {
    if (watch.reports() > seen) {
      seen = watch.reports();
      const auto text = [&](const Screen& screen) {
        return ToScreen(watch.report(), watch.rates(), log, host.clock().Now(), screen);
      };
      if (interactive) {
        Terminal::Show(text(Terminal::Size()));
      } else {
        std::cout << text(kPaper) << std::endl;
      }
    }
    auto pause = host.timer().afterDelay(interactive ? kLookForKeys : 1 * kj::SECONDS);
    (interactive ? watch.After(seen).exclusiveJoin(kj::mv(pause)) : kj::mv(pause))
        .wait(connection.wait_scope());
  }
  return 0;
}

}  // namespace troupe
