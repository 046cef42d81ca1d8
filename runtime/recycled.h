// Recycled: memory from free lists, for the objects that each call makes and soon destroys.
//
//   class InboundCall : public Recycled { ... };
//
// Each thread keeps a bounded list of free blocks for each small size. The block that was freed
// last is used first, so it is still in the processor's cache. Any thread may free any block.
#pragma once

#include <concepts>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace troupe {

class Recycled {
 public:
  [[gnu::always_inline]] static void* operator new(size_t bytes) {
    FreeList* const list = ListFor(bytes);
    if (list == nullptr || list->first == nullptr) [[unlikely]]
      return AllocateAnew(bytes);
    ++list->room;
    return std::exchange(list->first, list->first->next);
  }

  [[gnu::always_inline]] static void operator delete(void* memory, size_t bytes) {
    FreeList* const list = ListFor(bytes);
    if (list == nullptr || list->room == 0) [[unlikely]]
      return Free(memory, list);
    --list->room;
    list->first = ::new (memory) Block{list->first};
  }

  // Gives this thread's free blocks back to the allocator. The end of a thread does that, too.
  static void ReleaseFreeBlocks();

 private:
  static constexpr size_t kStepBytes = 32;
  static constexpr size_t kSizes = 128;  // Coroutines with many variables take kilobytes.

  struct Block {
    Block* next;
  };
  struct FreeList {
    Block* first = nullptr;
    size_t room = 0;
  };
  struct FreeLists;

  static constexpr size_t IndexOf(size_t bytes) { return (bytes + 7) / kStepBytes; }
  // With the header of the allocator, a block is a multiple of kStepBytes.
  static constexpr size_t BytesOfBlock(size_t index) { return (index + 1) * kStepBytes - 8; }
  static FreeList* ListFor(size_t bytes) {
    return IndexOf(bytes) < kSizes && lists_ != nullptr ? lists_ + IndexOf(bytes) : nullptr;
  }
  static void* AllocateAnew(size_t bytes);
  static void Free(void* memory, FreeList* full);

  static inline constinit thread_local FreeList* lists_ = nullptr;
};

// An allocator for standard containers that uses the free lists.
template <typename T>
struct Recycler {
  using value_type = T;
  Recycler() = default;
  template <typename U>
  Recycler(const Recycler<U>&) {}

  T* allocate(size_t count) { return static_cast<T*>(Recycled::operator new(count * sizeof(T))); }
  void deallocate(T* memory, size_t count) { Recycled::operator delete(memory, count * sizeof(T)); }
  friend bool operator==(Recycler, Recycler) { return true; }
};

using RecycledString = std::basic_string<char, std::char_traits<char>, Recycler<char>>;
template <typename T>
using RecycledVector = std::vector<T, Recycler<T>>;

// Use these for containers that are mostly empty. If each of hundreds of shards had a hash table or
// a deque, its memory would have left the processor's cache before its next use.
template <typename T>
using RecycledList = std::list<T, Recycler<T>>;
template <typename Key, typename Value, typename Less = std::less<>>
using RecycledMap = std::map<Key, Value, Less, Recycler<std::pair<const Key, Value>>>;
template <typename Key, typename Value>
using RecycledMultimap =
    std::multimap<Key, Value, std::less<>, Recycler<std::pair<const Key, Value>>>;

// Like kj::Function, in recycled memory. It always owns its function.
template <typename Signature>
class RecycledFunction;
template <typename Result, typename... Arguments>
class RecycledFunction<Result(Arguments...)> {
 public:
  template <std::invocable<Arguments...> Function>
  requires(!std::same_as<Function, RecycledFunction>) RecycledFunction(Function function)
      : body_(new BodyOf<Function>(std::move(function))) {}
  Result operator()(Arguments... arguments) {
    return body_->Run(std::forward<Arguments>(arguments)...);
  }

 private:
  struct Body : Recycled {
    virtual ~Body() noexcept(false) = default;
    virtual Result Run(Arguments... arguments) = 0;
  };
  template <typename Function>
  struct BodyOf final : Body {
    explicit BodyOf(Function&& from) : function(std::move(from)) {}
    Result Run(Arguments... arguments) override {
      return static_cast<Result>(function(std::forward<Arguments>(arguments)...));
    }
    Function function;
  };

  std::unique_ptr<Body> body_;
};

}  // namespace troupe
