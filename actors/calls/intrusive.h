// IntrusiveList, IntrusiveIndex: a doubly linked list and a hash table whose links are members of
// their items. Adding and removing an item therefore allocates nothing, and one item can be in
// several of them at once.
//
// Neither owns its items. An item must stay at its address until it is removed. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace troupe {

template <typename T>
struct ListLinks {
  T* earlier = nullptr;
  T* later = nullptr;
};

// Unlike kj::List, this list can be walked in both directions from any item.
template <typename T, ListLinks<T> T::*kLinks>
class IntrusiveList {
 public:
  T* first() const { return first_; }  // Null if the list is empty.

  void Append(T& item) {
    item.*kLinks = {last_, nullptr};
    (last_ != nullptr ? (last_->*kLinks).later : first_) = &item;
    last_ = &item;
  }
  void Remove(T& item) {
    const auto [earlier, later] = item.*kLinks;
    (earlier != nullptr ? (earlier->*kLinks).later : first_) = later;
    (later != nullptr ? (later->*kLinks).earlier : last_) = earlier;
  }

 private:
  T* first_ = nullptr;
  T* last_ = nullptr;
};

template <typename T>
struct IndexEntry {
  uint64_t key = 0;
  T* next_in_bucket = nullptr;
};

// The low bits of a key choose its bucket, so keys should be hashes or consecutive numbers. Several
// items may have the same key. The table grows and shrinks with the number of its items.
template <typename T, IndexEntry<T> T::*kEntry>
class IntrusiveIndex {
 public:
  size_t size() const { return size_; }
  size_t buckets() const { return buckets_.size(); }

  // Returns an item with this key for which `matches` returns true, or null.
  template <typename Matches>
  T* Find(uint64_t key, Matches matches) const {
    for (T* item = buckets_[BucketOf(key)]; item != nullptr;
         item = (item->*kEntry).next_in_bucket) {
      if ((item->*kEntry).key == key && matches(*item)) return item;
    }
    return nullptr;
  }
  T* Find(uint64_t key) const {
    return Find(key, [](const T&) { return true; });
  }

  void Insert(T& item, uint64_t key) {
    if (++size_ > buckets() / 2) Resize(buckets() * 2);
    (item.*kEntry).key = key;
    Link(item);
  }
  // The item must be in the table. Sets its key to 0.
  void Remove(T& item) {
    T** link = &buckets_[BucketOf((item.*kEntry).key)];
    while (*link != &item) link = &((*link)->*kEntry).next_in_bucket;
    *link = std::exchange(item.*kEntry, {}).next_in_bucket;
    if (--size_ < buckets() / 16 && buckets() > kBucketsKept) Resize(buckets() / 2);
  }

 private:
  // A table of up to this size (8 KiB) does not shrink, so that bursts do not resize it each time.
  static constexpr size_t kBucketsKept = 1024;

  size_t BucketOf(uint64_t key) const { return static_cast<size_t>(key) & (buckets() - 1); }
  void Link(T& item) {
    IndexEntry<T>& entry = item.*kEntry;
    entry.next_in_bucket = std::exchange(buckets_[BucketOf(entry.key)], &item);
  }
  [[gnu::noinline]] void Resize(size_t count) {
    for (T* item : std::exchange(buckets_, std::vector<T*>(count))) {
      while (item != nullptr) Link(*std::exchange(item, (item->*kEntry).next_in_bucket));
    }
  }

  std::vector<T*> buckets_ = std::vector<T*>(16);  // Their number is a power of two.
  size_t size_ = 0;
};

}  // namespace troupe
