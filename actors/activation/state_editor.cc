#include "troupe/actors/activation/state_editor.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <list>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "capnp/serialize.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/calls/values.h"
#include "troupe/actors/replication/state_patch.h"
#include "troupe/rpc/segments.h"

namespace troupe::form {

static_assert(kTreeNodeBytes == plain::kTreeNodeBytes);

const void** Saved::TrailOf(const void* map, size_t entries) const {
  Trail& trail = (*trails)[map];
  trail.is_used = true;
  if (entries > trail.entries.size() || entries < trail.entries.size() / 2) {
    trail.entries.resize(entries + entries / 8);
    trail.entries.shrink_to_fit();
  }
  return trail.entries.data();
}

void WriteNumbers(absl::FunctionRef<void(MessageRoot&)> write, std::span<Word> data) {
  OutgoingMessage message;
  write(message);
  const Payload written = message.Borrow();
  std::memcpy(data.data(), written.words().end() - data.size(), data.size_bytes());
}

Bools::Packed::Packed(const std::vector<bool>& list)
    : count(list.size()), bytes((list.size() + 7) / 8, '\0') {
  auto* const packed = reinterpret_cast<uint8_t*>(bytes.data());
  for (size_t i = 0; const bool bit : list) {
    packed[i / 8] |= static_cast<uint8_t>(bit) << i % 8;
    ++i;
  }
}

namespace {

constexpr size_t kSegmentsMax = 256;        // Half of what readers of Cap'n Proto accept.
constexpr size_t kOwnSegmentWordsMin = 32;  // A shorter list is written again when it grows.
constexpr size_t kBytesPerSplice = 8;       // About what a patch needs beside the new bytes.
constexpr size_t kMovedWordsMax = 1024;     // Moving so many costs less than another segment.
// Finding and editing an item takes as long as encoding and sending several.
constexpr size_t kBytesPerChangedItem = 40;
constexpr int kDepthMax = 64;  // That of Cap'n Proto's readers.

size_t DataWordsOf(Word struct_tag) { return (struct_tag >> 32) & 0xFFFF; }
size_t PointersOf(Word struct_tag) { return struct_tag >> 48; }
size_t WordsOf(Word struct_tag) { return DataWordsOf(struct_tag) + PointersOf(struct_tag); }
size_t ItemSizeOf(Word list_tag) { return (list_tag >> 32) & 7; }
size_t BytesOfNumbers(Word list_tag) {
  constexpr size_t kBits[] = {0, 1, 8, 16, 32, 64, 64, 64};
  return ((list_tag >> 35) * kBits[ItemSizeOf(list_tag)] + 7) / 8;
}
std::string_view BytesOfWords(std::span<const Word> words) {
  return {reinterpret_cast<const char*>(words.data()), words.size_bytes()};
}

// Returns the segment table for segments of these sizes.
std::string SegmentTable(std::span<const uint32_t> words) {
  std::string table((words.size() / 2 + 1) * sizeof(Word), '\0');
  const auto last = static_cast<uint32_t>(words.size() - 1);
  std::memcpy(table.data(), &last, sizeof last);
  std::memcpy(table.data() + sizeof last, words.data(), words.size_bytes());
  return table;
}

// What a saved pointer leads to.
struct Object {
  size_t padded_words() const { return words + (is_far ? 1 : 0); }
  // Returns true for a list or text that fills its segment, together with its landing pad.
  bool IsAlone() const {
    return is_far && kind != Shape::Kind::kStruct && pointer.at == body.segment->begin &&
           body.at == pointer.at + 1 && padded_words() == body.segment->words;
  }
  Place Item(size_t index) const {
    const bool has_tag = kind == Shape::Kind::kItems && ItemSizeOf(tag) == kOneStruct;
    return body + ((has_tag ? 1 : 0) + index * WordsOf(item_tag));
  }

