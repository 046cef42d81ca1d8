// Tests that FromJson() reads exactly what the text says, or refuses it.
#include <gmock/gmock.h>

#include <cstdlib>
#include <limits>
#include <optional>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "capnp/schema.capnp.h"
#include "forms.capnp.h"
#include "troupe/json/json_document.h"
#include "troupe/json/json_message.h"
#include "troupe/rpc/payload.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

// Returns nothing if the number is refused. capnp::schema::Value has a field of each type.
template <typename T>
std::optional<T> NumberAs(const char* field, const std::string& text) {
  capnp::MallocMessageBuilder message;
  capnp::DynamicStruct::Builder out = message.initRoot<capnp::schema::Value>();
  const auto read = [&] { FromJson(absl::StrCat("{\"", field, "\":", text, "}"), out, {}, {}); };
  if (kj::runCatchingExceptions(kj::cp(read)) != nullptr) return std::nullopt;
  return out.asReader().get(field).template as<T>();
}

TEST(JsonNumbers, TinyOnesAreZero) {
  for (const char* text : {"0e40", "0e999", "0e-23", "1e-325", "1.0000000000000000000000001e-340",
                           "0.00000000000000000001e-2147483600"})
    EXPECT_EQ(NumberAs<double>("float64", text), 0.0) << text;
}

// Boost 1.81 refuses such a number, and later versions read it as zero.
TEST(JsonNumbers, AnExponentThatOverflowsGivesNoOtherValue) {
  EXPECT_EQ(NumberAs<double>("float64", "0.00000000000000000001e-2147483639").value_or(0.0), 0.0);
}

TEST(JsonNumbers, ThoseBeyondTheirTypeAreRefused) {
  EXPECT_EQ(NumberAs<uint64_t>("uint64", "18446744073709551615"), UINT64_MAX);
  EXPECT_EQ(NumberAs<uint64_t>("uint64", "18446744073709551616"), std::nullopt);
  EXPECT_EQ(NumberAs<int64_t>("int64", "-9223372036854775808"), INT64_MIN);
  EXPECT_EQ(NumberAs<int64_t>("int64", "-9223372036854775809"), std::nullopt);
  EXPECT_EQ(NumberAs<int64_t>("int64", "9007199254740993.0"), std::nullopt);
  EXPECT_EQ(NumberAs<int64_t>("int64", "9e308"), std::nullopt);
  EXPECT_EQ(NumberAs<double>("float64", "9e308"), std::nullopt);
  EXPECT_EQ(NumberAs<float>("float32", "3.4028235e38"), std::numeric_limits<float>::max());
  EXPECT_EQ(NumberAs<float>("float32", "1e39"), std::nullopt);
}

TEST(JsonNumbers, RandomOnesAreRoundedCorrectly) {
  Random random(1);
  for (int i = 0; i < 20'000; ++i) {
    const std::string text = absl::StrCat(random.Chance(0.5) ? "-" : "", random.Below(3), ".",
                                          std::string(random.Below(1 + random.Below(400)), '0'),
                                          random.Next() >> random.Below(64), "e",
                                          300 - static_cast<int>(random.Below(700)));
    ASSERT_EQ(NumberAs<double>("float64", text), std::strtod(text.c_str(), nullptr)) << text;
  }
}

template <typename Root>
void ExpectRefusal(const std::string& json, const char* words) {
  capnp::MallocMessageBuilder message;
  const auto error =
      kj::runCatchingExceptions([&] { FromJson(json, message.initRoot<Root>(), {}, {}); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(error)), testing::HasSubstr(words));
}

TEST(JsonSyntax, ALargeTextOfTheWrongShapeIsRefusedAtItsStart) {
  std::string json = R"({"uint64": [)";
  for (int i = 0; i < 1'000'000; ++i) json += "0,";
  ExpectRefusal<capnp::schema::Value>(json + "this is never read", "expected a whole number");
}

TEST(JsonResults, ATextThatIsNotUtf8IsAnErrorForACallerAndSpelledOutForOthers) {
  capnp::MallocMessageBuilder message;
  auto value = message.initRoot<capnp::schema::Value>();
  value.setText("Zo\xc3");
  EXPECT_EQ(ToJson(value.asReader(), {}), R"({"text":"Zo\\xc3"})");
  EXPECT_THROW(ResultsToJson(value.asReader(), {}), Error);
}

