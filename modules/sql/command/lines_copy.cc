// The CopyTarget of `troupe changes`.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <filesystem>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "copy_target.h"
#include "result_printer.h"
#include "troupe/archive/archive_name.h"
#include "troupe/ops/backup/block_file.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr const char* kStateFileTitle = "the state of troupe changes";

class LinesCopy final : public CopyTarget {
 public:
  LinesCopy(int fd, std::string state_file) : fd_(fd), state_file_(std::move(state_file)) {
    if (state_file_.empty()) return;
    if (std::error_code error; std::filesystem::file_size(state_file_, error) > 0 && !error) {
      std::ifstream in(state_file_);
      std::string title;
      if (!std::getline(in, title) || title != kStateFileTitle ||
          !std::getline(in, place_.reached) || !std::getline(in, place_.interrupted))
        Throw(Failed(state_file_ +
                     " cannot be read as a state of `troupe changes`: name another file"));
    }
    Save(place_);
  }

  Place ReadPlace() override { return place_; }
  bool wants_each_point() const override { return true; }

  // Lines cannot be taken back. So the state says which step has begun, before its first line.
  bool Write(const CopyStep& step) override {
    Save({step.from, step.is_whole ? "all" : step.to});
    unwritten_.clear();
    if (step.is_whole) {
      std::vector<std::string> names;
      names.reserve(step.tables.size());
      for (const MirrorTable* table : step.tables) names.push_back(table->name);
      Print(Json::Object({{"reset", true}, {"tables", names}}).text());
    }
    step.read_rows([this](const MirrorTable& table, const SqlRow& row, RowChange change) {
      Print(LineOf(table, row, change));
    });
    Json end = Json::Object({{"point", TextOfPoint(step.at)}});
    if (!step.lacks.empty()) end.Add({{"lacks", step.lacks}});
    Print(end.text());
    Flush();
    // The state must not outlive the lines. A pipe or terminal cannot be flushed.
    if (!state_file_.empty() && ::fdatasync(fd_) != 0 && errno != EINVAL && errno != EROFS)
      ThrowUnprinted();
    Save({step.to});
    return true;
  }

 private:
  static std::string LineOf(const MirrorTable& table, const SqlRow& row, RowChange change) {
    std::string line = "{\"table\":" + QuotedJson(table.name);
    const auto add = [&](size_t column) {
      absl::StrAppend(&line, line.back() == '{' ? "" : ",", QuotedJson(table.columns[column].name),
                      ":", JsonOfValue(row[column], table.columns[column].declared_type()));
    };
    for (size_t i = 0; i < table.first_field; ++i) add(i);
    if (change == RowChange::kDelete) return line + ",\"deleted\":true}";
    line += ",\"row\":{";
    for (size_t i = table.first_field; i < row.size(); ++i) add(i);
    return line + "}}";
  }

  // A kill cannot tear a write of up to PIPE_BUF bytes into a pipe.
  void Print(const std::string& line) {
    if (unwritten_.size() + line.size() >= PIPE_BUF) Flush();
    absl::StrAppend(&unwritten_, line, "\n");
  }
  void Flush() {
    if (!WriteBackupBytes(fd_, unwritten_)) ThrowUnprinted();
    unwritten_.clear();
  }
  // The output may now end with a part of a line, to which nothing must be added.
  [[noreturn]] static void ThrowUnprinted() {
    if (errno == EPIPE) throw OutputClosed();
    ThrowHopeless("cannot write the changes: " + std::generic_category().message(errno));
  }

  void Save(const Place& place) {
    if (!state_file_.empty()) {
      const std::string unfinished = state_file_ + ".unfinished";
      const kj::AutoCloseFd file(
          ::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666));
      if (file.get() < 0 ||
          !WriteBackupBytes(file.get(), absl::StrCat(kStateFileTitle, "\n", place.reached, "\n",
                                                     place.interrupted, "\n")) ||
          ::fsync(file.get()) != 0 || ::rename(unfinished.c_str(), state_file_.c_str()) != 0 ||
          ::fsync(
              BlockFile::OpenToRead(std::filesystem::absolute(state_file_).parent_path()).get()) !=
              0)
        ThrowUnwritable(state_file_);
    }
    place_ = place;
  }

  const int fd_;
  const std::string state_file_;
  Place place_;
  std::string unwritten_;
};

}  // namespace

std::unique_ptr<CopyTarget> CopyIntoLines(int fd, const std::string& state_file) {
  return std::make_unique<LinesCopy>(fd, state_file);
}

}  // namespace troupe