  Shape::Kind kind = Shape::Kind::kOpaque;  // It stays so if the pointer is malformed.
  Place pointer = {};                       // The landing pad, if there is one.
  bool is_far = false;
  Word tag = 0;
  Place body = {};
  size_t words = 0;
  size_t count = 0;  // Of the items. A struct is its own only item.
  Word item_tag = 0;
};

// One saved message, with the bytes that follow it.
class SavedMessage {
 public:
  // Throws if the segment table is malformed.
  explicit SavedMessage(std::string_view bytes) : bytes_(bytes) {
    const auto* words = reinterpret_cast<const Word*>(bytes.data());
    const auto number = [&](size_t index) -> size_t {
      return static_cast<uint32_t>(words[index / 2] >> (index % 2 * 32));
    };
    const size_t size = bytes.size() / sizeof(Word);
    const size_t count = size == 0 ? 0 : number(0) + 1;
    KJ_REQUIRE(count > 0 && count <= 2 * kSegmentsMax);
    size_t used = count / 2 + 1;
    for (size_t i = 1; i <= count; used += number(i++)) {
      // NOLINTNEXTLINE(bugprone-suspicious-semicolon): the macro ends with a loop without a body.
      KJ_REQUIRE(used <= size && number(i) <= size - used);
      segments_.push_back({words + used, number(i)});
    }
    KJ_REQUIRE(segments_[0].words > 0);
    bytes_ = bytes.substr(0, used * sizeof(Word));
    rest_ = bytes.substr(bytes_.size());
  }
  KJ_DISALLOW_COPY(SavedMessage);

  std::span<const Segment> segments() const { return segments_; }
  Place root() const { return {segments_[0].begin, segments_.data()}; }
  std::string_view bytes() const { return bytes_; }
  std::string_view table() const {
    return bytes_.substr(0, (segments_.size() / 2 + 1) * sizeof(Word));
  }
  std::string_view rest() const { return rest_; }

  Object Find(Place slot) const {
    if (*slot.at == 0) return {.kind = Shape::Kind::kNull};
    if (static_cast<uint32_t>(*slot.at) == kRefPointer)
      return {.kind = Shape::Kind::kRef, .tag = *slot.at};
    Object found{.pointer = slot};
    const Word pointer = Saved{.segments = segments_}.Resolve(found.pointer);
    found.is_far = found.pointer.at != slot.at;
    found.tag = pointer & ~kOffsetBits;
    found.body = found.pointer;
    const bool is_struct = (pointer & 3) == kStructPointer;
    const bool has_tag = !is_struct && ItemSizeOf(pointer) == kOneStruct;
    found.words = is_struct ? WordsOf(pointer) : WordsFor(BytesOfNumbers(pointer)) + has_tag;
    if ((pointer & 3) > kListPointer || !Saved::Enter(found.body, pointer, found.words)) return {};

    found.kind = Shape::Kind::kItems;
    if (is_struct) {
      found.kind = Shape::Kind::kStruct;
      found.count = 1;
      found.item_tag = found.tag;
    } else if (has_tag) {
      found.count = (*found.body.at & kOffsetBits) >> 2;
      found.item_tag = *found.body.at & ~kOffsetBits;
      if (found.count * WordsOf(found.item_tag) + 1 != found.words) return {};
    } else if (ItemSizeOf(pointer) == kOnePointer) {
      found.count = found.words;
      found.item_tag = StructTag(0, 1);
    } else {
      found.kind = Shape::Kind::kBytes;
    }
    return found;
  }

  // Calls `visit` for all that the items from `first` to `end` lead to. Returns false as soon as
  // `visit` does, or an object is malformed.
  using Visit = absl::FunctionRef<bool(const Object&)>;
  bool Walk(const Object& owner, size_t first, size_t end, Visit visit, int depth = 0) const {
    const size_t pointers = PointersOf(owner.item_tag);
    for (size_t item = first; pointers > 0 && item < end; ++item) {
      const Place slots = owner.Item(item) + DataWordsOf(owner.item_tag);
      for (size_t i = 0; i < pointers; ++i) {
        if (!Walk(Find(slots + i), visit, depth + 1)) return false;
      }
    }
    return true;
  }
  bool Walk(const Object& object, Visit visit, int depth = 0) const {
    if (object.kind == Shape::Kind::kNull) return true;
    return object.kind != Shape::Kind::kOpaque && depth <= kDepthMax && visit(object) &&
           Walk(object, 0, object.count, visit, depth);
  }

  size_t CountGarbage() const {
    auto left = std::ssize(bytes_) - std::ssize(table()) - ptrdiff_t{sizeof(Word)};
    const auto count = [&](const Object& object) {
      return (left -= static_cast<ptrdiff_t>(object.padded_words() * sizeof(Word))) >= 0;
    };
    return Walk(Find(root()), count) ? static_cast<size_t>(left) : 0;
  }

