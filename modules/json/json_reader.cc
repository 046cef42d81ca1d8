// The functions of json_message.h and json.h that read JSON.
//
// The reader walks the parsed JSON and the plan of its type (json_plan.h) side by side, and writes
// the message as it goes. It recurses once for each level of the message, of which there are at
// most kJsonDepthMax.
//
// Texts that mean the same must give the same bytes, because a call that is retried with an
// idempotency key is recognised by a checksum of its parameters. So the reader writes fields in the
// order of the schema, and the entries of maps and sets in the order of their keys.
#include <endian.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstring>
#include <forward_list>
#include <limits>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "capnp/message.h"
#include "capnp/schema.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/values.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/ref.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/json/json.h"
#include "troupe/json/json_document.h"
#include "troupe/json/json_message.h"
#include "troupe/json/json_plan.h"
#include "troupe/json/json_slots.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

using Value = JsonValue;
using Which = capnp::schema::Type::Which;

constexpr size_t kShownMax = 60;  // Longer values are cut in error messages.

constexpr size_t kLargeJsonBytes = 1 << 20;
constexpr ptrdiff_t kManyValues = 100'000;
constexpr size_t kValuesOfStart = 1024;
constexpr size_t kEntriesAhead = 8;  // How far a map is prefetched.

// The parser has ended each text with a zero byte, as Cap'n Proto requires.
capnp::Text::Reader TextOf(const Value& value) {
  return {value.text().data(), value.text().size()};
}

std::string NumberText(double value) {
  char digits[32];
  return {digits, std::to_chars(digits, digits + sizeof digits, value).ptr};
}

// Returns a value as error messages show it.
std::string Quoted(const Value& value) {
  if (value.is_null()) return "null";
  if (value.is_bool()) return value.is_true() ? "true" : "false";
  if (value.kind() == Value::Kind::kReal) return NumberText(value.real());
  if (value.is_number()) return value.Spelling();
  if (value.kind() == Value::Kind::kHalfPair) return "a string with half of a surrogate pair";
  if (value.is_list()) return "a list";
  if (value.is_object()) return "an object";
  const auto text = value.text();
  return QuotedJson(text.size() > kShownMax
                        ? absl::StrCat(std::string(text.substr(0, kShownMax)), "...")
                        : std::string(text));
}

// What the key of a map or a set means. Keys of one type compare as their values do.
struct KeyMeaning {
  static uint64_t InOrder(int64_t number) {
    return static_cast<uint64_t>(number) ^ uint64_t { 1 } << 63;
  }
  // The numbers get the first bytes, so that most comparisons need not look at the text.
  static KeyMeaning OfBytes(std::string_view bytes) {
    uint64_t start[2] = {};
    if (!bytes.empty()) std::memcpy(start, bytes.data(), std::min(bytes.size(), sizeof start));
    return {be64toh(start[0]), be64toh(start[1]), bytes};
  }
  auto operator<=>(const KeyMeaning&) const = default;

  uint64_t high = 0;
  uint64_t low = 0;
  std::string_view text = {};
};

// Takes a number as a FieldTarget does, but keeps only its meaning as a key.
struct KeyTarget {
  template <typename T>
  void Set(T value) const {
    if constexpr (std::is_unsigned_v<T>) {
      meaning.high = value;
    } else if constexpr (std::is_integral_v<T>) {
      meaning.high = KeyMeaning::InOrder(value);
    }
  }
  KeyMeaning& meaning;
};

class JsonReader {
 public:
  enum class From : uint8_t { kCaller, kService };

  JsonReader(From from, const kj::Own<CallOrigin>& refs, const ClusterState& map,
             const std::function<bool(uint64_t)>& hides)
      : from_(from), refs_(refs), map_(map), hides_(hides) {}

  // Takes the item of a list that is the whole text.
  void ReadItem(size_t index, const Value& in, const JsonPlan& plan, RawStructBuilder out) {
    const Within within(*this, {.index = index});
    ReadFields(in, plan, out);
  }

