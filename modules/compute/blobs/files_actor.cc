#include "troupe/compute/blobs/files_actor.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "blobs/files.troupe.h"
#include "troupe/actors/module_context.h"
#include "troupe/compute/files.h"
#include "troupe/reminders/reminders.h"
#include "troupe/runtime/fail.h"
#include "troupe/state_map/state_map.h"

namespace troupe {
namespace {

constexpr absl::Duration kUnnamedContentLife = absl::Hours(24);
constexpr size_t kFilesListedMax = 1000;     // In one answer.
constexpr size_t kFilePartsErasedMax = 256;  // Between two turns.
// A content id names one version of a file's data. All empty files share this id. The actor refuses
// to add parts (blobs) to it, so nobody can add data to an empty file after it is stored.
constexpr uint64_t kNoFileContent = 0;
constexpr char kFilesReminder[] = "erase unnamed contents";
constexpr char kSweepReminder[] = "erase doomed parts";

absl::Status CheckFilePart(const Blob& part) {
  if (part && part.size > 0 && part.size <= kFilePartBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a part of a file must be a blob of 1 to ",
                                                 kFilePartBytesMax, " bytes, got ", part.size));
}

class StoredFilesActor final : public compute::StoredFiles::Actor, public WithReminders {
  using PartKey = std::pair<uint64_t, uint64_t>;  // The content, and the index of the part.
  using Parts = std::vector<std::pair<PartKey, Blob>>;

  Task<void> Add(uint64_t content, uint32_t index, Blob blob) override {
    if (index >= kFilePartsMax) {
      co_await Fail(absl::StrCat("a file may have at most ", kFilePartsMax, " parts of up to ",
                                 kFilePartBytesMax, " bytes"));
    }
    if (auto valid = CheckFilePart(blob); !valid.ok()) co_await Fail(std::string(valid.message()));
    if (content == kNoFileContent) co_await Fail("the number of a file's content must not be 0");
    if (parts_.Contains({content, index}) || (index > 0 && !IsOpenAfter(content, index))) {
      co_await Fail(kGivenUp);
    }
    parts_.Put({content, index}, blob);
    // Setting it again would put it off for as long as uploads go on.
    if (unnamed_.empty())
      SetReminder(context(), kFilesReminder, {.every = kUnnamedContentLife / 4});
    unnamed_.Put(content, absl::ToUnixMillis(context().Now() + kUnnamedContentLife));
  }

  Task<void> Commit(std::string name, uint64_t content, uint32_t count) override {
    if (auto valid = CheckFileName(name); !valid.ok()) co_await Fail(std::string(valid.message()));
    const auto parts = PartsOf(content);
    if (parts.size() != count || (count > 0 && !IsOpenAfter(content, count)))
      co_await Fail(kGivenUp);
    uint64_t size = 0;
    for (const Blob& part : parts) size += part.size;
    if (count == 0) content = kNoFileContent;
    if (const auto old = files_.Get(name)) Doom(old->content);
    unnamed_.Erase(content);
    files_.Put(name, {"", content, size, absl::ToUnixMillis(context().Now())});
  }

  Task<void> Discard(uint64_t content) override {
    if (unnamed_.Erase(content)) Doom(content);
    co_return;
  }

  Task<bool> Remove(std::string name) override {
    const auto file = files_.Get(name);
    if (file) Doom(file->content);
    co_return files_.Erase(name);
  }

  Task<compute::StoredFiles::FindReply> Find(std::string name) const override {
    auto file = files_.Get(name);
    if (!file) co_return {};
    file->name = name;
    co_return {file, PartsOf(file->content)};
  }

  Task<compute::StoredFiles::ListReply> List(std::string prefix, std::string after) const override {
    compute::StoredFiles::ListReply page;
    for (auto [name, file] : files_.From(std::max(prefix, after))) {
      if (!name.starts_with(prefix) || page.files.size() == kFilesListedMax) break;
      file.name = name;
      if (name != after) page.files.push_back(std::move(file));
    }
    page.more = page.files.size() == kFilesListedMax;
    co_return page;
  }

