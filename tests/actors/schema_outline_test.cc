// Tests of SchemaOutline: two versions of a schema fit if programs with one can read messages of
// the other. Otherwise the error names what differs. Also tests UnknownFields, which reads them.
#include "troupe/actors/schemas/schema_outline.h"

#include <capnp/dynamic.h>
#include <capnp/message.h>
#include <capnp/schema-parser.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <kj/filesystem.h>

#include <cstring>
#include <string>

#include "absl/strings/str_replace.h"
#include "troupe/actors/schemas/unknown_fields.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/outline.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

capnp::ParsedSchema ParseDeclarations(capnp::SchemaParser& parser,
                                      const std::string& declarations) {
  static constexpr char kId[] =
      "@0xd0c1f2b3a4958677;\n"
      "annotation renamed @0xd3b8e61f7a4c902c (*) :Text;\n";  // As in troupe.capnp.
  auto directory = kj::newInMemoryDirectory(kj::nullClock());
  directory->openFile(kj::Path("a.capnp"), kj::WriteMode::CREATE)
      ->writeAll((kId + declarations).c_str());
  return parser.parseFromDirectory(*directory, kj::Path("a.capnp"), nullptr);
}

std::string Outline(const std::string& declarations,
                    const std::map<std::string, std::string>& maps = {}, uint32_t version = 0) {
  capnp::SchemaParser parser;
  const auto file = ParseDeclarations(parser, declarations);
  std::map<std::string, capnp::StructSchema> stored;
  std::optional<capnp::StructSchema> state;
  for (auto nested : file.getProto().getNestedNodes()) {
    const auto name = nested.getName();
    if (name == "V") stored["values"] = file.getNested(name).asStruct();
    if (name.startsWith("S")) state = file.getNested(name).asStruct();
  }
  return OutlineOfType(file.getNested("A").asInterface(), state, stored, maps, version);
}

std::string FindConflict(const std::string& older, const std::string& newer) {
  const auto both = MergeOutlines(older, newer);
  if (both.ok()) {
    EXPECT_EQ(MergeOutlines(*both, newer), both);
    EXPECT_EQ(MergeOutlines(older, *both), both);
  }
  return std::string(both.status().message());
}

// Returns the conflict between two versions of a schema, or "" if they fit. Also checks that the
// result does not depend on which version comes first.
std::string Conflict(const std::string& one, const std::string& other) {
  const std::string a = Outline(one), b = Outline(other);
  EXPECT_EQ(FindConflict(a, a), "");
  EXPECT_EQ(FindConflict(a, b).empty(), FindConflict(b, a).empty());
  return FindConflict(a, b);
}

constexpr char kState[] =
    "struct S { sum @0 :Int64; kind @1 :Kind; } enum Kind { red @0; blue @1; }";
constexpr char kMethods[] = R"(
  interface A {
    deposit @0 (amount :UInt64, by :Text) -> (balance :UInt64);
    withdraw @1 (amount :UInt64) -> (balance :UInt64);
  }
)";
const std::string kFirst = std::string(kMethods) + kState;

TEST(SchemaOutline, OfAVersionWithMoreFits) {
  EXPECT_THAT(Conflict(kFirst, R"(
    interface A {
      deposit @0 (amount :UInt64, by :Text, note :Text) -> (balance :UInt64, more :Kind);
      withdraw @1 (amount :UInt64) -> (balance :UInt64);
      close @2 () -> (rest :S);
    }
    struct S { sum @0 :Int64; kind @1 :Kind; last @2 :List(Kind); }
    enum Kind { red @0; blue @1; green @2; }
  )"),
              IsEmpty());
}

TEST(SchemaOutline, MayHaveNewNamesThatAreDeclaredAndMarkWhatIsNoLongerUsed) {
  EXPECT_THAT(Conflict(kFirst, R"(
    interface A {
      payIn @0 (units :UInt64 $renamed("amount"), by :Text) -> (balance :UInt64) $renamed("deposit");
      obsoleteWithdraw @1 (amount :UInt64) -> (balance :UInt64);
    }
    struct S { total @0 :Int64 $renamed("all, sum"); kind @1 :Kind; }
    enum Kind { crimson @0 $renamed("red"); blue @1; }
  )"),
              IsEmpty());
}