  void ReadFields(const Value& in, const JsonPlan& plan, RawStructBuilder out) {
    if (!in.is_object()) Refuse("an object", in);
    const size_t first = sent_.size();
    CollectFields(in, plan.members());
    for (size_t i = first, end = sent_.size(); i < end; ++i) {
      const auto [field, value] = sent_[i];
      const Within within(*this, {.name = field->name.in_schema});
      const size_t outer_secret = secret_depth_;
      if (outer_secret == 0 && field->is_secret) secret_depth_ = path_size_;
      ReadField(*value, {out, *field});
      secret_depth_ = outer_secret;
    }
    sent_.resize(first);
  }

 private:
  struct SentField {
    const JsonField* field;
    const Value* value;
  };

  // A step of the path to a value: a name, or the index in a list.
  struct Step {
    static constexpr size_t kIsName = SIZE_MAX;
    std::string ToText() const {
      if (index != kIsName) return absl::StrCat(index);
      return std::string(name.substr(0, kShownMax)) + (name.size() > kShownMax ? "..." : "");
    }

    std::string_view name = {};
    size_t index = kIsName;
  };

  // Counts levels of the message as long as this object exists. A map or an optional takes more of
  // them than its JSON shows.
  class Deeper {
   public:
    Deeper(JsonReader& reader, size_t levels) : depth_(reader.depth_), before_(depth_) {
      if (depth_ + levels > kJsonDepthMax) reader.Throw("the values are nested too deeply");
      depth_ += levels;
    }
    ~Deeper() { depth_ = before_; }
    KJ_DISALLOW_COPY(Deeper);

   private:
    size_t& depth_;
    const size_t before_;
  };

  // Adds a step to the path of the value that is being read, as long as this object exists. Error
  // messages show this path.
  class Within {
   public:
    Within(JsonReader& reader, Step step) : deeper_(reader, 1), path_size_(reader.path_size_) {
      reader.path_[path_size_++] = step;
    }
    ~Within() { --path_size_; }
    KJ_DISALLOW_COPY(Within);

   private:
    const Deeper deeper_;
    size_t& path_size_;
  };

  // Appends the members of an object to `sent_`, in the order of their fields.
  void CollectFields(const Value& in, const JsonPlan::Members& members) {
    const size_t first = sent_.size();
    size_t next = 0;  // Most callers send the fields in the order of the schema.
    int members_of_union = 0;
    for (const auto [key, value] : in.members()) {
      const Within within(*this, {.name = key.text()});
      const std::optional<unsigned> index = FindField(members, key.text(), next);
      if (!index && from_ == From::kCaller) RefuseName(members);
      if (!index) continue;
      next = *index + 1;
      const JsonField* const field = &members.fields[*index];
      if (from_ == From::kService && value.is_null() && field->type->kind != Which::VOID) continue;
      if (sent_.size() == first || sent_.back().field < field) {
        sent_.push_back({field, &value});
      } else {
        const auto place = std::ranges::lower_bound(sent_.begin() + first, sent_.end(), field, {},
                                                    &SentField::field);
        if (place->field == field) Throw("expected each field only once");
        sent_.insert(place, {field, &value});
      }
      members_of_union += field->is_in_union();
      if (members_of_union > 1) Throw("expected only one member of the union");
    }
  }

  std::optional<unsigned> FindField(const JsonPlan::Members& members, std::string_view name,
                                    size_t likely) const {
    if (from_ == From::kService) return members.index.FindOfService(name);
    if (likely < members.fields.size() && members.fields[likely].name.in_schema == name)
      return likely;
    return members.index.Find(name);
  }

