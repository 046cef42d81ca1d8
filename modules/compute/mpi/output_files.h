// OutputFiles: the files that a rank has named with MPIX_Protect_file(), and how they are set back.
//
// A named file only grows. A saved step has its length and a checksum, but not its bytes. After a
// restart, the program runs its set-up again, which may open the file with "w", or refuse to run if
// it exists. So MPI_Init() moves the file aside, and the set-up sees what it saw at its first
// start. MPIX_Restore() then copies the saved length back, into the file that the program may have
// opened meanwhile. A rank of an earlier epoch that still has the file open writes into the old
// copy.
//
// A file that the restored step does not know is set back when it is named, to the length that it
// had when the run first named it. The FileJournal (file_journal.h) remembers that.
//
// Several ranks may name one file. The caller puts barriers between the functions, as they say.
// Errors: RankError, or a std::exception. Rules: P7.7 in the module's README.
#pragma once

#include <map>
#include <string>

#include "troupe/compute/mpi/file_journal.h"

namespace troupe::mpi {

class OutputFiles {
 public:
  explicit OutputFiles(const Welcome& welcome) : welcome_(welcome) {}

  bool empty() const { return files_.empty(); }
  void Name(const std::string& path);

  // Writes all that this process buffers for the files to their disks.
  void Flush() const;
  // Throws if a file is open with a buffer that Flush() cannot reach (hidden_buffers.h).
  void CheckBuffers() const;
  // Returns the piece of a step. All ranks must have flushed, and none may write meanwhile.
  std::string Measure();
  // Throws if the bytes of the last step have changed, as far as a look at both their ends shows.
  void CheckUnchanged() const;

  // Takes the files of a restored step from its last piece, and moves them aside. Does nothing if
  // the piece is not from Measure(). No rank may touch a file until all have returned.
  void MoveAside(ConstBytes piece);
  // Copies the files back. All ranks must have flushed.
  void Refill();
  // Returns true if a file is longer than at the last step.
  bool HasGrown() const;
  // Cuts off what the files have gained since then. All ranks must have flushed.
  void CutBack() const;
  // Lets this process's descriptors go on at the ends of the files. All ranks must have refilled
  // or cut them.
  void Reattach() const;

 private:
  // A file at a saved step.
  struct Mark {
    int64_t length = FileJournal::kAbsent;
    uint64_t checksum = 0;
    uint64_t checksum_of_ends = 0;
  };
  using Path = std::filesystem::path;

  const FileJournal& JournalOf(const Path& path);
  Path KeptOf(const Path& path) const;
  // Returns the descriptors by which this process writes to named files, even to their old copies.
  std::map<int, Path> Descriptors() const;
  void Reattach(int descriptor, const Path& path) const;
  void SetBackToFirst(const Path& path, std::optional<int> open_flags);
  void MoveAside(const Path& path, const Mark& mark);
  void Refill(const Path& path, const Mark& mark) const;
  static void CheckUnchanged(const Path& path, const Mark& mark);

  const Welcome& welcome_;
  std::map<Path, Mark> files_;
  std::vector<Path> aside_;
  std::map<Path, FileJournal> journals_;  // By directory.
};

}  // namespace troupe::mpi