TEST(SchemaOutline, TellsANewNameThatIsNotDeclared) {
  for (const auto& [name, other] : {std::pair{"sum @", "credit @"},
                                    {"by :", "note :"},
                                    {"balance :", "fee :"},
                                    {"red @", "green @"},
                                    {"deposit @", "burn @"}}) {
    const std::string old(name, std::strlen(name) - 2);
    EXPECT_THAT(Conflict(kFirst, absl::StrReplaceAll(kFirst, {{name, other}})),
                HasSubstr("write $Troupe.renamed(\"" + old + "\")"));
  }
  EXPECT_NE(Conflict(kFirst, absl::StrReplaceAll(
                                 kFirst, {{"sum @0 :Int64", "credit @0 :Int64 $renamed(\"x\")"}})),
            "");
}

std::string WithField(const std::string& field) {
  return Outline("interface A {} struct S { " + field + "; }");
}

TEST(SchemaOutline, RemembersEachNameOfAField) {
  const std::string a = WithField("a @0 :Text"), b = WithField("b @0 :Text $renamed(\"a\")");
  std::string cluster = a;
  for (const std::string& next :
       {b, a, WithField("b @0 :Text"), WithField("c @0 :Text $renamed(\"b\")"), a}) {
    ASSERT_EQ(FindConflict(cluster, next), "") << next;
    cluster = MergeOutlines(cluster, next).value();
    EXPECT_EQ(FindConflict(a, cluster), "");
    EXPECT_NE(FindConflict(cluster, WithField("d @0 :Text")), "");
  }
}

TEST(SchemaOutline, OfTheFirstReleaseFitsFieldsThatWereRenamedSince) {
  const std::string released = "r #0 state\ns S\nf 0 a 12 0 -\n", b = WithField("b @0 :Text");
  ASSERT_EQ(FindConflict(released, b), "");
  const std::string cluster = MergeOutlines(released, b).value();
  EXPECT_EQ(FindConflict(cluster, released), "");
  EXPECT_NE(FindConflict(cluster, WithField("c @0 :Text")), "");
}

TEST(SchemaOutline, ComparesWhatIsStoredUnderItsIdWithoutRankingIt) {
  const auto with = [](const std::string& fields) {
    capnp::SchemaParser parser;
    const auto file = ParseDeclarations(parser, "interface A {} struct Quote {" + fields + "}");
    return OutlineOfType(file.getNested("A").asInterface(), {}, {}, {}, 0,
                         {file.getNested("Quote")});
  };
  const std::string first = with("cents @0 :UInt32;");
  EXPECT_THAT(FindConflict(first, with("cents @0 :UInt64;")),
              HasSubstr("`cents`, field 0 of Quote, has another type"));
  EXPECT_EQ(FindConflict(first, with("cents @0 :UInt32; count @1 :UInt32;")), "");
  const std::string without = Outline("interface A {}");
  EXPECT_NE(FindConflict(MergeOutlines(first, without).value(), with("cents @0 :Text;")), "");
  EXPECT_EQ(RankOf(first), RankOf(without));
}

