// Tests that FromJson() reads exactly what the text says, or refuses it.
#include <gmock/gmock.h>

#include <cstdlib>
#include <limits>
#include <optional>

#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "capnp/schema.capnp.h"
#include "troupe/http/json/json_message.h"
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
  for (const char* text : {"0e40", "0e-23", "1e-325", "1.0000000000000000000000001e-340",
                           "0.00000000000000000001e-2147483639"})
    EXPECT_EQ(NumberAs<double>("float64", text), 0.0) << text;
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

TEST(JsonStructs, NoMemberReplacesAnother) {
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

}  // namespace
}  // namespace troupe
