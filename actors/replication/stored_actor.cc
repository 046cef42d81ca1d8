#include "troupe/actors/replication/stored_actor.h"

#include <algorithm>
#include <cstring>
#include <type_traits>
#include <utility>
#include <vector>

namespace troupe {
namespace {

using SharedBytes = std::shared_ptr<const std::string>;

// Passes the members of `value` to a Packer or an Unpacker. The structured bindings stop compiling
// when a struct gets a new member, so no member can be forgotten.
template <typename T, typename Visitor>
void VisitMembers(T& value, Visitor& visit) {
  using Plain = std::remove_const_t<T>;
  if constexpr (std::is_same_v<Plain, RecordChanges>) {
    auto& [whole, clients, callers, finished] = value;
    visit(whole, clients, callers, finished);
  } else if constexpr (std::is_same_v<Plain, RecordChanges::Client>) {
    auto& [client, floor, moved, dropped, records] = value;
    visit(client, floor, moved, dropped, records);
  } else if constexpr (std::is_same_v<Plain, RecordChanges::Caller>) {
    auto& [caller, lineage, epoch, mark, moved, dropped, records, until] = value;
    visit(caller, lineage, epoch, mark, moved, dropped, records, until);
  } else if constexpr (std::is_same_v<Plain, CallRecord>) {
    auto& [argument_hash, status, adopted, result, answered, turn] = value;
    visit(argument_hash, status, result, answered, turn);  // Only an activation needs `adopted`.
  } else {                                                 // An ActorId or a std::pair.
    auto& [first, second] = value;
    visit(first, second);
  }
}

// Appends values to a string of bytes.
class Packer {
 public:
  Packer() { bytes_.reserve(kPackedBytesMax); }
  template <typename... T>
  void operator()(const T&... values) {
    (Put(values), ...);
  }
  const std::string& bytes() const { return bytes_; }

 private:
  template <typename T>
  void Put(const T& value) {
    if constexpr (std::is_trivially_copyable_v<T>) {
      bytes_.append(reinterpret_cast<const char*>(&value), sizeof value);
    } else {
      VisitMembers(value, *this);
    }
  }
  void Put(const std::string& text) {
    Put(static_cast<uint16_t>(text.size()));
    bytes_.append(text);
  }
  void Put(const SharedBytes& text) { Put(*text); }
  template <typename T>
  void Put(const std::vector<T>& list) {
    Put(static_cast<uint16_t>(list.size()));
    for (const T& item : list) Put(item);
  }
  static_assert(kPackedBytesMax <= UINT16_MAX);

  std::string bytes_;
};

// Reads the values that a Packer has written.
class Unpacker {
 public:
  explicit Unpacker(const char* bytes) : next_(bytes) {}
  template <typename... T>
  void operator()(T&... values) {
    (Get(values), ...);
  }

 private:
  template <typename T>
  void Get(T& value) {
    if constexpr (std::is_trivially_copyable_v<T>) {
      std::memcpy(&value, std::exchange(next_, next_ + sizeof value), sizeof value);
    } else {
      VisitMembers(value, *this);
    }
  }
  size_t GetSize() {
    uint16_t size = 0;
    Get(size);
    return size;
  }
  void Get(std::string& text) {
    const size_t size = GetSize();
    text.assign(std::exchange(next_, next_ + size), size);
  }
  void Get(SharedBytes& text) {
    auto read = std::make_shared<std::string>();
    Get(*read);
    text = std::move(read);
  }
  template <typename T>
  void Get(std::vector<T>& list) {
    list.resize(GetSize());
    for (T& item : list) Get(item);
  }

  const char* next_;
};

}  // namespace

std::unique_ptr<PackedActor> PackedActor::Pack(const StoredActor& actor) {
  const auto& [version, tombstone, state, records, turn, oldest_repeatable, resume, called,
               duties] = actor;
  // An erased actor is packed as long as it has records. Otherwise erasing would take memory.
  const bool empty = state->empty() && !called && records.empty();
  if (tombstone || resume || duties.MustRun() || empty) return nullptr;
  if (state->size() + records.encoded_bytes() > kPackedBytesMax) return nullptr;

  const RecordChanges whole = records.Whole();
  Packer pack;
  pack(state, turn, oldest_repeatable, called, whole);
  auto packed = std::make_unique<PackedActor>();
  packed->version_ = version;
  packed->next_aging_ = records.NextAging();
  for (const auto& finished : whole.finished) {
    packed->next_aging_ = std::min(packed->next_aging_, finished.until);
  }
  packed->agenda_ = duties.agenda;
  packed->bytes_ = std::make_unique_for_overwrite<char[]>(pack.bytes().size());
  std::ranges::copy(pack.bytes(), packed->bytes_.get());
  return packed;
}

StoredActor PackedActor::Unpack() const {
  StoredActor actor;
  actor.version = version_;
  actor.duties.agenda = agenda_;
  RecordChanges whole;
  Unpacker unpack(bytes_.get());
  unpack(actor.state, actor.turn, actor.oldest_repeatable, actor.called, whole);
  actor.records.Replay(whole);
  return actor;
}

}  // namespace troupe
