// ProcessHost: the host of a rank that is a process. It reaches its node by notes.
#pragma once

#include <atomic>
#include <csignal>
#include <memory>

#include "troupe/compute/ranks/node_channel.h"

namespace troupe {

class Checkpoints;

class ProcessHost final : public RankHost {
 public:
  static bool HasNode();  // True if a node has started this process as a rank.
  // Joins the team of that node. Call it once. Errors: RankError.
  static std::unique_ptr<ProcessHost> Join();
  // Ends this process and the team. The node adds the rank's name to `why`.
  [[noreturn]] void Abort(const std::string& why) const;
  const Welcome& welcome() const { return welcome_; }
  // Returns true if this process or the team has had notice of its end since the last saved step.
  bool ShouldSave();

  void Report(RankReport report, const std::string& text) override;
  void StorePart(uint64_t step, std::span<const ConstBytes> pieces) override;
  void LoadPart(const std::function<void(ConstBytes)>& use) override;
  bool AwaitSaved(uint64_t step, absl::Duration limit) override;

 private:
  static void OnSigterm(int signal, siginfo_t* info, void* context);
  void TakeSigtermAsNotice();
  MemoryFile Ask(NoteHead question);
  void ReadNotes();

  OwnFd channel_;
  Welcome welcome_;
  OwnFd answer_;
  std::shared_ptr<const MutableBytes> loaded_;  // A program may ask for sizes before it restores.
  std::optional<uint64_t> saved_step_;
  bool uses_checkpoints_ = false;
  std::atomic<bool> has_notice_ = false;
  struct sigaction programs_sigterm_ = {};  // The program's own handler, if it has one.
};

// The library for checkpoints defines this function, if the program links it. The process of a
// troupe::Program has joined its team already, and so gives the library its own objects. Both sides
// must be of the same `version` of troupe.
extern "C" [[gnu::weak, gnu::visibility("default")]] void MPIX_Adopt_rank(const char* version,
                                                                          ProcessHost* host,
                                                                          Checkpoints* checkpoints);

}  // namespace troupe