  // Within a secret, errors show no value. They also end the path there, because the keys of a map
  // would be part of it.
  std::string Shown(const Value& value) const {
    return secret_depth_ > 0 ? kHiddenSecret : Quoted(value);
  }
  [[noreturn, gnu::cold]] void Throw(std::string_view why) const {
    std::vector<std::string> path(secret_depth_ > 0 ? secret_depth_ : path_size_);
    for (size_t i = 0; i < path.size(); ++i) path[i] = path_[i].ToText();
    const std::string place = path.empty() ? "the message" : "field " + absl::StrJoin(path, ".");
    troupe::Throw(Failed(absl::StrCat(place, ": ", std::string(why))));
    KJ_UNREACHABLE;
  }
  [[noreturn, gnu::cold]] void Refuse(std::string_view expected, const Value& got) const {
    Throw(absl::StrCat("expected ", std::string(expected), ", got ", Shown(got)));
  }
  [[noreturn]] void RefuseName(const JsonPlan::Members& members) const {
    std::vector<std::string> names;
    names.reserve(members.fields.size());
    for (const JsonField& field : members.fields) names.emplace_back(field.name.in_schema);
    Throw(names.empty()
              ? "there is no such field, because nothing is expected here"
              : absl::StrCat("there is no such field; expected ", absl::StrJoin(names, ", ")));
  }

  // Null stands for a field's default. But an optional with another default must be able to be
  // none.
  void ReadField(const Value& in, FieldTarget out) {
    const bool takes_null =
        out.field.has_explicit_default && out.field.type->form == ValueForm::kOptional;
    if (in.is_null() && !takes_null) return out.Clear();
    ReadValue(in, out);
  }

  void ReadValue(const Value& in, FieldTarget out) {
    const JsonPlan& plan = *out.field.type;
    out.Select();
    if (plan.kind != Which::STRUCT) return ReadOther(in, plan, out);
    if (out.field.is_group) {
      out.Clear();
      return ReadFields(in, plan, out.parent);
    }
    TakeRoom(plan, 1);
    ReadStruct(in, plan, out.Pointer().initStruct(plan.struct_size));
  }

  void ReadStruct(const Value& in, const JsonPlan& plan, RawStructBuilder out) {
    switch (plan.form) {
      case ValueForm::kPlain:
        if (!plan.is_actor_ref) return ReadFields(in, plan, out);
        return WriteActor(ActorIn(in), schema::ActorRef::Builder(out));
      case ValueForm::kOptional:
        if (in.is_null()) return;
        [[fallthrough]];
      case ValueForm::kBox: {
        const Deeper deeper(*this, 1);
        return ReadValue(in, {out, plan.inner()});
      }
      case ValueForm::kMap:
      case ValueForm::kSet:
        return ReadEntries(in, plan, out);
      case ValueForm::kTime:
      case ValueForm::kDuration:  // A Time has the same fields.
        return plain::Duration::Write(SpanIn(in, plan.form), schema::Duration::Builder(out));
    }
  }

  // Reads any value but a struct into a FieldTarget or an ElementTarget.
  template <typename Target>
  void ReadOther(const Value& in, const JsonPlan& plan, Target out) {
    switch (plan.kind) {
      case Which::TEXT:
        return out.Pointer().template setBlob<capnp::Text>(TextIn(in));
      case Which::DATA: {
        const std::string bytes = BytesIn(in);
        return out.Pointer().template setBlob<capnp::Data>(
            {reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()});
      }
      case Which::LIST:
        return ReadList(in, *plan.element, out.Pointer());
      case Which::INTERFACE:
        return out.Pointer().setCapability(capnp::ClientHook::from(RefIn(in)));
      default:
        return ReadScalar(in, plan, out);
    }
  }

