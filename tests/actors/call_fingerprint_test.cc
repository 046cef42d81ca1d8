// Tests of CallFingerprint and KnownFields. The properties are checked on generated schemas, on the
// changes of them that docs/guide/schemas.md allows, and on generated values.
#include "troupe/actors/calls/call_fingerprint.h"

#include <capnp/dynamic.h>
#include <capnp/message.h>
#include <capnp/schema-parser.h>
#include <capnp/serialize-text.h>
#include <capnp/serialize.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <kj/filesystem.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/known_fields.h"

namespace troupe {
namespace {

// The struct P of some declarations.
class ParsedParams {
 public:
  explicit ParsedParams(const std::string& declarations) {
    static constexpr char kHead[] = R"(@0xd0c1f2b3a4958678;
      struct Map @0xe8a1c5d27b3f6001 (Key, Value) {
        entries @0 :List(Entry);
        struct Entry @0xe8a1c5d27b3f6002 { key @0 :Key; value @1 :Value; }
      }
    )";  // As in troupe.capnp.
    directory_->openFile(kj::Path("a.capnp"), kj::WriteMode::CREATE)
        ->writeAll((kHead + declarations).c_str());
    schema_ = parser_.parseFromDirectory(*directory_, kj::Path("a.capnp"), nullptr)
                  .getNested("P")
                  .asStruct();
  }

  // A small first segment spreads the message over several.
  Payload Encode(const std::string& value, unsigned first_segment_words = 1024) const {
    capnp::MallocMessageBuilder message(first_segment_words);
    capnp::TextCodec().decode(value.c_str(), message.initRoot<capnp::DynamicStruct>(schema_));
    return Payload::Own(capnp::messageToFlatArray(message));
  }
  uint64_t Of(const Payload& params) const { return FingerprintOf(1, 2, params, schema_); }
  uint64_t Of(const std::string& value) const { return Of(Encode(value)); }
  std::string Unknown(const Payload& params) const {
    return KnownFields(schema_).FindUnknown(params).value_or("");
  }
  capnp::StructSchema schema() const { return schema_; }

 private:
  kj::Own<kj::Directory> directory_ = kj::newInMemoryDirectory(kj::nullClock());
  capnp::SchemaParser parser_;
  capnp::StructSchema schema_;
};

template <typename Type>
struct MadeField {
  Type type;
  bool has_default = false;  // The default is then the value with the number 1.
  bool is_grouped = false;
};

struct MadeType {
  enum Kind { kBool, kByte, kLong, kEnum, kText, kData, kList, kMap, kStruct } kind = kBool;
  using Field = MadeField<MadeType>;
  std::vector<Field> inner = {};  // The fields of a struct, or the element of a list or map.
  int id = 0;                     // Of a struct.
  bool is_union = false;
};

// Scalars are numbered, and the number 0 is the empty or zero value. Others have parts.
struct MadeValue {
  int number = 0;  // For a union, its member.
  std::vector<MadeValue> parts = {};

  std::string Meaning() const {
    std::string out = absl::StrCat(number, "(");
    for (const MadeValue& part : parts) out += part.Meaning();
    return out + ")";
  }
};

class Maker {
 public:
  explicit Maker(uint64_t seed) : random_(seed) {}
  int Below(size_t count) { return static_cast<int>(random_() % count); }

  MadeType Struct(int depth) {
    MadeType out{MadeType::kStruct, {}, ++structs_};
    for (int i = Below(3); i >= 0; --i) out.inner.push_back(Field(depth));
    out.is_union = out.inner.size() > 1 && Below(4) == 0;
    return out;
  }

  // Adds fields, and moves others into groups. Declare() does the renaming.
  void Change(MadeType& type) {
    for (MadeType::Field& field : type.inner) {
      Change(field.type);
      field.is_grouped |= type.kind == MadeType::kStruct && Below(4) == 0;
    }
    if (type.kind != MadeType::kStruct) return;
    for (int i = Below(3); i > 0; --i) type.inner.push_back(Field(1));
  }

  MadeValue Value(const MadeType& type) {
    MadeValue out;
    if (type.kind < MadeType::kList) return {Below(type.kind == MadeType::kBool ? 2 : 3)};
    if (type.kind != MadeType::kStruct) {
      for (int i = Below(3); i > 0; --i) out.parts.push_back(Value(type.inner[0].type));
    } else if (type.is_union) {
      out.number = Below(type.inner.size());
      out.parts.push_back(Value(type.inner[out.number].type));
    } else {
      for (const MadeType::Field& field : type.inner) out.parts.push_back(Value(field.type));
    }
    return out;
  }