 private:
  absl::InlinedVector<Segment, 8> segments_;
  std::string_view bytes_;
  std::string_view rest_;
};

// The table of refs behind a state (call.capnp), as a value that has a form.
class RefTable : public Record<RefTable, 1, 1> {
 public:
  static void ListFields(const RefTable& table, auto& out) {
    out.Number(0, table.state_version_);
    out.template Pointer<Structs<ActorRef>>(0, table.names_);
  }

  // `saved` is empty if the state has no table. Throws if it is malformed.
  RefTable(std::string_view saved, uint32_t state_version)
      : state_version_(state_version), has_changed_(state_version != 0) {
    if (saved.empty()) return;
    capnp::FlatArrayMessageReader reader(FewSegments(
        {reinterpret_cast<const capnp::word*>(saved.data()), saved.size() / sizeof(Word)}));
    const auto table = reader.getRoot<wire::RefTable>();
    has_changed_ = table.getStateVersion() != state_version;
    KJ_REQUIRE(table.getRefs().size() <= kRefsMax);
    names_.reserve(table.getRefs().size());
    for (const auto ref : table.getRefs()) {
      const auto key = ref.getKey().asChars();
      names_.push_back({ref.getType(), {key.begin(), key.size()}});
    }
  }

  std::span<const RefName> names() const { return names_; }
  bool has_changed() const { return has_changed_; }

  // Returns the pointer for a new ref. Throws if it is over a limit.
  Word Add(RefName name) {
    has_changed_ = true;
    while (unused_ < names_.size() && names_[unused_].type != 0) ++unused_;
    KJ_REQUIRE(unused_ < kRefsMax && name.key.size() <= kKeyBytesMax);
    if (unused_ == names_.size()) names_.emplace_back();
    names_[unused_] = name;
    return kRefPointer | Word{unused_} << 32;
  }
  void Remove(Word pointer) {
    const size_t index = pointer >> 32;
    KJ_REQUIRE(index < names_.size());
    has_changed_ = true;
    names_[index] = {};
    unused_ = std::min(unused_, index);
  }

 private:
  const uint32_t state_version_;
  bool has_changed_;
  std::vector<RefName> names_;
  size_t unused_ = 0;  // No entry before this index is unused.
};

// What one attempt to save a state has in common for the state and its table of refs. An attempt
// fails without an exception when it runs out of room, because that happens often.
struct Attempt {
  // Returns false if the attempt has failed.
  bool Spend(size_t bytes) { return (room_bytes -= static_cast<int64_t>(bytes)) >= 0; }
  void Fail() { room_bytes = -1; }
  bool failed() const { return room_bytes < 0; }
  // Throws if the state might be too large to load.
  static void Check(const Load& load) {
    const plain::Budget budget(0);
    budget.CountItems(load.item_bytes, 1);
    budget.CountEmptyItems(load.empty_items);
  }

  int64_t room_bytes;
  size_t own_segment_words;  // A list or text of this size gets its own segment.
  RefTable refs;
  Load load = {};
};

// Encodes new values. It appends them to one segment, the *heap*, or gives them new segments.
class ObjectWriter {
 public:
  // The heap is the segment `heap_id`, which has `heap_words` so far.
  ObjectWriter(Attempt& attempt, size_t segments, size_t heap_id, size_t heap_words)
      : attempt_(attempt), old_segments_(segments), heap_id_(heap_id), heap_words_(heap_words) {}

  // Returns a whole message with this root.
  static std::string Encode(Attempt& attempt, Part root, size_t expected_bytes = 0) {
    ObjectWriter writer(attempt, 1, 0, 0);
    writer.heap_.reserve(expected_bytes / sizeof(Word));
    writer.heap_.push_back(0);
    root.Show([&](const Shape& shape) {
      const Word pointer = writer.Add(shape, 0);
      writer.heap_[0] = pointer;
    });
    if (attempt.failed()) return {};
    std::vector<uint32_t> sizes{static_cast<uint32_t>(writer.heap_.size())};
    size_t words = sizes[0];
    for (const auto& segment : writer.segments_)
      words += sizes.emplace_back(static_cast<uint32_t>(segment.size()));
    std::string out = SegmentTable(sizes);
    out.reserve(out.size() + words * sizeof(Word));
    out += BytesOfWords(writer.heap_);
    for (const auto& segment : writer.segments_) out += BytesOfWords(segment);
    return out;
  }