  // Reads a null, a bool, a number or an enum value.
  template <typename Target>
  void ReadScalar(const Value& in, const JsonPlan& plan, Target out) const {
    switch (plan.kind) {
      case Which::VOID:
        if (!in.is_null()) Refuse("null", in);
        return;
      case Which::BOOL:
        if (!in.is_bool()) Refuse("true or false", in);
        return out.Set(in.is_true());
      case Which::INT8:
        return out.Set(Integer<int8_t>(in));
      case Which::INT16:
        return out.Set(Integer<int16_t>(in));
      case Which::INT32:
        return out.Set(Integer<int32_t>(in));
      case Which::INT64:
        return out.Set(Integer<int64_t>(in));
      case Which::UINT8:
        return out.Set(Integer<uint8_t>(in));
      case Which::UINT16:
        return out.Set(Integer<uint16_t>(in));
      case Which::UINT32:
        return out.Set(Integer<uint32_t>(in));
      case Which::UINT64:
        return out.Set(Integer<uint64_t>(in));
      case Which::FLOAT32:
        return out.Set(static_cast<float>(Number<float>(in)));
      case Which::FLOAT64:
        return out.Set(Number<double>(in));
      case Which::ENUM:
        return out.Set(Enumerant(in, plan.members()));
      default:
        Throw("values of any type cannot be written in JSON");
    }
  }

  // An entry of a map or a set. These are sorted by what their keys mean. So their order in the
  // text changes no byte, and two spellings of one key, such as "60s" and "1m", are noticed.
  struct Entry {
    KeyMeaning meaning;
    const Value* key;    // For a map, its name.
    const Value* value;  // Null for a set.
    size_t index;        // In the text.

    Step step() const {
      return value == nullptr ? Step{.index = index} : Step{.name = key->text()};
    }
  };
  struct Entries {
    const JsonPlan& key_plan;  // Without its box.
    std::vector<Entry> list = {};
    std::forward_list<std::string> decoded = {};  // The texts of meanings that the JSON lacks.

    // As the key of a map, a bool is a string.
    const Value& KeyOf(const Entry& entry) const {
      static const Value kTrue(true), kFalse(false);
      if (key_plan.kind != Which::BOOL || entry.value == nullptr) return *entry.key;
      const std::string_view name = entry.key->text();
      return name == "true" ? kTrue : name == "false" ? kFalse : *entry.key;
    }
  };

  void ReadEntries(const Value& in, const JsonPlan& plan, RawStructBuilder out) {
    if (plan.form == ValueForm::kMap && !in.is_object()) Refuse("a map, as an object", in);
    if (plan.form == ValueForm::kSet && !in.is_list()) Refuse("a list", in);
    const JsonPlan& entry_plan = *plan.entries().type->element;
    TakeRoom(entry_plan, in.size());
    if (in.size() == 0) return;
    const auto& fields = entry_plan.members().fields;
    const JsonPlan& key = *fields[0].type;
    const Entries entries = EntriesIn(in, key.form == ValueForm::kBox ? *key.inner().type : key);

    const Deeper deeper(*this, 2);  // The list, and its elements.
    RawListBuilder list = FieldTarget{out, plan.entries()}.Pointer().initStructList(
        in.size(), entry_plan.struct_size);
    unsigned index = 0;
    for (const Entry& entry : entries.list) {
      // The sorted entries lie all over the document, so each would wait for the memory.
      const Entry& soon = entries.list[std::min(index + kEntriesAhead, entries.list.size() - 1)];
      __builtin_prefetch(soon.key);
      __builtin_prefetch(soon.value);
      __builtin_prefetch(soon.meaning.text.data());
      const Within within(*this, entry.step());
      RawStructBuilder element = list.getStructElement(index++);
      ReadValue(entries.KeyOf(entry), {element, fields[0]});
      if (entry.value != nullptr) ReadValue(*entry.value, {element, fields[1]});
    }
  }

  Entries EntriesIn(const Value& in, const JsonPlan& key_plan) {
    Entries entries{key_plan};
    entries.list.reserve(in.size());
    const auto add = [&](const Value& key, const Value* value) {
      Entry entry{{}, &key, value, entries.list.size()};
      const Within within(*this, entry.step());
      entry.meaning = MeaningOf(entries.KeyOf(entry), entries);
      entries.list.push_back(entry);
    };
    try {
      for (const auto [name, value] : in.members()) add(name, &value);
      for (const Value& key : in.items()) add(key, nullptr);
    } catch (const kj::Exception&) {
      SortDistinct(entries);  // An error is about the first key in the text that is wrong.
      throw;
    }
    SortDistinct(entries);
    return entries;
  }

