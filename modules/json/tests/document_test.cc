// Tests that JsonDocument accepts the grammar of RFC 8259, and nothing else.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "troupe/json/json_document.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

// The copy has no byte behind the text, so that a sanitizer notices if one is read.
std::string ErrorOfJson(std::string_view json) {
  const std::vector<char> copy(json.begin(), json.end());
  return JsonDocument(std::string_view(copy.data(), copy.size())).error();
}

TEST(JsonDocument, AcceptsEachKindOfValueAndNoTextThatIsCutOff) {
  const std::string json =
      " {\"a\" :\t[true,false,null,-0,10,-1.5e+3,2E-2,[],{}],\r\n"
      R"("":{"b":"more than sixteen bytes é日😀\"\u00e9\ud83d\ude00"}})";
  EXPECT_EQ(ErrorOfJson(json), "");
  for (size_t size = 0; size < json.size(); ++size)
    EXPECT_NE(ErrorOfJson(json.substr(0, size)), "") << size;
}

TEST(JsonDocument, SaysWhatIsWrongAtWhichByte) {
  const std::string value = "expected a string, a number, true, false, null, '[' or '{'";
  const std::pair<const char*, std::string> cases[] = {
      {"", "at byte 0: unexpected end of input; " + value},
      {"[1", "at byte 2: unexpected end of input; expected ',' or ']'"},
      {"[1,]", "at byte 4: " + value},
      {"[1}", "at byte 3: expected ',' or ']'"},
      {"[01]", "at byte 3: expected ',' or ']'"},
      {"[null true]", "at byte 7: expected ',' or ']'"},
      {R"({"a":"\n,"])", "at byte 11: expected ',' or '}'"},
      {R"({"a":1,})", "at byte 8: expected a name in double quotes"},
      {"{a:1}", "at byte 2: expected a name in double quotes"},
      {R"({"a",1})", "at byte 5: expected ':'"},
      {R"({"a":})", "at byte 6: " + value},
      {"[nul]", "at byte 2: " + value},
      {"[+1]", "at byte 2: " + value},
      {"[NaN]", "at byte 2: " + value},
      {"[\f]", "at byte 2: " + value},
      {"[/**/]", "at byte 2: " + value},
      {"1 2", "at byte 3: expected end of input"},
      {"[-]", "at byte 3: invalid number: expected a digit"},
      {"[1.]", "at byte 4: invalid number: expected a digit"},
      {"[1e+]", "at byte 5: invalid number: expected a digit"},
      {"-1e309", "at byte 6: a number is too large"},
      {R"("\x")", "at byte 3: invalid string: forbidden character after backslash"},
      {R"("\é")", "at byte 3: invalid string: forbidden character after backslash"},
      {"\"\\\\\xff\"", "at byte 4: invalid string: ill-formed UTF-8 byte"},
      {"\"\xf0\"", "at byte 3: invalid string: ill-formed UTF-8 byte"},
      {R"("\ud83d\u12g4")", R"(at byte 12: invalid string: '\u' must be followed by 4 hex digits)"},
      {"\"\n\"",
       "at byte 2: invalid string: a control character, such as a line end, must be escaped"}};
  for (const auto& [json, error] : cases) EXPECT_EQ(ErrorOfJson(json), error) << json;
}

TEST(JsonDocument, AcceptsAStringOnlyIfItIsUtf8) {
  for (int first = 0x7f; first < 0x100; ++first) {
    for (int second = 0x7f; second <= 0xc0; ++second) {
      for (const char* rest : {"", "\x80", "\xbf\xbf", "\xc0", "\x80\x7f"}) {
        const std::string text =
            std::string{static_cast<char>(first), static_cast<char>(second)} + rest;
        ASSERT_EQ(ErrorOfJson('"' + text + '"').empty(), IsUtf8(text)) << Printable(text);
      }
    }
  }
}

TEST(JsonDocument, DecodesEscapesAtEachPlaceOfAString) {
  for (size_t before = 0; before < 40; ++before) {
    const std::string start(before, 'a');
    const std::string json = '"' + start + R"(\"\\\/\b\f\n\r\t\u0041\u07Ff\u0800\udbff\udfffé")";
    EXPECT_EQ(JsonDocument(json).root().text(), start + "\"\\/\b\f\n\r\tA\u07ff\u0800\U0010ffffé");
  }
}

TEST(JsonDocument, KeepsTheDigitsOfANumberThatIsNoIntegerOf64Bits) {
  for (const char* json : {"18446744073709551616", "-9223372036854775809", "1.50", "1E2"}) {
    const JsonDocument document(json);
    EXPECT_EQ(document.root().kind(), JsonValue::Kind::kReal);
    EXPECT_EQ(document.root().Spelling(), json);
  }
  EXPECT_EQ(JsonDocument("-0").root().as_unsigned(), 0u);
  EXPECT_TRUE(std::signbit(JsonDocument("-1e-999").root().real()));
}

// The parser decodes such a string in parts of a few kilobytes.
TEST(JsonDocument, JoinsThePartsOfALongStringWithEscapes) {
  for (size_t before = 0; before < 20; ++before) {
    std::string text(before, 'a');
    std::string json = '"' + text;
    for (int i = 0; i < 1000; ++i) {
      json += R"(\"日\ud83d\ude00)";
      text += "\"日😀";
    }
    json += '"';
    ASSERT_EQ(JsonDocument(json).root().text(), text);
  }
}

TEST(JsonDocument, SpellsAnObjectAsTheTextHasIt) {
  const std::string object = R"({ "}\\": ["\"}", "\ud83d", "}", {}, false] })";
  const std::string json = R"({"\"{":"{", "a": )" + object + " }";
  EXPECT_EQ(JsonDocument(json).root()["a"].Spelling(), object);
}

TEST(JsonDocument, AcceptsValuesUpToTheLimitOfDepth) {
  const auto nested = [](size_t depth) {
    return std::string(depth, '[') + std::string(depth, ']');
  };
  EXPECT_EQ(ErrorOfJson(nested(JsonDocument::kDepthMax)), "");
  EXPECT_THAT(ErrorOfJson(nested(JsonDocument::kDepthMax + 1)), testing::HasSubstr("too deeply"));
}

TEST(JsonDocument, KeepsWhatCameBeforeAnError) {
  const JsonDocument document(R"({"id":7,"list":[1,2],"cut":tru)");
  EXPECT_EQ(document.partial_root().size(), 2u);
  EXPECT_EQ(document.partial_root()["id"].as_unsigned(), 7u);
  EXPECT_EQ(JsonDocument("[1,2,3,4]", 3).error(), "at byte 6: it has too many values");
}

}  // namespace
}  // namespace troupe