  // Writes the value, and returns the pointer to it. That pointer is right in any place, unless
  // `slot` gives its index in the heap.
  Word Add(const Shape& shape, std::optional<size_t> slot = std::nullopt) {
    if (shape.kind == Shape::Kind::kNull) return 0;
    if (shape.kind == Shape::Kind::kRef) return attempt_.refs.Add(shape.ref);
    if (shape.kind == Shape::Kind::kOpaque) attempt_.Fail();
    attempt_.load += shape.load;
    if (!attempt_.Spend(shape.words * sizeof(Word))) return 0;
    // With an offset of 0, the pointer to an empty struct would be null.
    if (shape.words == 0) return shape.tag | (shape.kind == Shape::Kind::kStruct ? kOffsetBits : 0);

    const size_t id = old_segments_ + segments_.size();
    if (shape.kind != Shape::Kind::kStruct && shape.words >= attempt_.own_segment_words &&
        id < kSegmentsMax) {
      Append(shape, segments_.emplace_back(1, shape.tag));
      return kFarPointer | Word{id} << 32;
    }
    const size_t at = heap_.size();
    if (!slot) heap_.push_back(shape.tag);
    Append(shape, heap_);
    return slot ? shape.tag | (at - *slot - 1) << 2
                : kFarPointer | (heap_words_ + at) << 3 | Word{heap_id_} << 32;
  }

  // Writes the items from `first` to `end` into `out`, from the index `at` on.
  void WriteItems(const Shape& list, size_t first, size_t end, std::vector<Word>& out, size_t at) {
    const size_t words = WordsOf(list.item_tag);
    for (size_t i = first; words > 0 && i < end && !attempt_.failed(); ++i, at += words)
      list.items->Show(i, [&](const Shape& item) { WriteFields(item, out, at); });
  }

  const std::vector<Word>& heap() const { return heap_; }
  const std::list<std::vector<Word>>& segments() const { return segments_; }

 private:
  void Append(const Shape& shape, std::vector<Word>& out) {
    size_t at = out.size();
    out.resize(at + shape.words);
    if (shape.kind != Shape::Kind::kItems) return WriteFields(shape, out, at);
    const plain::Budget level(1);
    if (ItemSizeOf(shape.tag) == kOneStruct) out[at++] = shape.item_tag | shape.count << 2;
    WriteItems(shape, 0, shape.count, out, at);
  }

  void WriteFields(const Shape& shape, std::vector<Word>& out, size_t at) {
    if (!shape.bytes.empty()) std::memcpy(&out[at], shape.bytes.data(), shape.bytes.size());
    if (shape.parts.empty()) return;
    const plain::Budget level(1);
    at += shape.bytes.size() / sizeof(Word);
    for (const Part& part : shape.parts) {
      const auto write = [&](const Shape& target) {
        const Word pointer = Add(target, &out == &heap_ ? std::optional(at) : std::nullopt);
        out[at] = pointer;
      };
      if (part.show != nullptr) part.Show(write);
      ++at;
    }
  }

  Attempt& attempt_;
  const size_t old_segments_;
  const size_t heap_id_;
  const size_t heap_words_;
  std::vector<Word> heap_;
  std::list<std::vector<Word>> segments_;  // The new ones.
};

// Finds the splices that make a saved message equal to a value. The message itself stays as it is.
class MessageEditor {
 public:
  MessageEditor(Attempt& attempt, const SavedMessage& message, std::map<const void*, Trail>& trails)
      : attempt_(attempt),
        message_(message),
        saved_{.segments = message.segments(), .trails = &trails},
        heap_id_(ChooseHeap()),
        writer_(attempt, std::max(message.segments().size(), heap_id_ + 1), heap_id_,
                has_new_heap() ? 1 : message.segments()[heap_id_].words) {
    for (const Segment& segment : message.segments())
      sizes_.push_back(static_cast<uint32_t>(segment.words));
  }