  // Writes a value in one of its encodings. Fields that it lacks have their defaults, and each
  // default is left out or written by chance.
  std::string Write(const MadeType& type, const MadeValue& value, const std::string& prefix) {
    if (type.kind < MadeType::kList) return Scalar(type.kind, value.number);
    std::vector<std::string> parts;
    if (type.kind != MadeType::kStruct) {
      for (const MadeValue& part : value.parts) {
        const std::string one = Write(type.inner[0].type, part, prefix);
        const std::string entry = absl::StrCat("(key = \"", parts.size(), "\", value = ", one, ")");
        parts.push_back(type.kind == MadeType::kMap ? entry : one);
      }
      if (type.kind == MadeType::kList) return "[" + absl::StrJoin(parts, ", ") + "]";
      std::shuffle(parts.begin(), parts.end(), random_);
      return "(entries = [" + absl::StrJoin(parts, ", ") + "])";
    }
    for (size_t i = 0; i < type.inner.size(); ++i) {
      const MadeType::Field& field = type.inner[i];
      if (type.is_union && i != static_cast<size_t>(value.number)) continue;
      const MadeValue usual{field.has_default};
      const size_t at = type.is_union ? 0 : i;
      const MadeValue& part = at < value.parts.size() ? value.parts[at] : usual;
      if (!type.is_union && part.Meaning() == usual.Meaning() && Below(2) == 0) continue;
      const std::string one = absl::StrCat(prefix, i, " = ", Write(field.type, part, prefix));
      parts.push_back(field.is_grouped ? absl::StrCat("g", i, " = (", one, ")") : one);
    }
    std::shuffle(parts.begin(), parts.end(), random_);
    return "(" + absl::StrJoin(parts, ", ") + ")";
  }

  // The names of the fields begin with `prefix`.
  static std::string Declare(const MadeType& root, const std::string& prefix) {
    std::string out = "enum E { x @0; y @1; z @2; }\n";
    const std::string name = NameOf(root, prefix, out);
    return absl::StrReplaceAll(out, {{"struct " + name + " ", "struct P "}});
  }

 private:
  MadeType::Field Field(int depth) {
    MadeType type{static_cast<MadeType::Kind>(Below(depth > 0 ? 9 : 6))};
    if (type.kind == MadeType::kStruct) type = Struct(depth - 1);
    if (type.kind == MadeType::kList) type.inner.push_back({Field(depth - 1).type});
    if (type.kind == MadeType::kMap) type.inner.push_back({Struct(depth - 1)});
    return {type, type.kind < MadeType::kList && Below(3) == 0};
  }

  static std::string Scalar(MadeType::Kind kind, int number) {
    static constexpr const char* kValues[][3] = {
        {"false", "true", ""},      {"0", "7", "1"},
        {"0", "7", "-4294967296"},  {"x", "y", "z"},
        {"\"\"", "\"a\"", "\"b\""}, {"\"\"", "0x\"00\"", "0x\"00 00\""}};
    return kValues[kind][number];
  }

  static std::string NameOf(const MadeType& type, const std::string& prefix, std::string& out) {
    static constexpr const char* kNames[] = {"Bool", "UInt8", "Int64", "E", "Text", "Data"};
    if (type.kind < MadeType::kList) return kNames[type.kind];
    if (type.kind != MadeType::kStruct) {
      return absl::StrCat(type.kind == MadeType::kList ? "List(" : "Map(Text, ",
                          NameOf(type.inner[0].type, prefix, out), ")");
    }
    std::string fields;
    for (size_t i = 0; i < type.inner.size(); ++i) {
      const MadeType::Field& field = type.inner[i];
      const std::string one =
          absl::StrCat(prefix, i, " @", i, " :", NameOf(field.type, prefix, out),
                       field.has_default ? " = " + Scalar(field.type.kind, 1) : "", "; ");
      fields += field.is_grouped ? absl::StrCat("g", i, " :group { ", one, "} ") : one;
    }
    std::string name = absl::StrCat("S", prefix, type.id);
    absl::StrAppend(&out, "struct ", name, " { ",
                    type.is_union ? "union { " + fields + "}" : fields, " }\n");
    return name;
  }

