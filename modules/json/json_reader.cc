// The functions of json_message.h and json.h that read JSON.
//
// The reader walks the parsed JSON and the schema side by side, and writes the message as it goes.
// It recurses once for each level of the message, of which there are at most kJsonDepthMax.
//
// Texts that mean the same must give the same bytes, because a call that is retried with an
// idempotency key is recognised by a checksum of its parameters. So the reader writes fields in the
// order of the schema, and the entries of maps and sets in the order of their keys.
#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <map>
#include <tuple>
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
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/renamed.h"
#include "troupe/actors/ref.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/json/json.h"
#include "troupe/json/json_document.h"
#include "troupe/json/json_message.h"
#include "troupe/json/service_names.h"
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

// The parser has ended each text with a zero byte, as KJ requires.
kj::StringPtr StringOf(const Value& value) { return {value.text().data(), value.text().size()}; }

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

class JsonReader {
 public:
  enum class From : uint8_t { kCaller, kService };

  JsonReader(From from, const kj::Own<CallOrigin>& refs, const ClusterState& map,
             const std::function<bool(uint64_t)>& hides)
      : from_(from), refs_(refs), map_(map), hides_(hides) {}

  // Takes the item of a list that is the whole text.
  void ReadItem(size_t index, const Value& in, capnp::DynamicStruct::Builder out) {
    const Within within(*this, absl::StrCat(index));
    ReadFields(in, out);
  }

  void ReadFields(const Value& in, capnp::DynamicStruct::Builder out) {
    if (!in.is_object()) Refuse("an object", in);
    std::vector<std::pair<unsigned, const Value*>> values;  // With the indexes of their fields.
    values.reserve(std::min<size_t>(in.size(), out.getSchema().getFields().size()));
    int members_of_union = 0;
    for (const auto [key, value] : in.members()) {
      const Within within(*this, std::string(key.text()));
      KJ_IF_MAYBE (field, FindField(out.getSchema(), key)) {
        if (from_ == From::kService && value.is_null() && !field->getType().isVoid()) continue;
        const unsigned index = field->getIndex();
        const auto place =
            std::ranges::lower_bound(values, index, {}, [](auto& one) { return one.first; });
        if (place != values.end() && place->first == index) Throw("expected each field only once");
        members_of_union +=
            field->getProto().getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT;
        if (members_of_union > 1) Throw("expected only one member of the union");
        values.emplace(place, index, &value);
      } else if (from_ == From::kCaller) {
        RefuseName(out.getSchema());
      }
    }
    for (const auto& [index, value] : values) {
      const auto field = out.getSchema().getFields()[index];
      const Within within(*this, field.getProto().getName().cStr());
      const size_t outer_secret = secret_depth_;
      if (outer_secret == 0 && IsSecret(field)) secret_depth_ = path_.size();
      ReadField(*value, field, out);
      secret_depth_ = outer_secret;
    }
  }

 private:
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

  // Adds a name to the path of the value that is being read, as long as this object exists. Error
  // messages show this path.
  class Within {
   public:
    Within(JsonReader& reader, std::string name) : deeper_(reader, 1), path_(reader.path_) {
      path_.push_back(name.size() > kShownMax ? name.substr(0, kShownMax) + "..."
                                              : std::move(name));
    }
    ~Within() { path_.pop_back(); }
    KJ_DISALLOW_COPY(Within);

   private:
    const Deeper deeper_;
    std::vector<std::string>& path_;
  };