TEST(JsonSyntax, AnErrorSaysWhereAndWhatButQuotesNothing) {
  const std::pair<std::string, const char*> cases[] = {
      {R"({"a":"secret" "b")", "at byte 15: expected ',' or '}'"},
      {R"({"a":"secret)", "at byte 12: invalid string: missing closing quote"},
      {"{\"a\":\"secret\xff\"}", "at byte 13: invalid string: ill-formed UTF-8 byte"},
      {"[1e999]", "at byte 6: a number is too large"},
      {"{}{}", "at byte 3: expected end of input"},
      {std::string("{}\0x", 4), "it has a zero byte, or begins with a byte order mark"},
      {std::string(1'000'000, '['), "at byte 129: the values are nested too deeply"}};
  for (const auto& [json, error] : cases) {
    const JsonDocument document(json);
    EXPECT_EQ(document.error(), error);
    EXPECT_TRUE(document.root().is_null());
  }
}

TEST(JsonSyntax, HalfOfASurrogatePairSpoilsOnlyItsOwnString) {
  const JsonDocument document(R"(["\ud83d","\ud83d\ude00","\ude00\ud83dx","\\ud83d","\ufffd"])");
  std::vector<std::string_view> texts;
  for (const JsonValue& item : document.root().items()) texts.push_back(item.text());
  EXPECT_THAT(texts, testing::ElementsAre("", "\U0001f600", "", "\\ud83d", "\ufffd"));
  ExpectRefusal<capnp::schema::Value>(
      R"({"text":"cut \ud83d"})",
      "field text: expected a string, got a string with half of a surrogate pair");
}

TEST(JsonStructs, NoMemberReplacesAnother) {
  ExpectRefusal<capnp::schema::Node>(R"({"id":1,"scopeId":2,"id":3})", "each field only once");
  ExpectRefusal<capnp::schema::Value>(R"({"int8":3,"text":null})", "only one member of the union");
  ExpectRefusal<capnp::schema::Node>(R"({"id":1,"id\u0000x":2})", "no such field");
}

// Or a retry under the same idempotency key would seem to have other arguments.
TEST(JsonStructs, TheOrderOfMembersDoesNotChangeTheBytes) {
  const auto bytes = [](const char* json) {
    capnp::MallocMessageBuilder message;
    FromJson(json, message.initRoot<capnp::schema::Node>(), {}, {});
    const auto chars = message.getSegmentsForOutput()[0].asChars();
    return std::string(chars.begin(), chars.size());
  };
  EXPECT_EQ(bytes(R"({"displayName":"a","nestedNodes":[{"name":"b"}]})"),
            bytes(R"({"nestedNodes":[{"name":"b"}],"displayName":"a"})"));
}

TEST(JsonStructs, EmptyOnesTakeNoMoreMemoryThanACall) {
  std::string json = R"({"nodes":[{})";
  for (int i = 0; i < 200'000; ++i) json += ",{}";
  ExpectRefusal<capnp::schema::CodeGeneratorRequest>(json + "]}", "bytes of a call");
}

// Returns what comes back of one member of Forms, or the error.
std::string Echoed(const std::string& member, const std::string& json) {
  const std::string start = absl::StrCat("{\"", member, "\":");
  capnp::MallocMessageBuilder message;
  const capnp::DynamicStruct::Builder root = message.initRoot<Forms>();
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { FromJson(start + json + "}", root, {}, {}); }))
    return Words(*e);
  const Payload sent = Payload::Of(message);
  capnp::FlatArrayMessageReader received(sent.words());  // It limits the depth, as a node does.
  const std::string out = ToJson(received.getRoot<Forms>(), {});
  return out.substr(start.size(), out.size() - start.size() - 1);
}

TEST(JsonForms, ComeBackAsTheyWereSent) {
  const std::pair<const char*, const char*> cases[] = {
      {"byText", R"({"":0,"a\"b":1.5,"entries":"NaN"})"},
      {"byNumber",
       R"({"-2":{"nothing":null},"10":{"byText":{}},"9007199254740993":{"next":null}})"},
      {"byBool", R"({"false":[],"true":["a"]})"},
      {"byShade", R"({"light":null,"dark":"","7":"newer"})"},
      {"byData", R"({"AP8=":["a","b"]})"},
      {"pauses", R"(["-Infinity","-0.500s","0s","0.000000001s","1.000001s","Infinity"])"},
      {"counts", "[0,null,255]"},
      {"time", R"("1969-12-31T23:59:59.999999999Z")"},
      {"time", R"("0001-01-01T00:00:00Z")"},
      {"time", R"("12030-01-31T12:00:00.250Z")"},
      {"time", R"("Infinity")"},
      {"time", R"("-Infinity")"},
      {"next", R"({"next":{"nothing":null}})"}};
  for (const auto& [member, json] : cases) EXPECT_EQ(Echoed(member, json), json);
}