  std::mt19937_64 random_;
  int structs_ = 0;
};

constexpr uint64_t kMadeSchemas = 300;

TEST(CallFingerprint, IsTheSameAfterEveryAllowedChangeAndInEveryEncoding) {
  for (uint64_t seed = 1; seed <= kMadeSchemas; ++seed) {
    Maker make(seed);
    const MadeType older = make.Struct(3);
    MadeType newer = older;
    make.Change(newer);
    SCOPED_TRACE(Maker::Declare(older, "a") + "\n" + Maker::Declare(newer, "b"));
    const ParsedParams before(Maker::Declare(older, "a")), after(Maker::Declare(newer, "b"));
    for (int i = 0; i < 10; ++i) {
      const MadeValue value = make.Value(older);
      const std::string first = make.Write(older, value, "a");
      const std::string retry = make.Write(newer, value, "b");
      const uint64_t expected = before.Of(first);
      ASSERT_EQ(after.Of(after.Encode(retry, 8)), expected) << first << "\n" << retry;
      ASSERT_EQ(after.Of(before.Encode(first)), expected) << first;
      ASSERT_EQ(after.Unknown(before.Encode(first)) + after.Unknown(after.Encode(retry)), "");
    }
  }
}

TEST(CallFingerprint, DiffersForDifferentValues) {
  for (uint64_t seed = 1; seed <= kMadeSchemas; ++seed) {
    Maker make(seed);
    const MadeType type = make.Struct(3);
    const ParsedParams params(Maker::Declare(type, "a"));
    std::map<uint64_t, std::string> meanings;
    for (int i = 0; i < 40; ++i) {
      const MadeValue value = make.Value(type);
      const std::string text = make.Write(type, value, "a");
      ASSERT_EQ(meanings.emplace(params.Of(text), value.Meaning()).first->second, value.Meaning())
          << Maker::Declare(type, "a") << text;
    }
  }
}

TEST(CallFingerprint, CountsZerosAtTheEndOfAList) {
  const ParsedParams params("struct P { seats @0 :List(UInt32); }");
  EXPECT_NE(params.Of("(seats = [7])"), params.Of("(seats = [7, 0])"));
  EXPECT_NE(params.Of("(seats = [7, 0])"), params.Of("(seats = [0, 7])"));
  EXPECT_NE(params.Of("(seats = [0])"), params.Of("()"));
}

TEST(CallFingerprint, StaysIfAListOfValuesBecomesOneOfStructs) {
  const ParsedParams values("struct P { a @0 :List(UInt8); b @1 :List(Int32); c @2 :List(Text); }");
  const ParsedParams structs(R"(struct P { a @0 :List(A); b @1 :List(B); c @2 :List(C); }
      struct A { v @0 :UInt8; w @1 :Text; } struct B { v @0 :Int32; w @1 :Int64; }
      struct C { v @0 :Text; w @1 :Bool; })");
  EXPECT_EQ(values.Of(R"((a = [1, 0], b = [-5], c = ["x", ""]))"),
            structs.Of(R"((a = [(v = 1), ()], b = [(v = -5)], c = [(v = "x"), (v = "")]))"));
  EXPECT_EQ(values.Unknown(structs.Encode("(a = [(v = 1)], b = [(v = -5)])")), "");
  EXPECT_NE(values.Unknown(structs.Encode("(b = [(w = 1)])")), "");
}

TEST(CallFingerprint, RecognizesWhatEachFormatLevelHasStored) {
  const ParsedParams params("struct P { cents @0 :Int64; note @1 :Text; }");
  const Payload message = params.Encode(R"((cents = 900, note = "rent"))");
  const CallFingerprint call(1, 2, message, params.schema());
  EXPECT_EQ(call.AtLevel(1), ArgumentHash(1, 2, message));
  EXPECT_EQ(call.AtLevel(2), 16719662214322654096u) << "it is stored, so it must never change";
  EXPECT_TRUE(call.Matches(call.AtLevel(1)) && call.Matches(call.AtLevel(2)));
  const CallFingerprint other(1, 3, message, params.schema());
  EXPECT_FALSE(other.Matches(call.AtLevel(1)) || other.Matches(call.AtLevel(2)));
}

TEST(CallFingerprint, OfAMalformedMessageIsThatOfItsBytes) {
  static constexpr uint64_t kWords[] = {uint64_t{1} << 32, uint64_t{1} << 48 | 400};
  const Payload broken(nullptr, {reinterpret_cast<const capnp::word*>(kWords), 2});
  const ParsedParams params("struct P { note @0 :Text; }");
  EXPECT_EQ(params.Of(broken), ArgumentHash(1, 2, broken));
  EXPECT_EQ(params.Unknown(broken), "");
}

TEST(KnownFields, FindEveryValueThatTheOlderProgramWouldDrop) {
  const ParsedParams older(
      R"(struct P { cents @0 :UInt32; items @1 :List(Item); color @2 :Color = blue; }
      struct Item { union { a @0 :Void; b @1 :Text; } } enum Color { red @0; blue @1; })");
  const ParsedParams newer(
      R"(struct P { cents @0 :UInt32; items @1 :List(Item); color @2 :Color = blue;
        dry @3 :Bool; on @4 :Bool = true; far @5 :Int64; note @6 :Text; more @7 :Item; }
      struct Item { union { a @0 :Void; b @1 :Text; c @2 :Void; } size @3 :UInt8; }
      enum Color { red @0; blue @1; green @2; })");
  const auto unknown = [&](const char* value) { return older.Unknown(newer.Encode(value)); };
  EXPECT_EQ(unknown(R"((cents = 9, items = [(b = "x")], color = red, note = "", more = ()))"), "");
  for (const char* value :
       {"(dry = true)", "(on = false)", "(far = 1)", "(note = \"x\")", "(more = (size = 1))"})
    EXPECT_EQ(unknown(value), "a field of `P`") << value;
  EXPECT_EQ(unknown("(items = [(), (size = 1)])"), "a field of `Item`");
  EXPECT_EQ(unknown("(items = [(c = void)])"), "a member of a union of `Item`");
  EXPECT_EQ(unknown("(color = green)"), "an enumerant of `Color`");
}

}  // namespace
}  // namespace troupe