  // Adds the splices to `out`, and returns by how many bytes they increase the garbage.
  size_t Edit(Part root, PatchBuilder& out) {
    out_ = &out;
    Update(root, message_.root());
    attempt_.load += saved_.load;
    if (attempt_.failed()) return 0;
    const std::string_view end = message_.rest().substr(0, 0);
    if (!has_new_heap()) {
      const Segment& heap = message_.segments()[heap_id_];
      Splice({heap.begin + heap.words, &heap}, 0, writer_.heap());
    } else if (!writer_.heap().empty() || !writer_.segments().empty()) {
      // It begins with a gap, so that it does not look like the segment of its first value.
      out.Splice(end, std::string(sizeof(Word), '\0').append(BytesOfWords(writer_.heap())));
      sizes_.push_back(static_cast<uint32_t>(1 + writer_.heap().size()));
      ++garbage_words_;
    }
    for (const auto& segment : writer_.segments()) {
      out.Splice(end, BytesOfWords(segment));
      sizes_.push_back(static_cast<uint32_t>(segment.size()));
    }
    const std::string table = SegmentTable(sizes_);
    std::string_view before = message_.table();
    std::string_view after = table;
    TrimEqualEnds(before, after);
    out.Splice(before, after);
    return garbage_words_ * sizeof(Word);
  }

 private:
  // How the items of a list differ at one place. After them, `same` items are equal.
  struct Change {
    size_t added = 1;
    size_t removed = 1;
    size_t same = 0;
  };

  bool HasOneList(size_t id) const {
    const Word pointer = kFarPointer | Word{id} << 32;
    return id > 0 && message_.Find({&pointer, &message_.segments()[id]}).IsAlone();
  }
  // Returns the last segment that no list has for itself, or a new one if too much follows that.
  size_t ChooseHeap() const {
    const std::span<const Segment> segments = message_.segments();
    size_t id = segments.size() - 1;
    size_t words_behind = 0;
    for (; HasOneList(id); --id) words_behind += segments[id].words;
    return words_behind > kMovedWordsMax && segments.size() < kSegmentsMax ? segments.size() : id;
  }
  bool has_new_heap() const { return heap_id_ == message_.segments().size(); }
  // Called before a list changes its size. Each replica then moves all that follows it, which in
  // the layout of Cap'n Proto's builder includes the targets of its items. If the layout does not
  // suit, the attempt fails, and the state is encoded in a better one.
  void CheckMove(const Object& list) {
    size_t words = 0;
    for (size_t id = IdOf(list.body) + 1; id < message_.segments().size(); ++id)
      words += HasOneList(id) ? 0 : message_.segments()[id].words;
    const size_t words_max = std::max(kMovedWordsMax, message_.bytes().size() / sizeof(Word) / 4);
    if (words > words_max || !AreMovable(list)) attempt_.Fail();
  }

  void Update(Part part, Place slot) {
    if (attempt_.failed()) return;
    const Object old = message_.Find(slot);
    const auto update = [&](const Shape& shape) {
      if (shape.kind == old.kind && UpdateObject(shape, old)) {
        attempt_.load += shape.load;
        return;
      }
      Free([&](auto visit) { return message_.Walk(old, visit); });
      Overwrite(slot, writer_.Add(shape));
    };
    part.show == nullptr ? update({}) : part.Show(update);
  }

  // These return false, and change nothing, if the old object cannot be kept.
  bool UpdateObject(const Shape& shape, const Object& old) {
    switch (shape.kind) {
      case Shape::Kind::kNull:
        return true;
      case Shape::Kind::kStruct:
        if (shape.tag == old.tag) UpdateFields(shape, old.body);
        return shape.tag == old.tag;
      case Shape::Kind::kBytes:
        return ItemSizeOf(shape.tag) == ItemSizeOf(old.tag) && UpdateBytes(shape, old);
      case Shape::Kind::kItems:
        return ItemSizeOf(shape.tag) == ItemSizeOf(old.tag) && shape.item_tag == old.item_tag &&
               UpdateItems(shape, old);
      case Shape::Kind::kRef:
        return shape.ref.IsAt(old.tag, attempt_.refs.names());
      case Shape::Kind::kOpaque:
        break;
    }
    return false;
  }

