#include "troupe/compute/os/sim_blob_files.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace troupe {

class SimBlobFiles::File final : public BlobFile {
 public:
  File(std::shared_ptr<SimBlobFiles> files, const std::string& name)
      : files_(std::move(files)), name_(name), contents_(files_->files_.at(name)) {}
  ~File() override {
    if (fate_ == Fate::kRemove && files_->files_.erase(name_) != 0) files_->used_bytes_ -= size();
  }

  uint64_t size() const override { return contents_->size; }
  absl::Status Write(uint64_t offset, std::span<const std::byte> bytes) override {
    std::ranges::copy(bytes, contents_->bytes.get() + offset);
    return absl::OkStatus();
  }
  absl::Status Sync() override { return absl::OkStatus(); }
  absl::StatusOr<FileBytes> Read(uint64_t offset, uint64_t size) override {
    if (size > files_->read_bytes_max_) return absl::UnavailableError("Cannot allocate memory");
    return FileBytes{{contents_->bytes.get() + offset, size}, contents_->bytes};
  }

 private:
  const std::shared_ptr<SimBlobFiles> files_;
  const std::string name_;
  const std::shared_ptr<Contents> contents_;
};

absl::StatusOr<std::shared_ptr<BlobFile>> SimBlobFiles::Create(const std::string& name,
                                                               uint64_t size) {
  const uint64_t free = capacity_bytes_ - std::min(used_bytes_, capacity_bytes_);
  auto bytes = size <= free ? NewByteBuffer(size) : nullptr;
  if (bytes == nullptr) {
    return absl::ResourceExhaustedError(
        absl::StrCat("no room for ", size, " bytes: ", free, " bytes are free"));
  }
  std::fill_n(bytes.get(), size, std::byte{0});
  used_bytes_ += size;
  files_[name] = std::make_shared<Contents>(Contents{std::move(bytes), size});
  return std::shared_ptr<BlobFile>(std::make_shared<File>(shared_from_this(), name));
}

absl::StatusOr<std::vector<std::shared_ptr<BlobFile>>> SimBlobFiles::List() {
  std::vector<std::shared_ptr<BlobFile>> files;
  for (const auto& [name, contents] : files_) {
    files.push_back(std::make_shared<File>(shared_from_this(), name));
    files.back()->SetFate(BlobFile::Fate::kKeep);
  }
  return files;
}

size_t SimBlobFiles::Count(std::string_view name_prefix) const {
  return static_cast<size_t>(std::ranges::count_if(
      files_, [&](const auto& file) { return file.first.starts_with(name_prefix); }));
}

void SimBlobFiles::Damage(std::string_view name_prefix, uint64_t offset) {
  for (auto& [name, contents] : files_) {
    if (!name.starts_with(name_prefix) || offset >= contents->size) continue;
    auto damaged = NewByteBuffer(contents->size);
    std::copy_n(contents->bytes.get(), contents->size, damaged.get());
    damaged.get()[offset] ^= std::byte{1};
    contents->bytes = std::move(damaged);
  }
}

}  // namespace troupe