TEST(SchemaOutline, TellsMethodsThatHaveChangedPlaces) {
  EXPECT_THAT(Conflict(kFirst, std::string(R"(
    interface A {
      withdraw @0 (amount :UInt64) -> (balance :UInt64);
      deposit @1 (amount :UInt64, by :Text) -> (balance :UInt64);
    }
  )") + kState),
              HasSubstr("`deposit` is method 0 of A in the one and method 1 in the other"));
  EXPECT_THAT(Conflict(kFirst, std::string(R"(
    interface A {
      deposit @0 (amount :UInt64, by :Text) -> (balance :UInt64);
      burn @1 (amount :UInt64) -> (balance :UInt64);
    }
  )") + kState),
              HasSubstr("method 1 of A is `withdraw` in the one and `burn` in the other"));
}

TEST(SchemaOutline, TellsFieldsThatHaveChangedPlacesOrTypes) {
  const std::string methods = kMethods;
  EXPECT_THAT(Conflict(kFirst, methods + "struct S { kind @0 :Kind; sum @1 :Int64; } "
                                         "enum Kind { red @0; blue @1; }"),
              HasSubstr("`sum` is field 0 of S in the one and field 1 in the other"));
  EXPECT_THAT(Conflict(kFirst, methods + "struct S { sum @0 :Text; kind @1 :Kind; } "
                                         "enum Kind { red @0; blue @1; }"),
              HasSubstr("`sum`, field 0 of S, has another type in the one than in the other"));
  EXPECT_THAT(Conflict(kFirst, methods + "struct S { sum @0 :Int64; kind @1 :Kind; } "
                                         "enum Kind { blue @0; red @1; }"),
              HasSubstr("`red` is enumerant 0 of Kind"));
  EXPECT_THAT(Conflict(kFirst, std::string(R"(
    interface A {
      deposit @0 (by :Text, amount :UInt64) -> (balance :UInt64);
      withdraw @1 (amount :UInt64) -> (balance :UInt64);
    }
  )") + kState),
              AllOf(HasSubstr("`amount` is field 0 of "), HasSubstr("field 1 in the other")));
}

TEST(SchemaOutline, TakesTypeParametersForWhatTheyAre) {
  const std::string box = "struct Box(T) { in @0 :T; all @1 :List(Text); } struct S {}";
  EXPECT_THAT(Conflict("interface A { put @0 (a :Box(Text)); }" + box,
                       "interface A { put @0 (a :Box(Text)); get @1 () -> (a :Box(S)); }" + box),
              IsEmpty());
}

// Like Conflict(), for schemas without methods.
std::string StateConflict(const std::string& one, const std::string& other) {
  return Conflict("interface A {}" + one, "interface A {}" + other);
}

TEST(SchemaOutline, TellsOtherDefaultValues) {
  const auto field = [](const std::string& text) { return "struct S { a @0 :" + text + "; }"; };
  for (const auto& [one, other] : {std::pair{"UInt64", "UInt64 = 5"},
                                   {"Bool = true", "Bool"},
                                   {"Float64 = 1.5", "Float64 = 2.5"},
                                   {"Text = \"a\"", "Text = \"b\""},
                                   {"List(UInt8) = [1]", "List(UInt8)"}}) {
    EXPECT_THAT(StateConflict(field(one), field(other)),
                HasSubstr("`a`, field 0 of S, has another default value"))
        << one;
  }
  EXPECT_EQ(StateConflict(field("UInt64"), field("UInt64 = 0")), "");
  EXPECT_EQ(StateConflict(field("Text"), field("Text = \"\"")), "");
  EXPECT_EQ(StateConflict(field("P = (x = 1)") + "struct P { x @0 :Int8; }",
                          field("P = (x = 1)") + "struct P { x @0 :Int8; y @1 :Text; }"),
            "");
}

TEST(SchemaOutline, TellsFieldsThatEnterOrLeaveAUnion) {
  const std::string both = "struct S { a @0 :Text; b @1 :Text; }";
  EXPECT_THAT(StateConflict(both, "struct S { union { a @0 :Text; b @1 :Text; } }"),
              HasSubstr("`b`, field 1 of S, has another place among the unions"));
  EXPECT_EQ(StateConflict(both, "struct S { a @0 :Text; union { b @1 :Text; c @2 :Void; } }"), "");
  EXPECT_EQ(StateConflict(both, "struct S { g :group { a @0 :Text; b @1 :Text; } }"), "");
  EXPECT_EQ(StateConflict("struct S { union { a @0 :Text; b @1 :Void; } }",
                          "struct S { union { a @0 :Text; b @1 :Void; c @2 :Int8; } }"),
            "");
  EXPECT_NE(StateConflict("struct S { union { a @0 :Void; b @1 :Void; c @2 :Void; } }",
                          "struct S { union { a @0 :Void; b @1 :Void; } c @2 :Void; }"),
            "");
}

TEST(SchemaOutline, TellsFieldsThatChangePlacesOnTheirWayIntoAGroup) {
  const std::string plain = "struct S { net @0 :Int8; tax @1 :Int8; }";
  EXPECT_THAT(StateConflict(plain, "struct S { g :group { tax @0 :Int8; net @1 :Int8; } }"),
              HasSubstr("`net` is field 0 of S in the one and field 1"));
  EXPECT_EQ(
      StateConflict(plain, "struct S { net @0 :Int8; tax @1 :Int8; g :group { net @2 :Int8; } }"),
      "");
}

TEST(SchemaOutline, KeepsEqualNamesInOtherGroupsApart) {
  const std::string card = "struct S { card :group { id @0 :Text; } }";
  EXPECT_EQ(StateConflict(card,
                          "struct S { card :group { no @0 :Text $renamed(\"id\"); } bank :group { "
                          "id @1 :Text; } }"),
            "");
  const auto state = [](const std::string& text) { return Outline("interface A {}" + text); };
  const std::string dropped = MergeOutlines(state(card), state("struct S {}")).value();
  EXPECT_NE(FindConflict(dropped, state("struct S { bank :group { id @0 :Text; } }")), "");
}

TEST(SchemaOutline, RenamesTheFieldsOfAGroupWithIt) {
  const std::string card = "struct S { card :group { id @0 :Text; at :group { day @1 :Int8; } } }";
  const std::string fields = "{ id @0 :Text; at :group { day @1 :Int8; } } }";
  EXPECT_NE(StateConflict(card, "struct S { bank :group " + fields), "");
  EXPECT_EQ(StateConflict(card, "struct S { bank :group $renamed(\"card\") " + fields), "");
}

TEST(SchemaOutline, TellsTextFromDataAndANameFromOneThatContainsIt) {
  EXPECT_NE(StateConflict("struct S { a @0 :Text; }", "struct S { a @0 :Data; }"), "");
  EXPECT_NE(Conflict("interface A { lock @0 (); }", "interface A { unlock @0 (); }"), "");
}

TEST(SchemaOutline, TellsTheArgumentsOfGenerics) {
  const std::string types =
      "struct Box(T) { in @0 :T; } struct P { x @0 :Int8; } struct Q { x @0 :Text; }";
  const std::string first = "struct S { a @0 :Box(Text); b @1 :Box(P); }" + types;
  EXPECT_THAT(StateConflict(first, "struct S { a @0 :Box(Text); b @1 :Box(Text); }" + types),
              HasSubstr("`in`, field 0 of Box, has another type"));
  EXPECT_THAT(StateConflict(first, "struct S { a @0 :Box(Text); b @1 :Box(Q); }" + types),
              HasSubstr("`x`, field 0 of Q, has another type"));
  EXPECT_EQ(StateConflict(first, "struct S { a @0 :Box; b @1 :Box(P); }" + types), "");
}

TEST(SchemaOutline, ComparesTheStateAndStoredValuesWhateverTheirNames) {
  EXPECT_THAT(
      StateConflict("struct S { sum @0 :Int64; }", "struct S2 { debt @0 :Int64; sum @1 :Int64; }"),
      HasSubstr("`sum` is field 0 of S2"));
  EXPECT_THAT(StateConflict("struct V { a @0 :Int64; }", "struct V { a @0 :Text; }"),
              HasSubstr("`a`, field 0 of V"));
}

TEST(SchemaOutline, LetsAListBecomeOneOfStructsThatBeginWithItsValues) {
  const std::string texts = "struct S { a @0 :List(Text); }";
  const std::string structs = "struct S { a @0 :List(P); }";
  EXPECT_EQ(StateConflict(texts, structs + "struct P { t @0 :Text; n @1 :Int8; }"), "");
  EXPECT_NE(StateConflict(texts, structs + "struct P { n @0 :Int8; t @1 :Text; }"), "");
}

TEST(SchemaOutline, RemembersWhatAVersionInBetweenLacks) {
  const auto state = [](const std::string& fields) {
    return Outline("interface A {} struct S { next @0 :S; " + fields + " }");
  };
  const std::string dropped = MergeOutlines(state("a @1 :Text;"), state("")).value();
  EXPECT_THAT(FindConflict(dropped, state("b @1 :Text;")), HasSubstr("is `a` in the one and `b`"));
  EXPECT_EQ(FindConflict(dropped, state("a @1 :Text; b @2 :Text;")), "");
  const std::string any = MergeOutlines(state("a @1 :Text;"), state("a @1 :AnyPointer;")).value();
  EXPECT_THAT(FindConflict(any, state("a @1 :S;")), HasSubstr("has another type"));
}

// The ids and fields are those of troupe.capnp, which these schemas cannot import.
const std::string kBuiltIn = R"(
  struct Map @0xe8a1c5d27b3f6001 (K, V) { entries @0 :List(E); struct E { key @0 :K; value @1 :V; } }
  struct Keys @0xe8a1c5d27b3f6003 (K) { entries @0 :List(E); struct E { key @0 :K; } }
  struct Optional @0xe8a1c5d27b3f6005 (V) { union { none @0 :Void; some @1 :V; } }
  struct Time @0xe8a1c5d27b3f6006 { seconds @0 :Int64; nanoseconds @1 :UInt32; }
  struct Duration @0xe8a1c5d27b3f6007 { seconds @0 :Int64; nanoseconds @1 :UInt32; }
  annotation boxed @0xd3b8e61f7a4c9026 (struct) :Void;
  struct Narrow $boxed { value @0 :Int32; }
  struct Wide $boxed { value @0 :Int64; }
)";

TEST(SchemaOutline, TellsTypesWithTheSameFieldsButAnotherMeaning) {
  const auto conflict = [](const std::string& one, const std::string& other) {
    const std::string start = kBuiltIn + R"(
      struct Micros { count @0 :Int64; }
      struct Grown { count @0 :Int64; unit @1 :Text; }
      interface A {}
      struct S { seen @0 :)";
    return Conflict(start + one + "; }", start + other + "; }");
  };
  for (const auto& [one, other] :
       std::map<std::string, std::string>{{"Time", "Duration"},
                                          {"Micros", "Time"},
                                          {"List(Int64)", "List(Time)"},
                                          {"Keys(Text)", "Map(Text, Text)"},
                                          {"Wide", "Optional(Wide)"},
                                          {"Optional(Time)", "Optional(Duration)"},
                                          {"Map(Text, Narrow)", "Map(Text, Wide)"},
                                          {"Keys(Data)", "Keys(Text)"}}) {
    EXPECT_THAT(conflict(one, other),
                AllOf(HasSubstr("`seen`, field 0 of S"), HasSubstr("has another type")))
        << one;
  }
  EXPECT_EQ(conflict("Map(Time, Wide)", "Map(Time, Grown)"), "");
  EXPECT_EQ(conflict("List(Int64)", "List(Wide)"), "");
}

TEST(SchemaOutline, IsBoundedAndNeverTrusted) {
  std::string many = "interface A {}\nstruct S {\n";
  for (int i = 0; i < 6000; ++i) {
    many += "field" + std::to_string(i) + " @" + std::to_string(i) + " :Text;\n";
  }
  const std::string outline = Outline(many + "}");
  EXPECT_LE(outline.size(), kOutlineBytesMax / 2);
  EXPECT_TRUE(outline.ends_with('\n'));
  for (const char* text :
       {"", "r", "r #7 state", "r #0 state\ns S\nf 99999999999 a 1 - -", "f 0 a 1 - -\n",
        "r #0 state\ns S\nf 0 a *,#,**#0 - -", "r * state", "r #0 state\ne E\nf 0 a , - -"}) {
    MergeOutlines(text, outline).IgnoreError();
    MergeOutlines(outline, text).IgnoreError();
  }
  // Each struct of one ring meets each of the other.
  const auto ring = [](int size) {
    std::string text = "r #0 state\n";
    for (int i = 1; i <= size; ++i) text += "s S\nf 0 a #" + std::to_string(i % size) + " - -\n";
    return text;
  };
  EXPECT_THAT(FindConflict(ring(1000), ring(1001)), HasSubstr("together have an outline of more"));
}

std::string WithMaps(const std::map<std::string, std::string>& maps) {
  return Outline("interface A {}", maps);
}

TEST(SchemaOutline, TellsAMapThatIsRenamedOrHasOtherTypes) {
  const std::string first = WithMaps({{"scores", "si"}});
  EXPECT_THAT(FindConflict(first, WithMaps({{"points", "si"}})),
              HasSubstr("the map \"scores\" of the one is missing in the other, which has the new "
                        "map \"points\""));
  EXPECT_THAT(FindConflict(first, WithMaps({{"scores", "Dsi"}})), HasSubstr("another class"));
  EXPECT_EQ(FindConflict(first, WithMaps({{"scores", ""}})), "");
}

TEST(SchemaOutline, LetsMapsComeAndGoOneUpdateAfterAnother) {
  std::string cluster;
  for (const std::string names : {"a", "ab", "a", "ab", "b", "bc", "a"}) {
    std::map<std::string, std::string> maps;
    for (char name : names) maps[{name}] = "ss";
    ASSERT_EQ(FindConflict(cluster, WithMaps(maps)), "") << names;
    cluster = MergeOutlines(cluster, WithMaps(maps)).value();
  }
}

TEST(SchemaOutline, RanksHigherOnlyWhatAnOlderProgramCannotKeep) {
  const auto rank = [](const std::string& own, const std::string& inner, uint32_t version = 0) {
    return RankOf(Outline("interface A {} struct S { a @0 :List(P); " + own +
                              "} struct P { x @0 :Int8; " + inner + "}",
                          {}, version));
  };
  EXPECT_EQ(rank("b @1 :Text;", ""), rank("", ""));
  EXPECT_GT(rank("", "y @1 :Text;"), rank("", ""));
  EXPECT_GT(rank("union { b @1 :Void; c @2 :Void; }", ""), rank("", ""));
  EXPECT_GT(rank("", "", 1), rank("", "y @1 :Text;"));
}

// Returns what a program with the schema `older` makes of `value`, a state of the schema `newer`:
// the field that stops it, or else the fields that it keeps.
std::string Meet(const std::string& older, const std::string& newer, const std::string& value,
                 UnknownFields::Search search = UnknownFields::Search::kAll) {
  const std::string own = Outline("interface A {}" + older);
  const std::string both = MergeOutlines(Outline("interface A {}" + newer), own).value();
  const auto unknown = UnknownFields::Compare(own, both);
  if (unknown == nullptr) return "knows all";
  capnp::SchemaParser parser;
  const auto file = ParseDeclarations(parser, newer + "const value :S = " + value + ";");
  const auto state = file.getNested("value").asConst().getProto().getConst().getValue().getStruct();
  const auto in = state.getAs<capnp::AnyStruct>();
  if (auto field = unknown->FindUnkeepable(in, search); !field.empty()) return "stops at " + field;
  capnp::MallocMessageBuilder message;
  auto kept = message.getRoot<capnp::AnyPointer>().initAsAnyStruct(
      static_cast<uint16_t>(in.getDataSection().size() / 8),
      static_cast<uint16_t>(in.getPointerSection().size()));
  if (!unknown->CopyKeepable(in, kept)) return "runs";
  const auto fields = message.getRoot<capnp::DynamicStruct>(file.getNested("S").asStruct());
  return kj::str("keeps ", fields.asReader()).cStr();
}

TEST(UnknownFields, AreNoneIfTheProgramIsTheNewestOrLacksOnlyEnumerants) {
  EXPECT_EQ(Meet("struct S { a @0 :Int8; b @1 :Int8; }", "struct S { a @0 :Int8; }", "(a = 1)"),
            "knows all");
  EXPECT_EQ(Meet("struct S { a @0 :E; } enum E { x @0; }",
                 "struct S { a @0 :E; } enum E { x @0; y @1; }", "(a = y)"),
            "knows all");
}

TEST(UnknownFields, OfTheStatesOwnStructAreKeptWithoutTheKnownOnes) {
  const std::string older = "struct S { a @0 :Bool; t @1 :Text; }";
  const std::string newer =
      "struct S { a @0 :Bool; t @1 :Text; b @2 :Bool; c @3 :Int16; d @4 :Float64; e @5 :List(S); }";
  EXPECT_EQ(Meet(older, newer, "(a = true, t = \"x\")"), "runs");
  EXPECT_EQ(Meet(older, newer, "(a = true, t = \"x\", b = true, c = -2, d = 1.5, e = [])"),
            "keeps (a = false, b = true, c = -2, d = 1.5, e = [])");
  EXPECT_EQ(Meet("struct S { a @0 :Bool; }",
                 "struct S { a @0 :Bool; union { b @1 :Void; c @2 :Int8; } }", "(c = 3)"),
            "keeps (a = false, c = 3)");
}

TEST(UnknownFields, DeeperStopTheActorOnlyIfTheyHaveAValue) {
  const std::string state = "struct S { p @0 :P; all @1 :List(List(P)); next @2 :S; }";
  const std::string older = state + "struct P { x @0 :Int8; }";
  const std::string newer =
      state + "struct P { x @0 :Int8; y @1 :Bool; t @2 :Text; d @3 :Data; q @4 :P; }";
  EXPECT_EQ(Meet(older, newer, "(p = (x = 1, t = \"\", q = ()), all = [[], [(x = 1)]])"), "runs");
  EXPECT_EQ(Meet(older, newer, "(p = (y = true))"), "stops at P.y");
  EXPECT_EQ(Meet(older, newer, "(all = [[], [(), (t = \"x\")]])"), "stops at P.t");
  EXPECT_EQ(Meet(older, newer, "(next = (next = (p = (d = 0x\"00\"))))"), "stops at P.d");
  EXPECT_EQ(Meet(older, newer, "(p = (q = (x = 1)))"), "stops at P.q");
  EXPECT_EQ(Meet(older, newer, "(p = (y = true))", UnknownFields::Search::kUnionMembers), "runs");
}

TEST(UnknownFields, HaveAValueIfTheyAreZeroButNotTheirDefault) {
  const std::string start = kBuiltIn + "struct S { m @0 :Map(Text, P); } struct P { x @0 :Int8; ";
  const auto meet = [&](const std::string& fields) {
    return Meet(start + "}", start + "o @1 :Optional(Wide); d @2 :Duration = (seconds = 30); }",
                "(m = (entries = [(key = \"k\", value = (" + fields + "))]))");
  };
  EXPECT_EQ(meet("x = 1, o = (none = void)"), "runs");
  EXPECT_EQ(meet("o = (some = (value = 0))"), "stops at P.o");
  EXPECT_EQ(meet("d = (seconds = 0)"), "stops at P.d");
}

TEST(UnknownFields, AreFoundInAListThatHasBecomeOneOfStructs) {
  const std::string older = "struct S { a @0 :List(Text); }";
  const std::string newer = "struct S { a @0 :List(P); } struct P { t @0 :Text; n @1 :Int8; }";
  EXPECT_EQ(Meet(older, newer, "(a = [(t = \"x\")])"), "runs");
  EXPECT_EQ(Meet(older, newer, "(a = [(t = \"x\", n = 1)])"), "stops at P.n");
}

TEST(UnknownFields, InAUnionThatTheProgramWritesStopTheActor) {
  constexpr auto kMembers = UnknownFields::Search::kUnionMembers;
  const std::string older = "struct S { union { g :group { a @0 :Int8; } b @1 :Int64; } }";
  const std::string newer =
      "struct S { union { g :group { a @0 :Int8; n @2 :Int8; } b @1 :Int64; c @3 :Void; } }";
  EXPECT_EQ(Meet(older, newer, "(b = -1)"), "runs") << "b shares its bits with n";
  EXPECT_EQ(Meet(older, newer, "(g = (a = 1))"), "runs");
  EXPECT_EQ(Meet(older, newer, "(g = (n = 1))"), "stops at S.g.n");
  EXPECT_EQ(Meet(older, newer, "(g = (n = 1))", kMembers), "runs");
  EXPECT_EQ(Meet(older, newer, "(c = void)", kMembers), "stops at S.c");

  const std::string plain = "struct S { a @0 :Text; }";
  const std::string moved = "struct S { union { a @0 :Text; b @1 :Text; } }";
  EXPECT_EQ(Meet(plain, moved, "(a = \"x\")"), "runs");
  EXPECT_EQ(Meet(plain, moved, "(b = \"x\")", kMembers), "stops at S.b");
}

// Nodes and clients of all versions compare these hashes.
TEST(SchemaOutline, KeepsItsHashes) {
  capnp::SchemaParser parser;
  const auto file = ParseDeclarations(parser, "interface A { m @0 (x :Int32 = -2); }");
  const SchemaOutline outline = OutlineOf(file.getNested("A").asInterface());
  EXPECT_THAT(outline.text, HasSubstr("c8861b1e91aeb91d"));  // The hash of the default value.
  EXPECT_EQ(outline.hash, 3298909124397801571u);
}

}  // namespace
}  // namespace troupe
