#include "troupe/runtime/recycled.h"

#include <vector>

// Exists in programs with AddressSanitizer, which must see the end of each object.
extern "C" [[gnu::weak]] void __asan_init();

namespace troupe {

struct Recycled::FreeLists {
  FreeLists() {
    constexpr size_t kListBytesMax = 256 << 10;
    for (size_t i = 0; i < kSizes; ++i) all.push_back({nullptr, kListBytesMax / BytesOfBlock(i)});
    lists_ = all.data();
  }
  ~FreeLists() {
    ReleaseFreeBlocks();
    lists_ = nullptr;
  }

  std::vector<FreeList> all;
};

void* Recycled::AllocateAnew(size_t bytes) {
  if (IndexOf(bytes) >= kSizes || &__asan_init != nullptr) return ::operator new(bytes);
  thread_local FreeLists of_this_thread;
  return ::operator new(BytesOfBlock(IndexOf(bytes)));
}

void Recycled::Free(void* memory) { ::operator delete(memory); }

void Recycled::ReleaseFreeBlocks() {
  for (size_t i = 0; lists_ != nullptr && i < kSizes; ++i) {
    for (FreeList& list = lists_[i]; list.first != nullptr; ++list.room)
      Free(std::exchange(list.first, list.first->next));
  }
}

}  // namespace troupe