TEST(JsonForms, HaveOneSpellingAndOneOrder) {
  EXPECT_EQ(Echoed("time", R"("2030-01-31t13:30:00.5+01:30")"), R"("2030-01-31T12:00:00.500Z")");
  EXPECT_EQ(Echoed("pauses", R"(["1h30m","250ms"])"), R"(["0.250s","5400s"])");
  EXPECT_EQ(Echoed("byText", R"({"b":1,"a":2})"), R"({"a":2,"b":1})");
}

TEST(JsonForms, ThatAreLeftOutHaveTheirDefaults) {
  const std::string start =
      R"({"map":{},"set":[],"time":"1970-01-01T00:00:00Z","count":0,"period":"30s","note":null,)";
  EXPECT_EQ(Echoed("defaults", "{}"), start + R"("unit":"kg"})");
  EXPECT_EQ(Echoed("defaults", R"({"period":null,"note":null,"unit":null})"),
            start + R"("unit":null})");
}

TEST(JsonForms, OnlyAStructThatCanContainItselfIsNull) {
  EXPECT_EQ(Echoed("nested", "{}"), R"({"chain":null,"head":{"size":3,"first":null}})");
}

TEST(JsonForms, ThatAreWrongAreRefusedByName) {
  const std::tuple<const char*, const char*, const char*> cases[] = {
      {"byText", R"({"a":1,"a":2})", R"(field byText.a: expected each key only once, got "a")"},
      {"byNumber", R"({"1":{},"01":{}})", "field byNumber.01: expected each key only once"},
      {"pauses", R"(["60s","1m"])", R"(field pauses.1: expected each key only once, got "1m")"},
      {"byText", R"([{"key":"a"}])", "field byText: expected a map, as an object, got a list"},
      {"byText", R"({"a":null})", "field byText.a: expected a number, got null"},
      {"byNumber", R"({"x":{}})", "field byNumber.x: expected a whole number"},
      {"byNumber", R"({"1":{"time":"Infinity","counts":[]}})", "only one member of the union"},
      {"byBool", R"({"yes":[]})", R"(expected true or false, got "yes")"},
      {"byShade", R"({"pink":null})", "expected one of light, dark"},
      {"pauses", "{}", "field pauses: expected a list"},
      {"counts", "[256]", "field counts.0: expected a whole number from 0 to 255"}};
  for (const auto& [member, json, error] : cases)
    EXPECT_THAT(Echoed(member, json), testing::HasSubstr(error));
  for (const char* json :
       {"1896091200", R"("2030-01-31")", R"("2030-01-31T12:00:00")", R"("2030-02-30T12:00:00Z")",
        R"("30-01-31T12:00:00Z")", R"("2030-01-31T12:00:00Z\u0000x")", R"("infinite-future")"})
    EXPECT_THAT(Echoed("time", json), testing::HasSubstr("time: expected a time with its offset"));
  for (const char* json : {"30", R"("30")", R"("")", R"("PT30S")", R"("9000000000000000000h")"})
    EXPECT_THAT(Echoed("duration", json), testing::HasSubstr("expected a duration with its unit"));
}

// Otherwise the callee would fail, or the node that is to show them.
TEST(JsonForms, ThatAreDeeperThanAMessageMayBeAreRefused) {
  std::string in_map = R"({"nothing":null})", in_optional = in_map;
  const auto refusal = testing::HasSubstr("nested too deeply");
  for (int depth = 1; depth < 40; ++depth) {
    in_map = absl::StrCat("{\"1\":", in_map, "}");
    EXPECT_THAT(Echoed("byNumber", in_map), testing::Conditional(depth <= 15, in_map, refusal));
    EXPECT_THAT(Echoed("next", in_optional),
                testing::Conditional(depth <= 31, in_optional, refusal));
    in_map = absl::StrCat("{\"byNumber\":", in_map, "}");
    in_optional = absl::StrCat("{\"next\":", in_optional, "}");
  }
}

}  // namespace
}  // namespace troupe