  // Takes the fields of a struct, or the enumerants of an enum.
  template <typename Items>
  static auto FindOfService(Items items, const Value& name) -> kj::Maybe<decltype(items[0])> {
    for (const auto item : items) {
      const auto proto = item.getProto();
      if (IsNameOfService(name.text(), proto.getName().cStr(), proto.getAnnotations())) return item;
    }
    return nullptr;
  }
  // Callers are not updated together with the nodes, so they may still use a former name.
  template <typename Items>
  static auto FindRenamed(Items items, const Value& name) -> kj::Maybe<decltype(items[0])> {
    for (const auto item : items) {
      if (FormerNames(item.getProto().getAnnotations()).contains(std::string(name.text())))
        return item;
    }
    return nullptr;
  }
  kj::Maybe<capnp::StructSchema::Field> FindField(capnp::StructSchema schema,
                                                  const Value& name) const {
    if (from_ == From::kService) return FindOfService(schema.getFields(), name);
    KJ_IF_MAYBE (field, schema.findFieldByName(StringOf(name))) return *field;
    return FindRenamed(schema.getFields(), name);
  }

  // Within a secret, errors show no value. They also end the path there, because the keys of a map
  // would be part of it.
  std::string Shown(const Value& value) const {
    return secret_depth_ > 0 ? kHiddenSecret : Quoted(value);
  }
  [[noreturn]] void Throw(const std::string& why) const {
    const auto end = secret_depth_ > 0 ? path_.begin() + secret_depth_ : path_.end();
    troupe::Throw(Failed(
        path_.empty() ? absl::StrCat("the message: ", why)
                      : absl::StrCat("field ", absl::StrJoin(path_.begin(), end, "."), ": ", why)));
    KJ_UNREACHABLE;
  }
  [[noreturn]] void Refuse(std::string_view expected, const Value& got) const {
    Throw(absl::StrCat("expected ", std::string(expected), ", got ", Shown(got)));
  }
  [[noreturn]] void RefuseName(capnp::StructSchema schema) const {
    std::vector<std::string> names;
    for (auto field : schema.getFields()) names.push_back(field.getProto().getName().cStr());
    Throw(names.empty()
              ? "there is no such field, because nothing is expected here"
              : absl::StrCat("there is no such field; expected ", absl::StrJoin(names, ", ")));
  }

  // Null stands for a field's default. But an optional with another default must be able to be
  // none.
  void ReadField(const Value& in, capnp::StructSchema::Field field,
                 capnp::DynamicStruct::Builder out) {
    const bool takes_null = FormOf(field.getType()) == ValueForm::kOptional &&
                            field.getProto().getSlot().getHadExplicitDefault();
    if (in.is_null() && !takes_null) return out.clear(field);
    ReadValue(in, field, out);
  }

  void ReadValue(const Value& in, capnp::StructSchema::Field field,
                 capnp::DynamicStruct::Builder out) {
    const capnp::Type type = field.getType();
    if (type.isStruct()) {  // Also a group.
      if (!field.getProto().isGroup()) TakeRoom(type, 1);
      return ReadStruct(in, out.init(field).as<capnp::DynamicStruct>());
    }
    if (type.isList()) {
      const unsigned size = SizeOfList(in, type);
      return ReadList(in, out.init(field, size).as<capnp::DynamicList>());
    }
    if (type.isData()) {
      const std::string bytes = BytesIn(in);
      return out.set(field, capnp::Data::Reader(reinterpret_cast<const kj::byte*>(bytes.data()),
                                                bytes.size()));
    }
    if (type.isInterface()) return out.set(field, RefIn(in, type.asInterface()));
    out.set(field, ValueIn(in, type));
  }

  void ReadStruct(const Value& in, capnp::DynamicStruct::Builder out) {
    const capnp::StructSchema schema = out.getSchema();
    switch (const ValueForm form = FormOf(schema)) {
      case ValueForm::kPlain:
        if (!IsRef(schema)) return ReadFields(in, out);
        return WriteActor(ActorIn(in), out.as<schema::ActorRef>());
      case ValueForm::kOptional:
        if (in.is_null()) return;
        [[fallthrough]];
      case ValueForm::kBox: {
        const Deeper deeper(*this, 1);
        return ReadValue(in, InnerOf(schema), out);
      }
      case ValueForm::kMap:
        return ReadEntries(MapIn(in, schema), out);
      case ValueForm::kSet:
        return ReadEntries(SetIn(in, schema), out);
      case ValueForm::kTime:
      case ValueForm::kDuration:
        return WriteSpan(SpanIn(in, form), out);
    }
  }

