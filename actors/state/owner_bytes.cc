#include "troupe/actors/state/owner_bytes.h"

#include <algorithm>
#include <cstring>

namespace troupe {
namespace {

constexpr std::byte kOwnerBytesVersion{1};

}  // namespace

void OwnerBytes::AddAt(size_t index, int64_t bytes) {
  int64_t before = counts_[index], after;
  do {
    after = std::max<int64_t>(before + bytes, 0);
  } while (!counts_[index].compare_exchange_weak(before, after));
  if (index < kWidth) total_ += after - before;
}

void OwnerBytes::Add(uint64_t owner, int64_t bytes) {
  AddAt(owner % kWidth, bytes);
  AddAt(kWidth + (owner >> 32) % kWidth, bytes);
}

int64_t OwnerBytes::Of(uint64_t owner) const {
  const int64_t lower =
      std::min<int64_t>(counts_[owner % kWidth], counts_[kWidth + (owner >> 32) % kWidth]);
  return std::max<int64_t>(lower - total_ / int64_t{kWidth}, 0);
}

void OwnerBytes::Halve() {
  for (size_t i = 0; i < counts_.size(); ++i) AddAt(i, -(counts_[i] + 1) / 2);
}

std::vector<std::byte> OwnerBytes::Save() const {
  std::vector<std::byte> out(1 + counts_.size() * sizeof(int64_t), kOwnerBytesVersion);
  for (size_t i = 0; i < counts_.size(); ++i) {
    const int64_t count = counts_[i];
    std::memcpy(&out[1 + i * sizeof count], &count, sizeof count);
  }
  return out;
}

void OwnerBytes::Load(std::span<const std::byte> saved) {
  if (saved.size() < 1 + counts_.size() * sizeof(int64_t) || saved[0] != kOwnerBytesVersion) return;
  for (size_t i = 0; i < counts_.size(); ++i) {
    int64_t count;
    std::memcpy(&count, &saved[1 + i * sizeof count], sizeof count);
    AddAt(i, count);
  }
}

}  // namespace troupe