  Task<void> OnReminder(const DueReminder& reminder) override {
    if (reminder.name == kSweepReminder) co_return Sweep();
    for (const auto& [content, end] : unnamed_) {
      if (end < absl::ToUnixMillis(context().Now()) && unnamed_.Erase(content)) Doom(content);
    }
    if (unnamed_.empty()) CancelReminder(context(), kFilesReminder);
    co_return;
  }

  // Erases the blobs of files that were removed, replaced or never completed (`doomed_`). That
  // happens beside the turns, so a silent node holds up no call.
  void Sweep() {
    if (sweeps_) return;
    Parts batch = NextDoomedParts();
    if (batch.empty()) return (void)CancelReminder(context(), kSweepReminder);
    sweeps_ = true;
    sweep_.emplace(EraseParts(std::move(batch)));
  }

  Task<void> EraseParts(Parts batch) {
    KJ_DEFER(sweeps_ = swept_.running());  // After an error, the reminder tries again.
    // Until the removal is replicated, a failover could undo it.
    auto replicated = ModuleContext::Of(context()).BeginEffect("Erase()").may_begin;
    co_await replicated;
    const Blobs blobs(context());
    std::vector<Task<void>> erasing;
    for (const auto& [key, blob] : batch) erasing.push_back(blobs.Erase(blob));
    for (auto& erased : erasing) co_await erased;
    ForgetSoon(std::move(batch));
  }

  void ForgetSoon(Parts erased) {
    swept_ = context().StartTimer({.after = absl::ZeroDuration()}, [this, erased] {
      for (const auto& [key, blob] : erased) parts_.Erase(key);
      sweeps_ = false;
      Sweep();
    });
  }

  Parts NextDoomedParts() {
    Parts batch;
    for (const auto& [content, unused] : doomed_) {
      const size_t before = batch.size();
      for (const auto& [key, blob] : parts_.From({content, 0})) {
        if (key.first != content) break;
        if (batch.size() == kFilePartsErasedMax) return batch;
        batch.emplace_back(key, blob);
      }
      if (batch.size() == before) doomed_.Erase(content);
    }
    return batch;
  }

  void Doom(uint64_t content) {
    const bool reminded = !doomed_.empty();  // Sweep() cancels the reminder only when none is left.
    doomed_.Put(content, 0);
    if (reminded) return;
    SetReminder(context(), kSweepReminder,
                {.after = absl::ZeroDuration(), .every = kReminderPeriodMin});
  }
  // Returns true if the file version with the id `content` is still being uploaded, and has at
  // least `count` parts.
  bool IsOpenAfter(uint64_t content, uint32_t count) const {
    return unnamed_.Contains(content) && parts_.Contains({content, count - 1});
  }
  std::vector<Blob> PartsOf(uint64_t content) const {
    std::vector<Blob> parts;
    for (const auto& [key, blob] : parts_.From({content, 0})) {
      if (key.first != content) break;
      parts.push_back(blob);
    }
    return parts;
  }

  static constexpr char kGivenUp[] =
      "the cluster has given up this file, because its writer paused for a day; put it again";

  StateMap<std::string, compute::StoredFile::Value> files_{*this, "files"};  // Without `name`.
  StateMap<PartKey, Blob> parts_{*this, "parts"};
  // File versions that are still being uploaded, by content id. The value is the time at which the
  // actor abandons the upload, in milliseconds since 1970.
  StateMap<uint64_t, int64_t> unnamed_{*this, "unnamed"};
  StateMap<uint64_t, int64_t> doomed_{*this, "doomed"};  // Contents to erase. The values are 0.
  bool sweeps_ = false;
  ActorTimer swept_;
  std::optional<Task<void>> sweep_;
};

}  // namespace

void HostStoredFiles(Registry& registry) { registry.Host<StoredFilesActor>({.durable = true}); }

absl::Status CheckFileName(std::string_view name) {
  const auto is_control = [](unsigned char c) { return c < ' ' || c == 127; };
  if (!name.empty() && name.size() <= kFileNameBytesMax && std::ranges::none_of(name, is_control)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "the name of a file must have 1 to ", kFileNameBytesMax,
      " bytes and no control characters, got \"", absl::CHexEscape(std::string(name.substr(0, 60))),
      "\" with ", name.size(), " bytes"));
}

}  // namespace troupe
