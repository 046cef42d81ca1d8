// The channel between the process of a rank and its node: a Unix socket that carries notes. Large
// data and connections travel as file descriptors.
//
// Errors: RankError if the system lacks memory or descriptors.
#pragma once

#include <sys/un.h>

#include <array>
#include <string>
#include <string_view>

#include "troupe/compute/ranks/rank_host.h"
#include "troupe/runtime/os/own_fd.h"

namespace troupe {

// Is set only in the process of a rank, to the descriptor of the channel.
inline constexpr char kRankChannelVariable[] = "TROUPE_RANK_CHANNEL";
// Names the socket at which a rank gets a new channel, if a wrapper has closed that descriptor.
inline constexpr char kRankListenerVariable[] = "TROUPE_RANK_LISTENER";
// Under `troupe run`, names a file in which ranks list their journals (mpi/file_journal.h).
inline constexpr char kJournalListVariable[] = "_TROUPE_JOURNALS";
inline constexpr char kJournalPrefix[] = ".troupe-";
inline constexpr uint64_t kRankChannelVersion = 3;
inline constexpr size_t kNoteTextBytesMax = 4096;  // The rest is cut off.

struct NoteHead {
  enum Kind : uint64_t {
    // From the rank.
    kJoin,    // `number` is kRankChannelVersion. The node answers with a file of a Welcome.
    kLoad,    // The node answers with a file of the part.
    kDial,    // `number` is a rank.
    kStore,   // `number` is the step, and the file has the part.
    kReport,  // `number` is a RankReport.
    kBegin,   // `number` is the pid of the process.
    kExit,    // The same. The process ends by its own will.
    kStack,   // The process crashes. `number` is the signal.
    kAbort,   // The process exits, for the reason in the text.
    kLeave,   // The other ranks need this process no more.
    // From the node.
    kAnswer,
    kDialed,  // The file is a connection to the rank `number`.
    kAccepted,
    kSaved,     // All ranks have saved the step `number`.
    kSaveSoon,  // A machine or the whole run will end soon.
  } kind;
  uint64_t number = 0;
  uint64_t balance = 0;
};
struct Note {
  NoteHead head;
  std::string text = "";
  OwnFd file = {};
};

// Returns false, with errno, if the socket does not take it. Safe in a signal handler.
bool SendNote(int socket, NoteHead head, std::string_view text = "", int file = -1,
              const sockaddr_un* to = nullptr);
// Never waits. Returns nothing, with errno EAGAIN unless the other process has closed the channel.
std::optional<Note> ReceiveNote(int socket);

// Returns `result`, or throws with errno if it is negative. `doing` fits after "it cannot".
int64_t CheckSystem(int64_t result, const char* doing);

// A file in memory.
class MemoryFile {
 public:
  MemoryFile();
  explicit MemoryFile(OwnFd file) : fd(std::move(file)) {}
  static MemoryFile Of(std::span<const ConstBytes> pieces);  // See pieces.h.
  void Append(ConstBytes bytes);
  // The bytes are shared with other processes, and stay mapped as long as the pointer exists.
  std::shared_ptr<const MutableBytes> Map() const;

  OwnFd fd;
};

// What a node tells a rank that joins.
struct Welcome {
  using Secret = std::array<uint64_t, 3>;  // Of the team and the epoch. Only its ranks know it.
  MemoryFile Write();
  static Welcome Read(const MemoryFile& file);

  RankPlace place;
  Secret secret = {};
  bool encrypts = false;
  bool crowded = false;  // The machine has more ranks than cores.
  uint64_t run = 0;      // See TeamOptions::run.
  uint64_t origin = 0;   // Differs for each team and epoch.

  // Only for a function of a Program.
  uint64_t node_boot = 0;
  std::string team = "", function = "", node_address = "", cluster = "";
  std::vector<std::string> arguments = {}, certificates = {}, shared = {}, not_shared = {};
};

// Returns a key that follows from the secret, and tells nothing about it or about other keys.
std::array<unsigned char, 32> DeriveKey(const Welcome::Secret& secret, std::string_view purpose);
// Returns a name for a socket that nobody else can guess, and so cannot take first.
std::string DeriveName(const Welcome::Secret& secret, std::string_view purpose);
sockaddr_un AbstractAddress(std::string_view name);  // See unix(7).
bool PeerIsOwnUser(int socket);

}  // namespace troupe