  // Sorts the entries, and refuses a key that is repeated.
  void SortDistinct(Entries& entries) {
    std::vector<Entry>& list = entries.list;
    const auto is_before = [](const Entry& a, const Entry& b) {
      return std::tie(a.meaning, a.index) < std::tie(b.meaning, b.index);
    };
    if (!std::ranges::is_sorted(list, is_before)) std::ranges::sort(list, is_before);
    const Entry* repeated = nullptr;
    for (size_t i = 1; i < list.size(); ++i) {
      if (list[i].meaning != list[i - 1].meaning) continue;
      if (repeated == nullptr || list[i].index < repeated->index) repeated = &list[i];
    }
    if (repeated == nullptr) return;
    const Within within(*this, repeated->step());
    Throw(absl::StrCat("expected each key only once, got ", Shown(entries.KeyOf(*repeated)),
                       " again"));
  }

  KeyMeaning MeaningOf(const Value& key, Entries& entries) {
    const JsonPlan& plan = entries.key_plan;
    if (plan.kind == Which::TEXT) {
      TextIn(key);
      return KeyMeaning::OfBytes(key.text());
    }
    if (plan.kind == Which::DATA)
      return KeyMeaning::OfBytes(entries.decoded.emplace_front(BytesIn(key)));
    if (plan.form == ValueForm::kTime || plan.form == ValueForm::kDuration) {
      const timespec span = absl::ToTimespec(absl::UnixEpoch() + SpanIn(key, plan.form));
      return {KeyMeaning::InOrder(span.tv_sec), static_cast<uint32_t>(span.tv_nsec)};
    }
    if (plan.kind == Which::INTERFACE || plan.is_actor_ref) {
      const ActorId actor = ActorIn(key);
      return {actor.type, 0, entries.decoded.emplace_front(actor.key)};
    }
    if (plan.kind == Which::STRUCT || plan.kind == Which::LIST)
      Throw("the schema has a struct or a list as a key");
    KeyMeaning meaning;
    ReadScalar(key, plan, KeyTarget{meaning});
    if (plan.kind == Which::VOID || plan.kind == Which::FLOAT32 || plan.kind == Which::FLOAT64)
      Throw("the schema has a key that is a floating-point number or Void");
    return meaning;
  }

  // A bare number is refused, because some callers would mean seconds and others milliseconds.
  absl::Duration SpanIn(const Value& in, ValueForm form) const {
    const auto span = ParseSpan(form, in.text());
    if (!span) Refuse(ExpectedSpan(form), in);
    return *span;
  }

  void ReadList(const Value& in, const JsonPlan& element, capnp::_::PointerBuilder out) {
    if (!in.is_list()) Refuse("a list", in);
    TakeRoom(element, in.size());
    const bool of_structs = element.kind == Which::STRUCT;
    RawListBuilder list = of_structs ? out.initStructList(in.size(), element.struct_size)
                                     : out.initList(element.size_in_list, in.size());
    unsigned index = 0;
    for (const Value& item : in.items()) {
      const Within within(*this, {.index = index});
      if (of_structs) {
        ReadStruct(item, element, list.getStructElement(index));
      } else {
        ReadOther(item, element, ElementTarget{list, index});
      }
      ++index;
    }
  }

  // Only structs can be far larger than their text: {} takes the room of all its fields.
  void TakeRoom(const JsonPlan& plan, size_t count) {
    struct_bytes_ += count * sizeof(capnp::word) * plan.struct_size.total();
    if (struct_bytes_ > kCallBytesMax)
      Throw(absl::StrCat("the structs take more than the ", kCallBytesMax, " bytes of a call"));
  }

