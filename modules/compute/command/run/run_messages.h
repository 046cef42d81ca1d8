// The messages between `troupe run` and its keepers (run_keeper.h).
//
// A message is one line: its kind, and then its fields, each after a tab. Tabs, line ends and
// backslashes within a field are escaped. The messages are text because they pass through ssh or
// srun, and because a login script may print lines of its own before the keeper starts. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

// A longer line of a node's output is forwarded in pieces.
inline constexpr size_t kOutputLineBytesMax = 64 * 1024;
inline constexpr size_t kKeeperMessageBytesMax = 8 * kOutputLineBytesMax;
inline constexpr char kKeeperVersion[] = "4";

struct KeeperMessage {
  // The kinds of messages from the launcher to the keeper. Words in capitals name the fields.
  // kPrepare has HOST, DIRECTORY, FIRST PORT, LAST PORT. The keeper changes to the directory,
  // reserves a port in this range, and answers with kReady. An empty HOST means the loopback
  // address, and port 0 means any port.
  // An empty PROGRAM means the keeper's own.
  static constexpr char kPrepare[] = "prepare";
  static constexpr char kVariable[] = "variable";        // NAME, VALUE: for the environment.
  static constexpr char kCertificate[] = "certificate";  // NAME, TEXT: a file for --certs.
  static constexpr char kMpi[] = "mpi";        // The ranks use MPI (ChildRole::kNodeOfMpi).
  static constexpr char kStart[] = "start";    // PROGRAM, ARGUMENT...: start the node.
  static constexpr char kJoined[] = "joined";  // The node has read its certificates.
  static constexpr char kKill[] = "kill";      // Send SIGKILL to the node.
  static constexpr char kLeave[] = "leave";    // Let the node drain and exit.
  static constexpr char kSignal[] = "signal";  // NUMBER: for the node's children.
  static constexpr char kInput[] = "in";  // OFFSET, TEXT: answers kWantsInput. Empty at the end.

  // From the keeper to the launcher:
  static constexpr char kHello[] = "troupe-keeper";  // VERSION: the keeper's first message.
  static constexpr char kReady[] = "ready";          // HOST:PORT, CORES.
  static constexpr char kStarted[] = "started";      // PID.
  static constexpr char kOutput[] = "out";           // TEXT: from the node's standard output.
  static constexpr char kErrors[] = "err";           // TEXT: from the node's standard error.
  static constexpr char kWantsInput[] = "want";      // OFFSET in the launcher's standard input.
  static constexpr char kDied[] = "died";            // STATUS of waitpid(): the node has ended.
  static constexpr char kNotice[] = "notice";        // The keeper or its node has got SIGTERM.
  static constexpr char kFailed[] = "failed";        // WHY: the keeper ends.
  static constexpr char kAlive[] = "alive";          // Makes TCP notice a broken connection.

  static KeeperMessage Decode(std::string_view line);  // Every text is some message.
  std::string Encode() const;                          // Returns one line, with its '\n'.
  // Returns an empty text if there is no such field.
  std::string field(size_t index) const { return index < fields.size() ? fields[index] : ""; }

  std::string kind;
  std::vector<std::string> fields = {};
  friend bool operator==(const KeeperMessage&, const KeeperMessage&) = default;
};

}  // namespace troupe
