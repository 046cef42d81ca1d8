#include "troupe/runtime/recycled.h"

#include <cstdint>
#include <vector>

// This function exists only in programs with AddressSanitizer. They recycle nothing, because the
// sanitizer must see when each object is freed.
extern "C" [[gnu::weak]] void __asan_init();

namespace troupe {
namespace {

constexpr size_t kListBytes = 256 << 10;
// A list that is full may still grow by this reserve, which all lists of a thread share, because
// thousands of open calls need blocks of the same few sizes.
constexpr size_t kReserveBytes = 4 << 20;
constinit thread_local size_t reserve_bytes = 0;

}  // namespace

struct Recycled::FreeLists {
  FreeLists() {
    lists_ = all.data();
    ReleaseFreeBlocks();
  }
  ~FreeLists() {
    ReleaseFreeBlocks();
    lists_ = nullptr;
  }

  std::vector<FreeList> all = std::vector<FreeList>(kSizes);
};

void* Recycled::AllocateAnew(size_t bytes) {
  if (IndexOf(bytes) >= kSizes || &__asan_init != nullptr) return ::operator new(bytes);
  thread_local FreeLists of_this_thread;
  return ::operator new(BytesOfBlock(IndexOf(bytes)));
}

void Recycled::Free(void* memory, FreeList* full) {
  const size_t bytes = full == nullptr ? SIZE_MAX : BytesOfBlock(full - lists_);
  if (bytes > reserve_bytes) return ::operator delete(memory);
  reserve_bytes -= bytes;
  full->first = ::new (memory) Block{full->first};
}

void Recycled::ReleaseFreeBlocks() {
  reserve_bytes = kReserveBytes;
  for (size_t i = 0; lists_ != nullptr && i < kSizes; ++i) {
    FreeList& list = lists_[i];
    while (list.first != nullptr) ::operator delete(std::exchange(list.first, list.first->next));
    list.room = kListBytes / BytesOfBlock(i);
  }
}

}  // namespace troupe
