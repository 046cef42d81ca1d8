#include "run_finished_mark.h"

#include <fcntl.h>
#include <unistd.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "run_process.h"
#include "troupe/runtime/read_file.h"

namespace troupe {

FinishedMark::FinishedMark(const TeamOptions& team)
    : path_(team.save_dir + "/troupe-finished"),
      text_(absl::StrCat("code ", absl::Hex(team.build), "\nranks ", team.ranks, "\nfunction ",
                         team.function, "\nargument ", absl::StrJoin(team.arguments, "\nargument "),
                         "\n")) {}

bool FinishedMark::Exists() const { return ReadFile(path_).value_or("") == text_; }

bool FinishedMark::Write() const {
  const kj::AutoCloseFd file(::open(path_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666));
  return file.get() >= 0 && WriteAll(file, text_) && ::fsync(file) == 0;
}

void FinishedMark::Remove() const { ::unlink(path_.c_str()); }

}  // namespace troupe
