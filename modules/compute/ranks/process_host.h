// ProcessHost: the host of a rank that is a process. It reaches the ranks of its machine through
// shared memory, and the others through sockets, which its node dials and accepts for it.
#pragma once

#include <chrono>
#include <map>

#include "troupe/compute/ranks/rank_socket.h"
#include "troupe/compute/ranks/shared_memory.h"

namespace troupe {

class Checkpoints;
class Messenger;

class ProcessHost final : public RankHost {
 public:
  static bool HasNode();  // True if a node has started this process as a rank.
  // Joins the team of that node, and waits for the other ranks of this machine. Without a node,
  // the process is the only rank, and saves nothing. Call it once. Errors: RankError.
  static std::unique_ptr<ProcessHost> Join();
  // Waits until the other machines have all that this rank has sent. The process may then exit.
  // If the program may have stopped early because of an eviction, kills the process instead.
  void Leave();
  // Ends this process and the team. The node adds the rank's name to `why`.
  [[noreturn]] static void Abort(const std::string& why, int exit_code);
  const Welcome& welcome() const { return welcome_; }
  // Returns true if this process or the team has had notice of its end since the last saved step.
  bool ShouldSave();
  bool may_stop_early = false;  // True if the last that the program did was to save on notice.

  Pipe& PipeTo(int other) override;
  const std::vector<int>& Look() override;
  bool Idle(uint64_t rounds) override;
  void Yield() override;
  absl::Time Now() override;
  void Report(RankReport report, const std::string& text) override;
  void StorePart(uint64_t step, uint64_t balance, std::span<const ConstBytes> pieces) override;
  void LoadPart(const std::function<void(ConstBytes)>& use) override;
  std::optional<uint64_t> SavedStep() override;

 private:
  void ShareMemory();
  void MoveToOwnCore() const;
  void TakeSigtermAsNotice();
  [[noreturn]] void DieOfSigterm();
  Pipe& AddPipe(int other);
  MemoryFile Ask(NoteHead question);
  void ReadNotes();
  bool PollFiles(int milliseconds);
  void CheckSockets();

  Welcome welcome_;
  std::optional<SharedMemory> memory_;
  std::vector<std::pair<int, std::unique_ptr<RankSocket>>> sockets_;  // With the other rank.
  std::map<int, std::unique_ptr<Pipe>> pipes_;
  std::vector<int> piped_;  // The keys of `pipes_`.
  std::vector<pollfd> files_;
  OwnFd answer_;
  std::shared_ptr<const MutableBytes> loaded_;  // A program may ask for sizes before it restores.
  std::optional<uint64_t> saved_step_;
  std::optional<uint64_t> stored_step_;
  bool uses_checkpoints_ = false;
  uint64_t looks_ = 0;
  absl::Time idle_since_;
  int next_sleep_ms_ = 0;  // 0 while the other ranks take this one for awake.
  absl::Time check_at_;
  int troubled_checks_ = 0;
};

// The MPI library defines this function, if the program links it. The process of a troupe::Program
// has joined its team already, and so initializes MPI with its own objects. Both sides must be of
// the same `version` of troupe.
extern "C" [[gnu::weak, gnu::visibility("default")]] void MPIX_Adopt_rank(const char* version,
                                                                          ProcessHost* host,
                                                                          Messenger* messenger,
                                                                          Checkpoints* checkpoints);

}  // namespace troupe