  capnp::Text::Reader TextIn(const Value& in) {
    if (in.is_string()) return TextOf(in);
    if (from_ != From::kService || !in.is_number()) Refuse("a string", in);
    // A Text keeps all digits of a service's amount or id.
    digits_ = in.Spelling();
    return digits_.c_str();
  }

  template <typename T>
  T Integer(const Value& in) const {
    if (const auto n = in.as_unsigned(); n && std::in_range<T>(*n)) return static_cast<T>(*n);
    if (const auto n = in.as_negative(); n && std::in_range<T>(*n)) return static_cast<T>(*n);
    return OtherInteger<T>(in);
  }

  template <typename T>
  T OtherInteger(const Value& in) const {
    using Limits = std::numeric_limits<T>;
    const auto expected = [] {
      return absl::StrCat("a whole number from ", Limits::min(), " to ", Limits::max());
    };
    // Clients whose numbers are doubles send large integers as strings, as do the keys of maps.
    if (in.is_string()) {
      const auto text = in.text();
      T value{};
      const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
      if (error != std::errc() || end != text.data() + text.size()) Refuse(expected(), in);
      return value;
    }
    // A number with a point or an exponent can be whole, too, such as 1e3.
    if (in.kind() == Value::Kind::kReal) {
      const double value = in.real();
      const bool fits =
          value >= static_cast<double>(Limits::min()) && value < std::ldexp(1.0, Limits::digits);
      if (fits && std::abs(value) >= 0x1p53)  // It may have been rounded.
        Refuse(absl::StrCat(expected(), " without a point or an exponent"), in);
      if (fits && std::floor(value) == value) return static_cast<T>(value);
    }
    Refuse(expected(), in);
  }

  template <typename T>
  double Number(const Value& in) const {
    if (in.is_number()) {
      if (const double number = in.real(); std::isfinite(static_cast<T>(number))) return number;
      Refuse(absl::StrCat("a number that fits into ", 8 * sizeof(T), " bits"), in);
    }
    const auto text = in.text();
    if (text == "NaN") return std::numeric_limits<double>::quiet_NaN();
    if (text == "Infinity") return std::numeric_limits<double>::infinity();
    if (text == "-Infinity") return -std::numeric_limits<double>::infinity();
    double number = 0;
    if (from_ == From::kService && absl::SimpleAtod(std::string(text), &number)) return number;
    Refuse("a number", in);
  }

  uint16_t Enumerant(const Value& in, const JsonPlan::Members& members) const {
    if (in.is_string()) {
      const JsonNameIndex& index = members.index;
      const auto named =
          from_ == From::kService ? index.FindOfService(in.text()) : index.Find(in.text());
      if (named) return *named;
      if (const auto former = index.FindFormer(in.text())) return *former;
    }
    // As the key of a map, a number is a string.
    if (in.is_number() || (in.is_string() && absl::ascii_isdigit(*in.text().data())))
      return Integer<uint16_t>(in);
    std::vector<std::string> names;
    names.reserve(members.enumerants.size());
    for (const JsonName& name : members.enumerants) names.emplace_back(name.in_schema);
    Refuse(absl::StrCat("one of ", absl::StrJoin(names, ", ")), in);
  }

  std::string BytesIn(const Value& in) const {
    std::string out;
    if (!in.is_string() || !absl::Base64Unescape({in.text().data(), in.text().size()}, &out)) {
      Refuse("a string in base64", in);
    }
    return out;
  }