  bool UpdateBytes(const Shape& shape, const Object& old) {
    const std::string_view room = BytesOfWords({old.body.at, old.words});
    std::string_view before = room.substr(0, BytesOfNumbers(old.tag));
    std::string_view after = shape.bytes;
    if (before.size() != after.size() && old.IsAlone()) {
      const std::string padding(shape.words * sizeof(Word) - after.size(), '\0');
      const std::string_view old_padding = room.substr(before.size());
      CheckMove(old);
      TrimEqualEnds(before, after);
      Splice(before, after);
      Splice(old_padding, padding);
      sizes_[IdOf(old.body)] += static_cast<uint32_t>(shape.words - old.words);
    } else if (shape.words == old.words) {
      Overwrite(room, after);
    } else {
      return false;
    }
    SetTag(old, shape.tag);
    return true;
  }

  bool UpdateItems(const Shape& list, const Object& old) {
    const size_t words = WordsOf(list.item_tag);
    const bool may_move = words > 0 && old.IsAlone();
    if (list.count != old.count && !may_move) return false;
    const plain::Budget level(1);
    bool has_moved = false;
    size_t index = 0;
    size_t old_index = 0;
    size_t misses = 0;  // Changed items in a row.
    while ((index < list.count || old_index < old.count) && !attempt_.failed()) {
      const size_t left = list.count - index;
      const size_t old_left = old.count - old_index;
      Change change{0, 0, CountSame(list, index, old, old_index)};
      if (left == 0 || old_left == 0) {
        change = {left, old_left};
      } else if (change.same == 0) {
        change = may_move ? FindChange(list, index, old, old_index, ++misses) : Change();
      }
      if (change.same > 0) misses = 0;

      if (change.added != change.removed && !std::exchange(has_moved, true)) CheckMove(old);
      ChangeItems(change, list, index, old, old_index);
      index += change.added + change.same;
      old_index += change.removed + change.same;
    }
    if (ItemSizeOf(list.tag) == kOneStruct) Overwrite(old.body, list.item_tag | list.count << 2);
    SetTag(old, list.tag);
    return true;
  }

  void ChangeItems(const Change& change, const Shape& list, size_t index, const Object& old,
                   size_t old_index) {
    const size_t kept = std::min(change.added, change.removed);
    for (size_t i = 0; i < kept && attempt_.Spend(kBytesPerChangedItem); ++i) {
      const auto update = [&](const Shape& item) { UpdateFields(item, old.Item(old_index + i)); };
      list.items->Show(index + i, update);
    }
    if (change.removed > kept) Remove(old, old_index + kept, old_index + change.removed);
    if (change.added > kept)
      Insert(list, index + kept, index + change.added, old.Item(old_index + kept));
  }

  void UpdateFields(const Shape& shape, Place body) {
    const plain::Budget level(1);
    const size_t data_words = DataWordsOf(shape.tag);
    Overwrite(BytesOfWords({body.at, data_words}), shape.bytes);
    for (size_t i = 0; i < shape.parts.size(); ++i) Update(shape.parts[i], body + data_words + i);
  }

  size_t CountSame(const Shape& list, size_t index, const Object& old, size_t old_index) {
    if (index >= list.count || old_index >= old.count) return 0;
    saved_.refs = attempt_.refs.names();
    const size_t most = std::min(list.count - index, old.count - old_index);
    return list.items->CountSame(index, old.Item(old_index), most, saved_);
  }

  // Guesses what has happened where two items differ, by looking for the next equal ones. Any
  // answer gives the right bytes, and a wrong guess only a longer patch. The search reaches further
  // and further, but runs ever more rarely, so that its time is linear in the number of `misses`.
  Change FindChange(const Shape& list, size_t index, const Object& old, size_t old_index,
                    size_t misses) {
    constexpr size_t kSameMin = 3;  // Fewer items may be equal by chance.
    constexpr size_t kNeighboursMax = 4;
    constexpr size_t kReachMin = 32;
    if (!std::has_single_bit(misses)) return {};
    const size_t left = list.count - index;
    const size_t old_left = old.count - old_index;
    Change found;
    const auto fits = [&](size_t added, size_t removed) {
      if (added >= left || removed >= old_left) return false;
      found = {added, removed, CountSame(list, index + added, old, old_index + removed)};
      return found.same >= std::min({kSameMin, left - added, old_left - removed});
    };
    const size_t common = std::min(left, old_left);
    if (left != old_left && fits(left - common, old_left - common)) return found;
    for (size_t count = 1; count <= kNeighboursMax; ++count) {
      if (fits(count, count)) return found;
    }
    const size_t reach = kReachMin + 2 * misses;
    for (size_t count = 1; count <= reach; ++count) {
      if (fits(0, count)) return found;
    }
    for (size_t count = 1; count <= reach; ++count) {
      if (fits(count, 0)) return found;
    }
    return {};
  }

