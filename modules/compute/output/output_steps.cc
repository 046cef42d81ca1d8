#include "troupe/compute/output/output_steps.h"

#include <fcntl.h>

#include "absl/strings/str_cat.h"
#include "troupe/compute/output/replay.h"
#include "troupe/compute/rank_data.h"

namespace troupe {
namespace {

constexpr auto kCoarsestFileTime = std::chrono::seconds(2);
constexpr char kAdviceForLinkedFiles[] =
    ": troupe keeps no copy of a file of 64 MiB or more that has stayed the same from one step to "
    "the next, so remove such a file before you write it again";

bool IsAsLinked(const OutputFile& file, const ListedFile& listed) {
  return file.length() == listed.length && file.modified_ns() == listed.linked_ns;
}

ListedFile::Kind KindOf(const std::filesystem::file_status& status) {
  if (std::filesystem::is_symlink(status)) return ListedFile::Kind::kSymlink;
  return std::filesystem::is_directory(status) ? ListedFile::Kind::kDirectory
                                               : ListedFile::Kind::kFile;
}

ListedFile HardLinkTo(const std::string& name, ListedFile file) {
  file.kind = ListedFile::Kind::kHardLink;
  file.source = name;
  return file;
}

}  // namespace

void OutputSteps::BeginRun() {
  std::error_code ignored;  // The end of the run tries again.
  for (const auto& home : dir_.Earlier()) {
    std::filesystem::remove(home / "listing", ignored);
    std::filesystem::remove_all(home, ignored);
  }
  Note(Look());
}

void OutputSteps::BeginLate() {
  SetDeadFilesAside(dir_, {}, may_differ_);
  Note(Look());
}

void OutputSteps::Note(Listing now) {
  listing_ = std::move(now);
  std::erase_if(sightings_, [this](const auto& entry) { return !listing_.contains(entry.first); });
  WriteListing(listing_, dir_.home() / "listing");
}

Listing OutputSteps::Look() {
  Listing now;
  const std::filesystem::path files = dir_.files();
  std::map<std::pair<dev_t, ino_t>, std::string> first_names;
  for (const std::string& name : NamesBelow(files)) {
    const auto status = std::filesystem::symlink_status(files / name);
    if (std::filesystem::is_regular_file(status)) {
      const OutputFile file(files / name, O_RDONLY);
      const std::pair inode(file.status().st_dev, file.status().st_ino);
      const std::string& first =
          file.status().st_nlink > 1 ? first_names.try_emplace(inode, name).first->second : name;
      now[name] = first == name ? LookAtFile(name, file) : HardLinkTo(first, now.at(first));
    } else if (std::filesystem::is_directory(status)) {
      now[name] = {.kind = ListedFile::Kind::kDirectory,
                   .mode = static_cast<uint32_t>(status.permissions())};
    } else if (std::filesystem::is_symlink(status)) {
      const std::string target = std::filesystem::read_symlink(files / name);
      now[name] = {.kind = ListedFile::Kind::kSymlink,
                   .sum = SumOfBytes(std::as_bytes(std::span(target))),
                   .source = target};
    }
  }
  return now;
}

ListedFile OutputSteps::LookAtFile(const std::string& name, const OutputFile& file) {
  const decltype(Sighting::stamp) stamp(file.status().st_ino, file.length(), file.modified_ns(),
                                        file.changed_ns());
  const auto now = std::chrono::steady_clock::now();
  Sighting& sighting = sightings_[name];
  if (sighting.stamp != stamp) sighting = {stamp, now};
  if (!sighting.is_settled) {
    sighting.file = ListedFile::Of(file, FindListed(listing_, name));
    sighting.is_settled = now - sighting.since > kCoarsestFileTime;
  }
  return sighting.file;
}

const Listing& OutputSteps::Save(Listing now, uint64_t step, uint64_t oldest_needed) {
  CheckLinkedFiles(dir_, linked_, LinkCheck::kTimes);
  for (; !retired_.empty() && retired_.front().first <= oldest_needed; retired_.pop_front()) {
    std::filesystem::remove(dir_.run_dir() / retired_.front().second);
  }
  const uint64_t copies_before = copies_;
  for (auto& [name, file] : now) {
    if (file.kind == ListedFile::Kind::kFile) Keep(name, file);
  }
  if (copies_ > copies_before) SyncNamesIn(dir_.home() / "copies");
  for (const auto& [name, file] : listing_) {
    const ListedFile* const next = FindListed(now, name);
    if (file.kind == ListedFile::Kind::kFile && !file.source.empty() &&
        (next == nullptr || next->source != file.source)) {
      retired_.emplace_back(step, file.source);
    }
  }
  ForgetRepeatedFiles(dir_, listing_, now);
  Note(std::move(now));
  return listing_;
}

// Gives the file a source.
void OutputSteps::Keep(const std::string& name, ListedFile& file) {
  const ListedFile* const before = FindListed(listing_, name);
  const bool has_source =
      before != nullptr && before->kind == ListedFile::Kind::kFile && !before->source.empty();
  if (has_source && before->HasBytesOf(file)) {
    file.source = before->source;
    file.linked_ns = before->linked_ns;
    return LinkIfIdle(name, file);
  }
  // A rank that thaws may still append to the copies of its epoch.
  const bool appends = has_source && file.history != ListedFile::History::kRewritten &&
                       before->linked_ns == 0 &&
                       before->source.starts_with(dir_.home().filename().string());
  file.source = appends ? before->source : NewSource();
  const OutputFile copy(dir_.run_dir() / file.source, O_WRONLY | O_CREAT);
  OutputFile(dir_.files() / name, O_RDONLY).CopyTo(copy, appends ? before->length : 0, file.length);
  copy.Sync();
}

void OutputSteps::LinkIfIdle(const std::string& name, ListedFile& file) {
  if (file.linked_ns != 0 || file.length < kLinkedFileBytesMin ||
      file.history != ListedFile::History::kUnchanged) {
    return;
  }
  const std::string source = NewSource();
  if (::link((dir_.files() / name).c_str(), (dir_.run_dir() / source).c_str()) != 0) return;
  const OutputFile linked(dir_.files() / name, O_RDONLY);
  linked.Sync();
  file.source = source;
  file.linked_ns = linked.modified_ns() == 0 ? 1 : linked.modified_ns();
}

std::string OutputSteps::NewSource() {
  if (copies_ == 0) {
    std::filesystem::create_directory(dir_.home() / "copies");
    for (auto above = dir_.home(); above != dir_.output; above = above.parent_path()) {
      SyncNamesIn(above);
    }
    SyncNamesIn(dir_.output);
  }
  return absl::StrCat(dir_.home().filename().string(), "/copies/", ++copies_);
}

void OutputSteps::Restore(Listing step) {
  namespace fs = std::filesystem;
  const fs::path files = dir_.files();
  for (const std::string& name : NamesBelow(files)) {
    const ListedFile* const listed = FindListed(step, name);
    const auto kind = KindOf(fs::symlink_status(files / name));
    const bool stays =
        kind == ListedFile::Kind::kDirectory && listed != nullptr && listed->kind == kind;
    if (!stays) fs::remove_all(files / name);
  }
  for (auto& [name, file] : step) {
    if (file.kind == ListedFile::Kind::kDirectory) {
      fs::create_directories(files / name);
    } else if (file.kind == ListedFile::Kind::kSymlink) {
      fs::create_symlink(file.source, files / name);
    } else if (file.kind == ListedFile::Kind::kHardLink) {
      fs::create_hard_link(files / file.source, files / name);
    } else {
      try {
        RestoreFile(name, file);
      } catch (const std::exception& error) {
        throw RankError(
            absl::StrCat("the output file ", name, " cannot be restored: ", error.what()));
      }
    }
  }
  // A directory gets its mode last, because that may forbid writing.
  for (const auto& [name, file] : step) {
    if (file.kind == ListedFile::Kind::kDirectory) SetFileMode(files / name, file.mode);
  }
  WriteListing(linked_, dir_.home() / "linked");
  SetDeadFilesAside(dir_, step, may_differ_);
  Note(std::move(step));
}

void OutputSteps::RestoreFile(const std::string& name, ListedFile& file) {
  const std::filesystem::path path = dir_.files() / name;
  const std::filesystem::path source = dir_.run_dir() / file.source;
  const OutputFile kept(source, O_RDONLY);
  if (file.linked_ns != 0 && IsAsLinked(kept, file) && ::link(source.c_str(), path.c_str()) == 0) {
    linked_[name] = file;
    return;
  }
  if (kept.length() < file.length || kept.Sum(file.length).prefix != file.sum) {
    throw RankError(file.linked_ns != 0
                        ? absl::StrCat("it was changed in place", kAdviceForLinkedFiles)
                        : absl::StrCat("its copy ", source.string(), " is damaged"));
  }
  kept.CopyTo(OutputFile(path, O_WRONLY | O_CREAT | O_EXCL), 0, file.length);
  SetFileMode(path, file.mode);
}

void CheckLinkedFiles(const EpochDir& dir, const Listing& linked, LinkCheck check) {
  for (const auto& [name, listed] : linked) {
    std::error_code missing;
    if (!std::filesystem::equivalent(dir.files() / name, dir.run_dir() / listed.source, missing)) {
      continue;
    }
    const OutputFile file(dir.files() / name, O_RDONLY);
    if (check == LinkCheck::kTimes && IsAsLinked(file, listed)) continue;
    if (ListedFile::Of(file, nullptr).HasBytesOf(listed)) continue;
    throw RankError(absl::StrCat("the output file ", name, " was changed in place after a restart",
                                 kAdviceForLinkedFiles));
  }
}

}  // namespace troupe
