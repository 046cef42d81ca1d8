#include "troupe/disk/redo/redo_format.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {
namespace {

using Kind = RedoBlockHead::Kind;

constexpr size_t kReadBytes = 1 << 20;

uint64_t ChecksumOf(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }
uint64_t ChecksumOf(const RedoBlockHead& head) {
  return XXH3_64bits(&head, offsetof(RedoBlockHead, head_checksum));
}

// Reads the blocks of one file.
class BlockReader {
 public:
  BlockReader(RedoFiles& files, uint64_t number) : files_(files), name_(RedoFileName(number)) {}

  // Returns false at the end of the file, before a block that is cut short, and after an error.
  bool Next() {
    RedoBlockHead head;
    if (!Has(sizeof head)) return false;
    std::memcpy(&head, buffer_.data() + used_, sizeof head);
    if (head.head_checksum != ChecksumOf(head)) return Damaged("a checksum does not match");
    if (!Has(sizeof head + head.size)) return false;
    kind = head.kind;
    contents = std::string_view(buffer_).substr(used_ + sizeof head, head.size);
    if (head.checksum != ChecksumOf(contents)) return Damaged("a checksum does not match");
    used_ += sizeof head + head.size;
    bytes += sizeof head + head.size;
    return true;
  }
  bool NextIsHead(RedoFileHead& head) {
    if (!Next()) return false;
    if (kind != Kind::kFileHead || !TakeFlat(contents, head)) return Damaged("it has no head");
    if (head.format == kRedoFormat) return true;
    status = absl::FailedPreconditionError(absl::StrCat(
        "the redo log has format ", head.format, ", but this program reads only format ",
        kRedoFormat, ": start the program that wrote it, or this one on an empty data directory"));
    return false;
  }
  bool Damaged(const char* how) {
    if (status.ok()) status = absl::DataLossError(absl::StrCat(name_, " is damaged: ", how));
    return false;
  }

  Kind kind = Kind::kEntries;
  std::string_view contents;
  uint64_t bytes = 0;  // Of the blocks so far.
  absl::Status status;

 private:
  bool Has(uint64_t size) {
    if (buffer_.size() - used_ >= size) return true;
    buffer_.erase(0, std::exchange(used_, 0));
    for (size_t before = SIZE_MAX;
         status.ok() && buffer_.size() < size && buffer_.size() != before;) {
      before = buffer_.size();
      status = files_.Read(name_, bytes + before, kReadBytes, buffer_);
    }
    return status.ok() && buffer_.size() >= size;
  }

  RedoFiles& files_;
  const std::string name_;
  std::string buffer_;
  size_t used_ = 0;
};

// Images are written while the actors change. So a change may come before the first image of its
// actor, which then contains it, and an image may bring nothing new. The store refuses both.
bool Replay(absl::Time now, std::string_view entries, RedoContents& log) {
  while (!entries.empty()) {
    RedoEntryHead head;
    std::string_view bytes;
    if (!TakeFlat(entries, head) || !TakeBytes(entries, head.size, bytes)) return false;
    const auto updates = Updates::Check(bytes);
    if (!updates) return false;
    if (head.lineage == 0) {
      log.copies.erase(head.shard);
      continue;
    }
    auto& [cluster, copy] = log.copies[head.shard];
    if (std::exchange(cluster, head.cluster) != head.cluster || copy.lineage != head.lineage)
      copy = RestoredCopy();
    copy.lineage = head.lineage;
    copy.position = head.position;
    copy.store.RaiseMark(head.mark);
    for (const ActorUpdate& update : *updates) copy.store.Apply(now, update);
  }
  return true;
}

// Reads the file after those that `log` has.
absl::Status ReadNextFile(RedoFiles& files, uint64_t number, absl::Time now, RedoContents& log) {
  BlockReader file(files, number);
  RedoFileHead head;
  if (!file.NextIsHead(head) || head.log != log.log) file.Damaged("it is not part of this log");
  if (log.bytes > 0 && (number != log.last + 1 || head.previous_bytes != log.last_bytes))
    file.Damaged("the file before it is missing, or too short");
  while (file.status.ok() && file.Next()) {
    if (file.kind == Kind::kImaged) log.first = number;
    if (!Replay(now, file.contents, log)) file.Damaged("an entry is malformed");
  }
  log.last = number;
  log.bytes += log.last_bytes = file.bytes;
  return file.status;
}

}  // namespace

void SealRedoBlock(Kind kind, std::string& block) {
  const auto contents = std::string_view(block).substr(sizeof(RedoBlockHead));
  RedoBlockHead head{kind, contents.size(), ChecksumOf(contents), 0};
  head.head_checksum = ChecksumOf(head);
  std::memcpy(block.data(), &head, sizeof head);
}

std::string RedoFileName(uint64_t number) { return absl::StrCat(number, ".redo"); }

std::vector<uint64_t> RedoFileNumbers(const std::vector<std::string>& names) {
  std::vector<uint64_t> numbers;
  for (const std::string& name : names) {
    uint64_t number = 0;
    if (absl::SimpleAtoi(name.substr(0, name.find('.')), &number) && name == RedoFileName(number))
      numbers.push_back(number);
  }
  std::ranges::sort(numbers);
  return numbers;
}

std::string RedoMarkerName(Id128 log, std::string_view cache) {
  return absl::StrCat("whole-", log.ToString(), "-", std::string(cache));
}

std::string RedoEndName(uint64_t last, uint64_t last_bytes) {
  return absl::StrCat(kRedoEnd, absl::Dec(last, absl::kZeroPad12), "-",
                      absl::Dec(last_bytes, absl::kZeroPad16));
}

absl::StatusOr<RedoContents> ReadRedoLog(RedoFiles& files, const std::vector<std::string>& names,
                                         absl::Time now) {
  const auto marker =
      std::ranges::find_if(names, [](const auto& name) { return name.starts_with("whole-"); });
  if (marker == names.end())
    return absl::DataLossError("the last process had gone on without it when it ended");
  const std::string cache = marker->ends_with(kFlushed) ? std::string(kFlushed) : files.CacheId();
  if (!marker->ends_with(cache)) {
    return absl::DataLossError(
        "the last process was not stopped cleanly, and the computer has been restarted since, or "
        "its disk attached anew");
  }
  std::vector<uint64_t> numbers = RedoFileNumbers(names);
  RedoFileHead newest;
  for (;; numbers.pop_back()) {  // A kill may have left a file without a head.
    if (numbers.empty()) return absl::DataLossError("its files are missing");
    BlockReader file(files, numbers.back());
    if (file.NextIsHead(newest)) break;
    if (!file.status.ok()) return file.status;
  }
  if (*marker != RedoMarkerName(newest.log, cache))
    return absl::DataLossError("its files are those of another log");
  RedoContents log{.log = newest.log, .marker = *marker, .copies = {}};
  for (const uint64_t number : numbers) {
    if (number < newest.first) continue;
    if (auto read = ReadNextFile(files, number, now, log); !read.ok()) return read;
  }
  if (log.first == 0) return absl::DataLossError("the images of its actors are missing");
  for (const std::string& name : names) {
    if (name.starts_with(kRedoEnd) && name > RedoEndName(log.last, log.last_bytes))
      return absl::DataLossError("it is shorter than when its node was stopped");
  }
  return log;
}

}  // namespace troupe