  ActorId ActorIn(const Value& in) const {
    if (in.is_null()) return {};
    const auto name = in.text();
    if (name.size() > 8 * kKeyBytesMax || name.find('/') == name.npos)
      Refuse("an actor as TYPE/KEY, such as \"Account/alice\"", in);
    auto actor = ActorNamed(name, map_);
    // That error lists all types, which not every caller may know.
    if (hides_ ? !actor.ok() || hides_(actor->type) : absl::IsNotFound(actor.status()))
      Refuse("an actor of a type that a node hosts", in);
    if (!actor.ok() && secret_depth_ > 0) Refuse("an actor as TYPE/KEY", in);
    if (!actor.ok()) Throw(std::string(actor.status().message()));
    if (actor->key.size() > kKeyBytesMax) {
      Throw(absl::StrCat("the key of an actor has at most ", kKeyBytesMax, " bytes"));
    }
    return *std::move(actor);
  }
  capnp::Capability::Client RefIn(const Value& in) const {
    if (in.is_null()) return nullptr;
    return ReferTo(Share(refs_), ActorIn(in), {});
  }

  const From from_;
  const kj::Own<CallOrigin>& refs_;
  const ClusterState& map_;
  const std::function<bool(uint64_t)>& hides_;
  std::string digits_;           // Of the last number that was read as a Text.
  std::vector<SentField> sent_;  // Of all the objects that are being read, the innermost last.
  std::array<Step, kJsonDepthMax> path_;  // See Within. Each step is one level of `depth_`.
  size_t path_size_ = 0;
  size_t secret_depth_ = 0;  // `path_size_` at the secret field that is being read, or 0.
  size_t depth_ = 0;         // See Deeper.
  size_t struct_bytes_ = 0;  // See TakeRoom().
};

void RequireJson(const JsonDocument& document) {
  if (!document.ok()) Throw(Failed("this is not valid JSON: " + document.error()));
}

}  // namespace

void FromJson(std::string_view json, capnp::DynamicStruct::Builder out,
              const kj::Own<CallOrigin>& refs, const ClusterState& map,
              const std::function<bool(uint64_t)>& hides, const JsonPlans& plans) {
  const JsonPlan& plan = plans.Of(out.getSchema());
  // A large text of the wrong shape is mostly wrong from its start, and need not be parsed whole.
  if (json.size() > kLargeJsonBytes && std::ranges::count(json, ',') > kManyValues) {
    const JsonDocument start(json, kValuesOfStart);
    capnp::MallocMessageBuilder ignored;
    if (!start.partial_root().is_null()) {
      JsonReader(JsonReader::From::kCaller, refs, map, hides)
          .ReadFields(start.partial_root(), plan,
                      RawStructOf(ignored.initRoot<capnp::DynamicStruct>(out.getSchema())));
    }
  }
  const JsonDocument document(json);
  RequireJson(document);
  JsonReader(JsonReader::From::kCaller, refs, map, hides)
      .ReadFields(document.root(), plan, RawStructOf(out));
}

void internal::ReadServiceJson(std::string_view json, JsonRoot root, capnp::StructSchema schema,
                               const std::function<void(capnp::AnyPointer::Reader)>& read) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  const JsonDocument document(json.substr(json.starts_with(kByteOrderMark) ? 3 : 0));
  RequireJson(document);
  const kj::Own<CallOrigin> no_refs;
  const ClusterState no_actors;
  const std::function<bool(uint64_t)> hides_none;
  JsonReader reader(JsonReader::From::kService, no_refs, no_actors, hides_none);
  const JsonPlan& plan = PlansOfCompiledSchemas().Of(schema);
  const auto take = [&](const auto& fill) {
    capnp::MallocMessageBuilder message(64);
    fill(RawStructOf(message.initRoot<capnp::DynamicStruct>(schema)));
    read(message.getRoot<capnp::AnyPointer>().asReader());
  };
  if (root == JsonRoot::kObject)
    return take([&](auto out) { reader.ReadFields(document.root(), plan, out); });
  if (!document.root().is_list())
    Throw(Failed("the message: expected a list, got " + Quoted(document.root())));
  size_t index = 0;
  for (const Value& item : document.root().items())
    take([&](auto out) { reader.ReadItem(index++, item, plan, out); });
}

}  // namespace troupe