  // The entries of a map or a set, by what their keys mean. So their order in the text changes no
  // byte, and two spellings of one key, such as "60s" and "1m", are noticed.
  struct Entry {
    std::string name;  // For the path.
    const Value* key;
    const Value* value = nullptr;
  };
  using Meaning = std::tuple<int64_t, uint64_t, absl::Duration, std::string>;
  using Entries = std::map<Meaning, Entry>;

  Entries MapIn(const Value& in, capnp::StructSchema map) {
    static const Value kTrue(true), kFalse(false);
    if (!in.is_object()) Refuse("a map, as an object", in);
    TakeRoom(EntriesOf(map).getType().asList().getElementType(), in.size());
    const capnp::Type type = Unboxed(EntryKeyOf(map).getType());
    Entries entries;
    for (const auto member : in.members()) {
      Entry entry{std::string(member.name.text()), &member.name, &member.value};
      if (type.isBool() && entry.name == "true") entry.key = &kTrue;
      if (type.isBool() && entry.name == "false") entry.key = &kFalse;
      Add(std::move(entry), type, entries);
    }
    return entries;
  }

  Entries SetIn(const Value& in, capnp::StructSchema set) {
    const capnp::Type type = Unboxed(EntryKeyOf(set).getType());
    Entries entries;
    SizeOfList(in, EntriesOf(set).getType());
    for (const Value& key : in.items()) Add({absl::StrCat(entries.size()), &key}, type, entries);
    return entries;
  }

  void Add(Entry entry, capnp::Type key_type, Entries& entries) {
    const Within within(*this, entry.name);
    const Value& key = *entry.key;
    if (!entries.emplace(MeaningOf(key, key_type), std::move(entry)).second)
      Throw(absl::StrCat("expected each key only once, got ", Shown(key), " again"));
  }

  Meaning MeaningOf(const Value& key, capnp::Type type) const {
    if (const ValueForm form = FormOf(type); IsSpan(form)) return {0, 0, SpanIn(key, form), ""};
    if (type.isData()) return {0, 0, {}, BytesIn(key)};
    if (type.isInterface() || (type.isStruct() && IsRef(type))) {
      const ActorId actor = ActorIn(key);
      return {0, actor.type, {}, std::string(actor.key)};
    }
    if (type.isStruct() || type.isList()) Throw("the schema has a struct or a list as a key");
    switch (const auto value = ValueIn(key, type); value.getType()) {
      case capnp::DynamicValue::BOOL:
        return {value.as<bool>(), 0, {}, ""};
      case capnp::DynamicValue::INT:
        return {value.as<int64_t>(), 0, {}, ""};
      case capnp::DynamicValue::UINT:
        return {0, value.as<uint64_t>(), {}, ""};
      case capnp::DynamicValue::ENUM:
        return {value.as<capnp::DynamicEnum>().getRaw(), 0, {}, ""};
      case capnp::DynamicValue::TEXT:
        return {0, 0, {}, std::string(key.text())};
      default:
        Throw("the schema has a key that is a floating-point number or Void");
    }
  }

  void ReadEntries(const Entries& entries, capnp::DynamicStruct::Builder out) {
    if (entries.empty()) return;
    const capnp::StructSchema schema = out.getSchema();
    const Deeper deeper(*this, 2);  // The list, and its elements.
    auto list =
        out.init(EntriesOf(schema), static_cast<unsigned>(entries.size())).as<capnp::DynamicList>();
    unsigned index = 0;
    for (const auto& [meaning, entry] : entries) {
      const Within within(*this, entry.name);
      auto fields = list[index++].as<capnp::DynamicStruct>();
      ReadValue(*entry.key, EntryKeyOf(schema), fields);
      if (entry.value != nullptr) ReadValue(*entry.value, EntryValueOf(schema), fields);
    }
  }

