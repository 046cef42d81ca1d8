// FileJournal: what a run must remember about its named files (output_files.h) in one directory.
//
// It is a hidden directory beside the files, so every process that can reach a file also reaches
// its journal, even after the whole cluster has died. `troupe run` removes it at the end.
//
//   .troupe-RUN/first/NAME        the length of the file when the run first named it; -1 if absent
//   .troupe-RUN/kept/NAME         the file itself, from the start of an epoch until its restore
//   .troupe-RUN/epoch-ORIGIN/     the lock of the present epoch, and what its ranks have done once
//
// The journal also fences off ranks of earlier epochs, which may live on a machine that was cut off
// or frozen. A rank kills itself when the lock of its epoch is gone. It looks ten times a second,
// when it continues after SIGSTOP, and when it opens a file to write (fenced_open.cc). A new epoch
// waits longer than that tenth of a second before it touches a file.
//
// Errors: RankError, or a std::exception.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "troupe/compute/ranks/node_channel.h"

namespace troupe::mpi {

// Throws with errno unless `done`. `doing` fits before the path.
void RequireOfFile(bool done, const char* doing, const std::filesystem::path& path);
void SyncDirectory(const std::filesystem::path& path);

class FileJournal {
 public:
  // Takes the journal over for this epoch, or creates it.
  FileJournal(const std::filesystem::path& directory, const Welcome& welcome);
  static std::filesystem::path PathIn(const std::filesystem::path& directory,
                                      const Welcome& welcome);
  static void DieIfFenced();  // Safe in a signal handler.

  // Calls `work`, unless a rank of this epoch has done this `deed` for the file. Waits while one
  // does.
  void Once(const char* deed, const std::string& name, const std::function<void()>& work) const;

  static constexpr int64_t kAbsent = -1;  // In place of a length.
  std::optional<int64_t> FirstLength(const std::string& name) const;
  void SetFirstLength(const std::string& name, int64_t length) const;
  // Returns the journal of another run that has named this file and has not finished, if any.
  std::optional<std::filesystem::path> OtherJournalWith(const std::string& name) const;

 private:
  OwnFd Lock() const;
  void Watch() const;

  const std::filesystem::path root_;
  const std::filesystem::path epoch_;
  mutable std::optional<std::vector<std::filesystem::path>> others_;  // Listed at the first need.
};

}  // namespace troupe::mpi
