// The channels between a node and the processes of its ranks and of their PMI server: Unix sockets
// that carry notes. Large data travels as file descriptors.
//
// Errors: RankError if the system lacks memory or descriptors.
#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "troupe/compute/output/epoch_dir.h"
#include "troupe/compute/ranks/pieces.h"
#include "troupe/compute/ranks/rank_host.h"
#include "troupe/runtime/os/own_fd.h"

namespace troupe {

// Is set only in the process of a rank, to the name of the socket at which its node listens.
inline constexpr char kRankListenerVariable[] = "TROUPE_RANK_LISTENER";
inline constexpr uint64_t kRankChannelVersion = 4;
inline constexpr size_t kNoteTextBytesMax = 4096;  // The rest is cut off.

struct NoteHead {
  enum Kind : uint64_t {
    // From the rank.
    kJoin,    // `number` is kRankChannelVersion. The node answers with a file of a Welcome.
    kLoad,    // The node answers with a file of the part.
    kStore,   // `number` is the step, and the file has the part.
    kReport,  // `number` is a RankReport.
    kBegin,   // `number` is the pid of the process.
    kExit,    // The same. The process ends by its own will.
    kStack,   // The process crashes. `number` is the signal.
    kAbort,   // The rank ends with the code `number`, for the reason in the text.
    // From the node.
    kAnswer,
    kSaved,     // All ranks have saved the step `number`.
    kSaveSoon,  // A machine or the whole run will end soon.
    // Between the node and the PMI server, which also sends kAnswer and kAbort (pmi_server.h).
    kPrepare,   // `number` is a rank. The server answers with a file of its variables.
    kSocket,    // The file is the socket on which that rank speaks PMI-1.
    kInit,      // The rank has called MPI_Init().
    kFinalize,  // It has called MPI_Finalize().
    kFence,     // The file has the bytes of this machine, or in the answer those of all.
  } kind;
  uint64_t number = 0;
};
struct Note {
  NoteHead head;
  std::string text = "";
  OwnFd file = {};
};

// Returns false, with errno, if the socket does not take it. Safe in a signal handler.
bool SendNote(int socket, NoteHead head, std::string_view text = "", int file = -1);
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
  static MemoryFile OfText(std::string_view text);
  void Append(ConstBytes bytes);
  // The bytes are shared with other processes, and stay mapped as long as the pointer exists.
  std::shared_ptr<const MutableBytes> Map() const;
  std::string Text() const;

  OwnFd fd;
};

// Calls `visit` with plain data, or with the size and each element of a list of texts.
void VisitField(auto& field, const auto& visit) {
  if constexpr (std::is_same_v<decltype(field), std::vector<std::string>&>) {
    size_t size = field.size();
    visit(size);
    field.resize(size);
    std::ranges::for_each(field, visit);
  } else {
    visit(field);
  }
}

// These two pass a struct to another process. Its function Fields() calls its argument with all
// its fields.
MemoryFile FileOfFields(auto value) {
  std::deque<std::vector<std::byte>> pieces;
  const auto write = [&](Input in) { pieces.emplace_back(in.bytes.begin(), in.bytes.end()); };
  value.Fields([&](auto&... fields) { (VisitField(fields, write), ...); });
  return MemoryFile::Of(std::vector<ConstBytes>(pieces.begin(), pieces.end()));
}
template <typename Value>
Value FieldsOfFile(const MemoryFile& file) {
  const auto bytes = file.Map();
  const std::vector<ConstBytes> pieces = SplitPieces(*bytes);
  size_t next = 0;
  const auto read = [&](auto& field) {
    const ConstBytes in = pieces.at(next++);
    std::ranges::copy(in, RestoreTarget(field).fit(in.size()).data());
  };
  Value value;
  value.Fields([&](auto&... fields) { (VisitField(fields, read), ...); });
  return value;
}

// What a node tells a rank that joins.
struct Welcome {
  void Fields(const auto& visit) {
    visit(place.rank, place.restarts, place.nodes, place.restored_step, place.wait_limit,
          place.rehearses, place.rehearsed, dir.output, dir.run, dir.began_ms, dir.epoch,
          has_entered, may_differ, save_dir, node_boot, team, function, node_address, cluster,
          arguments, certificates, shared, not_shared);
  }

  RankPlace place;
  EpochDir dir = {};
  bool has_entered = false;  // True if the node has called EpochDir::Enter() for the rank.
  std::vector<std::string> may_differ = {};
  std::string save_dir = "";

  // Only for a function of a Program.
  uint64_t node_boot = 0;
  std::string team = "", function = "", node_address = "", cluster = "";
  std::vector<std::string> arguments = {}, certificates = {}, shared = {}, not_shared = {};
};

// For notes between the processes of one user on one machine. Listen() and Accept() do not block.
OwnFd ListenForNotes(std::string_view name);
OwnFd AcceptNotes(int listener);            // Returns none if nobody dials, or another user does.
OwnFd DialForNotes(std::string_view name);  // Returns none if nobody listens.

}  // namespace troupe