  static bool IsSpan(ValueForm form) {
    return form == ValueForm::kTime || form == ValueForm::kDuration;
  }
  // A bare number is refused, because some callers would mean seconds and others milliseconds.
  absl::Duration SpanIn(const Value& in, ValueForm form) const {
    const auto span = ParseSpan(form, in.text());
    if (!span) Refuse(ExpectedSpan(form), in);
    return *span;
  }

  void ReadList(const Value& list, capnp::DynamicList::Builder out) {
    const capnp::Type type = out.getSchema().getElementType();
    unsigned next = 0;
    for (const Value& in : list.items()) {
      const unsigned i = next++;
      const Within within(*this, absl::StrCat(i));
      if (type.isStruct()) {
        ReadStruct(in, out[i].as<capnp::DynamicStruct>());
      } else if (type.isList()) {
        const unsigned size = SizeOfList(in, type);
        ReadList(in, out.init(i, size).as<capnp::DynamicList>());
      } else if (type.isData()) {
        const std::string bytes = BytesIn(in);
        out.set(i,
                capnp::Data::Reader(reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()));
      } else if (type.isInterface()) {
        out.set(i, RefIn(in, type.asInterface()));
      } else {
        out.set(i, ValueIn(in, type));
      }
    }
  }

  // Refuses what is no list, or a list that would take too much memory.
  unsigned SizeOfList(const Value& in, capnp::Type type) {
    if (!in.is_list()) Refuse("a list", in);
    TakeRoom(type.asList().getElementType(), in.size());
    return static_cast<unsigned>(in.size());
  }

  // Only structs can be far larger than their text: {} takes the room of all its fields.
  void TakeRoom(capnp::Type type, size_t count) {
    if (!type.isStruct()) return;
    const auto layout = type.asStruct().getProto().getStruct();
    struct_bytes_ +=
        count * sizeof(capnp::word) * (layout.getDataWordCount() + layout.getPointerCount());
    if (struct_bytes_ > kCallBytesMax)
      Throw(absl::StrCat("the structs take more than the ", kCallBytesMax, " bytes of a call"));
  }

  // Reads a null, a bool, a number, a text or an enum value.
  capnp::DynamicValue::Reader ValueIn(const Value& in, capnp::Type type) const {
    switch (type.which()) {
      case Which::VOID:
        if (!in.is_null()) Refuse("null", in);
        return capnp::VOID;
      case Which::BOOL:
        if (!in.is_bool()) Refuse("true or false", in);
        return in.is_true();
      case Which::INT8:
        return Integer<int8_t>(in);
      case Which::INT16:
        return Integer<int16_t>(in);
      case Which::INT32:
        return Integer<int32_t>(in);
      case Which::INT64:
        return Integer<int64_t>(in);
      case Which::UINT8:
        return Integer<uint8_t>(in);
      case Which::UINT16:
        return Integer<uint16_t>(in);
      case Which::UINT32:
        return Integer<uint32_t>(in);
      case Which::UINT64:
        return Integer<uint64_t>(in);
      case Which::FLOAT32:
        return Number<float>(in);
      case Which::FLOAT64:
        return Number<double>(in);
      case Which::TEXT:
        // A Text keeps all digits of a service's amount or id.
        if (from_ == From::kService && in.is_number())
          return capnp::Text::Reader((digits_ = in.Spelling()).c_str());
        if (!in.is_string()) Refuse("a string", in);
        return capnp::Text::Reader(StringOf(in));
      case Which::ENUM:
        return Enumerant(in, type.asEnum());
      default:
        Throw("values of any type cannot be written in JSON");
    }
  }

  template <typename T>
  T Integer(const Value& in) const {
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
    if (const auto n = in.as_unsigned(); n && std::in_range<T>(*n)) return static_cast<T>(*n);
    if (const auto n = in.as_negative(); n && std::in_range<T>(*n)) return static_cast<T>(*n);
    Refuse(expected(), in);
  }

