// Preview: the module compute may change its API in a later release.
//
// Blob: names immutable bytes that the cluster stores. SharedBytes: bytes in this process's memory.
//
// Both are values: copies are cheap, and may be used on any thread. blobs.h stores and reads blobs.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/compute/blob.capnp.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// A Blob has 40 bytes, however large its data is. Pass it in calls, keep it in an actor's state
// (blob.capnp), or copy its bytes into a message or a task.
struct Blob {
  Id128 id;               // Random. Zero if this value names no blob.
  uint64_t size = 0;      // In bytes.
  uint64_t checksum = 0;  // Equal bytes have equal checksums.
  Boot home = 0;          // The node that got the first replica (PutOptions::here), or zero.

  static Blob Read(schema::Blob::Reader in) {
    return {{in.getIdHi(), in.getIdLo()}, in.getSize(), in.getChecksum(), in.getHome()};
  }
  void Write(schema::Blob::Builder out) const {
    out.setIdHi(id.hi);
    out.setIdLo(id.lo);
    out.setSize(size);
    out.setChecksum(checksum);
    out.setHome(home);
  }
  explicit operator bool() const { return !id.IsZero(); }
  friend auto operator<=>(const Blob&, const Blob&) = default;
};

// An immutable range of bytes, with a shared pointer to the object that owns them. The bytes stay
// valid as long as any copy of the SharedBytes exists.
class SharedBytes {
 public:
  SharedBytes() = default;
  SharedBytes(std::span<const std::byte> bytes, std::shared_ptr<const void> owner)
      : bytes_(bytes), owner_(std::move(owner)) {}
  // These two take the container over. Pass it with std::move() to avoid a copy.
  SharedBytes(std::string text) : SharedBytes(Own(std::move(text))) {}
  template <typename T>
  requires std::is_trivially_copyable_v<T> SharedBytes(std::vector<T> items)
      : SharedBytes(Own(std::move(items))) {}

  size_t size() const { return bytes_.size(); }
  std::span<const std::byte> bytes() const { return bytes_; }
  std::string_view text() const { return {reinterpret_cast<const char*>(bytes_.data()), size()}; }
  // Returns the bytes as elements of type T. The bytes of a whole blob are aligned for any type.
  template <typename T>
  requires std::is_trivially_copyable_v<T> std::span<const T> As()
  const { return {reinterpret_cast<const T*>(bytes_.data()), size() / sizeof(T)}; }
  // Returns a part of the bytes, without a copy. The part must lie within the bytes.
  SharedBytes Slice(size_t offset, size_t size) const {
    return {bytes_.subspan(offset, size), owner_};
  }

 private:
  template <typename Container>
  static SharedBytes Own(Container container) {
    auto owner = std::make_shared<const Container>(std::move(container));
    return {std::as_bytes(std::span(*owner)), owner};
  }

  std::span<const std::byte> bytes_;
  std::shared_ptr<const void> owner_;
};

}  // namespace troupe