  // Returns true if no pointer of the items depends on its own place.
  static bool AreMovable(const Object& list) {
    const size_t words = WordsOf(list.item_tag);
    const Word* const items = list.Item(0).at;
    for (size_t field = DataWordsOf(list.item_tag); field < words; ++field) {
      for (size_t at = field; at < list.count * words; at += words) {
        const Word offset = items[at] & kOffsetBits;
        if ((items[at] & 3) <= kListPointer && offset != 0 && offset != kOffsetBits) return false;
      }
    }
    return true;
  }

  void Remove(const Object& list, size_t first, size_t end) {
    Free([&](auto visit) { return message_.Walk(list, first, end, visit); });
    Splice(list.Item(first), (end - first) * WordsOf(list.item_tag), {});
  }

  void Insert(const Shape& list, size_t first, size_t end, Place before) {
    const size_t words = (end - first) * WordsOf(list.item_tag);
    if (!attempt_.Spend(words * sizeof(Word))) return;
    std::vector<Word> items(words);
    writer_.WriteItems(list, first, end, items, 0);
    Splice(before, 0, items);
  }

  // Erases all objects that `walk` visits.
  void Free(absl::FunctionRef<bool(SavedMessage::Visit)> walk) {
    const auto erase = [&](const Object& object) {
      if (object.kind == Shape::Kind::kRef) {
        attempt_.refs.Remove(object.tag);
        return true;
      }
      if (object.is_far) Overwrite(object.pointer, 0);
      if (object.IsAlone()) {
        Splice(object.body, object.words, {});
        garbage_words_ += 1;
      } else {
        Overwrite(BytesOfWords({object.body.at, object.words}), {});
        garbage_words_ += object.padded_words();
      }
      return attempt_.Spend(1);
    };
    if (!walk(erase)) attempt_.Fail();
  }

  // ---- Splices

  size_t IdOf(Place place) const { return place.segment - message_.segments().data(); }
  void SetTag(const Object& old, Word tag) {
    Overwrite(old.pointer, tag | (*old.pointer.at & kOffsetBits));
  }
  void Overwrite(Place slot, Word word) {
    if (*slot.at != word) Splice(BytesOfWords({slot.at, 1}), BytesOfWords({&word, 1}));
  }
  // Replaces the words of `before` that differ from `after`, which is padded with zeros.
  void Overwrite(std::string_view before, std::string_view after) {
    constexpr size_t kBlockBytes = 256;
    for (size_t at = 0; at < before.size() && !attempt_.failed();) {
      const std::string_view rest = after.substr(std::min(at, after.size()));
      if (at % kBlockBytes == 0 && before.substr(at, kBlockBytes) == rest.substr(0, kBlockBytes)) {
        at += kBlockBytes;
        continue;
      }
      char word[sizeof(Word)] = {};
      rest.copy(word, sizeof word);
      if (std::memcmp(&before[at], word, sizeof word) != 0)
        Splice(before.substr(at, sizeof word), {word, sizeof word});
      at += sizeof word;
    }
  }
  void Splice(std::string_view before, std::string_view after) {
    if (attempt_.Spend(after.size() + kBytesPerSplice)) out_->Splice(before, after);
  }
  // Changes the size of a segment. Room for `added` must have been spent.
  void Splice(Place place, size_t removed_words, std::span<const Word> added) {
    out_->Splice(BytesOfWords({place.at, removed_words}), BytesOfWords(added));
    sizes_[IdOf(place)] += static_cast<uint32_t>(added.size() - removed_words);
  }