  template <typename T>
  double Number(const Value& in) const {
    if (in.is_number()) {
      if (std::isfinite(static_cast<T>(in.real()))) return in.real();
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

  capnp::DynamicEnum Enumerant(const Value& in, capnp::EnumSchema schema) const {
    if (in.is_string()) {
      const auto named = from_ == From::kService ? FindOfService(schema.getEnumerants(), in)
                                                 : schema.findEnumerantByName(StringOf(in));
      KJ_IF_MAYBE (found, named) return *found;
      KJ_IF_MAYBE (found, FindRenamed(schema.getEnumerants(), in)) return *found;
    }
    // As the key of a map, a number is a string.
    if (in.is_number() || (in.is_string() && absl::ascii_isdigit(*in.text().data())))
      return {schema, Integer<uint16_t>(in)};
    std::vector<std::string> names;
    for (auto one : schema.getEnumerants()) names.push_back(one.getProto().getName().cStr());
    Refuse(absl::StrCat("one of ", absl::StrJoin(names, ", ")), in);
  }

  std::string BytesIn(const Value& in) const {
    std::string out;
    if (!in.is_string() || !absl::Base64Unescape(std::string(in.text()), &out)) {
      Refuse("a string in base64", in);
    }
    return out;
  }

  static bool IsRef(capnp::Type type) {
    return type.asStruct().getProto().getId() == capnp::typeId<schema::ActorRef>();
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
  capnp::DynamicCapability::Client RefIn(const Value& in, capnp::InterfaceSchema schema) const {
    if (in.is_null())
      return capnp::Capability::Client(nullptr).castAs<capnp::DynamicCapability>(schema);
    return ReferTo(Share(refs_), ActorIn(in), {}).castAs<capnp::DynamicCapability>(schema);
  }

  const From from_;
  const kj::Own<CallOrigin>& refs_;
  const ClusterState& map_;
  const std::function<bool(uint64_t)>& hides_;
  mutable std::string digits_;     // Of the last number that was read as a Text.
  std::vector<std::string> path_;  // See Within.
  size_t secret_depth_ = 0;  // The size of `path_` at the secret field that is being read, or 0.
  size_t depth_ = 0;         // See Deeper.
  size_t struct_bytes_ = 0;  // See TakeRoom().
};

void RequireJson(const JsonDocument& document) {
  if (!document.ok()) Throw(Failed("this is not valid JSON: " + document.error()));
}

}  // namespace

void FromJson(std::string_view json, capnp::DynamicStruct::Builder out,
              const kj::Own<CallOrigin>& refs, const ClusterState& map,
              const std::function<bool(uint64_t)>& hides) {
  // A large text of the wrong shape is mostly wrong from its start, and need not be parsed whole.
  if (json.size() > kLargeJsonBytes && std::ranges::count(json, ',') > kManyValues) {
    const JsonDocument start(json, kValuesOfStart);
    capnp::MallocMessageBuilder ignored;
    if (!start.partial_root().is_null()) {
      JsonReader(JsonReader::From::kCaller, refs, map, hides)
          .ReadFields(start.partial_root(),
                      ignored.initRoot<capnp::DynamicStruct>(out.getSchema()));
    }
  }
  const JsonDocument document(json);
  RequireJson(document);
  JsonReader(JsonReader::From::kCaller, refs, map, hides).ReadFields(document.root(), out);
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
  const auto take = [&](const auto& fill) {
    capnp::MallocMessageBuilder message(64);
    fill(message.initRoot<capnp::DynamicStruct>(schema));
    read(message.getRoot<capnp::AnyPointer>().asReader());
  };
  if (root == JsonRoot::kObject)
    return take([&](auto out) { reader.ReadFields(document.root(), out); });
  if (!document.root().is_list())
    Throw(Failed("the message: expected a list, got " + Quoted(document.root())));
  size_t index = 0;
  for (const Value& item : document.root().items())
    take([&](auto out) { reader.ReadItem(index++, item, out); });
}

}  // namespace troupe