  Attempt& attempt_;
  const SavedMessage& message_;
  Saved saved_;
  const size_t heap_id_;
  ObjectWriter writer_;
  PatchBuilder* out_ = nullptr;
  absl::InlinedVector<uint32_t, 8> sizes_;  // Of the segments, after the splices.
  size_t garbage_words_ = 0;
};

std::optional<StateEdit> EditState(Part state, uint32_t state_version, std::string_view saved,
                                   size_t garbage_bytes, std::map<const void*, Trail>& trails) {
  const SavedMessage message(saved);
  // Beyond an eighth of the state, encoding it whole is faster than finding all changes.
  Attempt attempt{std::max<int64_t>(std::ssize(saved) / 8, kEditedStateBytesMin / 2),
                  kOwnSegmentWordsMin, RefTable(message.rest(), state_version)};
  PatchBuilder patch(saved);
  garbage_bytes += MessageEditor(attempt, message, trails).Edit(state, patch);
  if (attempt.refs.has_changed() && !attempt.failed()) {
    const Part refs = Part::Of<RefTable>(attempt.refs);
    if (message.rest().empty()) {
      patch.Splice(message.rest(), ObjectWriter::Encode(attempt, refs));
    } else {
      const SavedMessage table(message.rest());
      garbage_bytes += MessageEditor(attempt, table, trails).Edit(refs, patch);
    }
  }
  if (attempt.failed()) return std::nullopt;
  if (patch.empty()) return StateEdit{.garbage_bytes = garbage_bytes};
  Attempt::Check(attempt.load);
  if (patch.after_bytes() > kStateBytesMax || garbage_bytes > patch.after_bytes() / 4)
    return std::nullopt;
  std::optional<std::string> bytes = patch.Finish();
  if (!bytes) return std::nullopt;
  return StateEdit{std::move(*bytes), garbage_bytes};
}

std::optional<std::string> EncodeState(Part state, uint32_t state_version, size_t expected_bytes) {
  // Only the longest lists get segments, so that there are enough for all of them.
  const size_t own_segment_words =
      std::max(kOwnSegmentWordsMin, expected_bytes / sizeof(Word) / (kSegmentsMax / 2));
  Attempt attempt{kStateBytesMax, own_segment_words, RefTable({}, state_version)};
  std::string bytes = ObjectWriter::Encode(attempt, state, expected_bytes);
  if (attempt.refs.has_changed())
    bytes += ObjectWriter::Encode(attempt, Part::Of<RefTable>(attempt.refs));
  Attempt::Check(attempt.load);
  if (attempt.failed() || bytes.size() > kStateBytesMax) return std::nullopt;
  return bytes;
}

}  // namespace
}  // namespace troupe::form

namespace troupe {

// The tries come in pairs, because the first may fail only for the layout that Write() has left.
bool StateEditor::TakesTurn() {
  constexpr uint32_t kPairsPerTryMax = 32;
  const uint32_t pair = turns_without_edit_++ / 2;
  return !has_given_up_ && (pair % kPairsPerTryMax == 0 || std::has_single_bit(pair));
}

// These ignore exceptions, because the state's Write() runs instead, and throws the right one.

std::optional<StateEdit> StateEditor::Edit(form::Part state, uint32_t state_version,
                                           std::string_view saved, size_t garbage_bytes) {
  std::optional<StateEdit> edit;
  (void)kj::runCatchingExceptions(
      [&] { edit = form::EditState(state, state_version, saved, garbage_bytes, trails_); });
  for (auto trail = trails_.begin(); trail != trails_.end();)
    trail = std::exchange(trail->second.is_used, false) ? std::next(trail) : trails_.erase(trail);
  if (edit) turns_without_edit_ = 0;
  return edit;
}

std::optional<std::string> StateEditor::Encode(form::Part state, uint32_t state_version,
                                               size_t expected_bytes) {
  std::optional<std::string> bytes;
  (void)kj::runCatchingExceptions(
      [&] { bytes = form::EncodeState(state, state_version, expected_bytes); });
  has_given_up_ = !bytes;
  return bytes;
}

size_t GarbageIn(std::string_view saved) {
  size_t garbage_bytes = 0;
  (void)kj::runCatchingExceptions([&] {
    const form::SavedMessage message(saved);
    garbage_bytes = message.CountGarbage();
    if (!message.rest().empty()) garbage_bytes += form::SavedMessage(message.rest()).CountGarbage();
  });
  return garbage_bytes;
}

}  // namespace troupe
