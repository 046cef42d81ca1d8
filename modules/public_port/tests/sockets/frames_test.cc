// Frames and messages. The cases of frames follow the groups 1 to 7 of the Autobahn test suite.
#include "troupe/public_port/socket/frames.h"

#include "socket_fixture.h"
#include "troupe/public_port/socket/socket_message.h"

namespace troupe::websocket {
namespace {

std::string ReadInSteps(std::string_view bytes, size_t step) {
  constexpr const char* kKinds[] = {"+", "text ", "binary ", "ping ", "pong ", "close "};
  FrameReader reader;
  std::string out;
  for (size_t at = 0; at < bytes.size(); at += step) {
    std::string_view part = bytes.substr(at, step);
    while (const auto frame = reader.Read(part, 70'000)) {
      if (frame->kind == Received::Kind::kViolation) return absl::StrCat(out, int(frame->code));
      absl::StrAppend(&out, kKinds[int(frame->kind)], frame->data, ";");
    }
  }
  return out;
}
std::string Frames(const std::string& bytes) {
  const std::string whole = ReadInSteps(bytes, bytes.size());
  for (const size_t step : {1, 3, 997}) EXPECT_EQ(ReadInSteps(bytes, step), whole);
  return whole;
}
constexpr auto F = ClientFrame;

TEST(Frames, OfEachFormOfLengthAreReadAndWritten) {
  for (const size_t size : {0, 1, 125, 126, 127, 65535, 65536}) {
    const std::string text(size, '*');
    EXPECT_EQ(Frames(F(0x81, text) + F(0x82, "\xff")), "text " + text + ";binary \xff;");
    std::string written, head = F(0x81, text);
    AppendFrame(Opcode::kText, {text}, written);
    head[1] &= 0x7f;
    EXPECT_EQ(written, head.substr(0, head.find("mask")) + text);
  }
}

TEST(Frames, OfControlMayComeWithinACharacter) {
  EXPECT_EQ(
      Frames(F(0x01, "a\xe2") + F(0x89, "\xff") + F(0, "") + F(0x8a, "") + F(0x80, "\x82\xac")),
      "+;ping \xff;+;pong ;text a€;");
}

TEST(Frames, ThatBreakTheProtocolAreRefused) {
  for (const int first : {0x91, 0xa1, 0xc1, 0x83, 0x87, 0x8b, 0x8f, 0x09, 0x08, 0x80, 0x00})
    EXPECT_EQ(Frames(F(first, "")), "1002") << first;
  EXPECT_EQ(Frames("\x81\x01x"), "1002") << "no mask";
  EXPECT_EQ(Frames(F(0x89, std::string(126, 'x'))), "1002");
  EXPECT_EQ(Frames(F(0x01, "a") + F(0x81, "b")), "+;1002");
  EXPECT_EQ(Frames({"\x81\xfe\0\1", 4}), "1002") << "a long form of a short length";
  EXPECT_EQ(Frames("\x81" + std::string(9, '\xff')), "1002");
}

TEST(Frames, OfTooLongAMessageAreRefusedBeforeTheirPayload) {
  const std::string half(35'001, 'x');
  EXPECT_EQ(Frames(F(0x01, half) + F(0x80, half).substr(0, 4)), "+;1009");
}

TEST(Frames, WithBadUtf8AreRefusedAtOnce) {
  for (const std::string bad :
       {"\x80", "\xc0", "\xc2x", "\xe0\x9f", "\xed\xa0", "\xf0\x8f", "\xf4\x90", "\xf5"})
    EXPECT_EQ(Frames(F(0x01, bad + "more").substr(0, 6 + bad.size())), "1007");
  EXPECT_EQ(Frames(F(0x81, "\xe2\x82")), "1007");
  const std::string edges = "\xc2\x80\u0800\ud7ff\ue000\uffff\U00010000\U0010ffff";
  EXPECT_EQ(Frames(F(0x81, edges)), "text " + edges + ";");
}

TEST(Frames, CloseOnlyWithACodeThatMayBeSent) {
  const auto close = [](int code, const char* why) {
    return Frames(F(0x88, std::string{char(code >> 8), char(code)} + why));
  };
  for (const int code : {1000, 1003, 1007, 1011, 3000, 4999})
    EXPECT_EQ(close(code, "bye"), "close bye;");
  for (const int code : {0, 999, 1004, 1005, 1006, 1015, 2999, 5000})
    EXPECT_EQ(close(code, ""), "1002");
  EXPECT_EQ(close(1000, "\xff"), "1007");
  EXPECT_EQ(Frames(F(0x88, "x")), "1002");
  EXPECT_EQ(Frames(F(0x88, "")), "close ;");
}

TEST(SocketMessage, KeepsItsParametersAsTheyAre) {
  const auto message = SocketMessage::Read(
      R"({"type":"call","id":7,"path":"/actors/A/%2f%ff/m","params": {"id":[{}],"b":{}}})");
  EXPECT_EQ(message.mistake, "");
  EXPECT_EQ(message.params, R"({"id":[{}],"b":{}})");
  EXPECT_THAT(message.path, testing::ElementsAre("actors", "A", "/\xff", "m"));
}

TEST(SocketMessage, SaysWhatWasExpected) {
  const std::string call = "{'type':'call','id':2,'path':'/actors/A/k/m',";
  for (const auto& [json, mistake] : std::map<std::string, std::string>{
           {"", "expected one JSON object"},
           {"[]", "expected one JSON object"},
           {call + "'id':3}", "a repeated name"},
           {call + "'params':" + std::string(100'000, '['), "nested too deeply"},
           {call + "'idempotencyKey':'\\ud83d'}", "member idempotencyKey: expected a string"},
           {"{'type':'cal'}", "member type: expected one of hello token"},
           {"{'type':'schema'}", "member id: expected a number"},
           {"{'type':'schema','id':1e300}", "member id: expected a whole number"},
           {call + "'parms':{}}", "member parms: expected only"},
           {call + "'params':[]}", "member params: expected an object"},
           {call + "'idempotencyKey':''}", "member idempotencyKey: expected random"},
           {call + "'oldest':3}", "from 1 to 2"},
           {call + "'timeout':301}", "at most 300"},
           {"{'type':'join','id':1,'path':'/actors/A'}", "expected /actors/TYPE/KEY"},
           {"{'type':'join','id':1,'path':'/actors/A/%'}", "hexadecimal"},
           {"{'type':'subscribe','id':1,'path':'/topics/A/b','after':'1'}", "member after"},
           {"{'type':'hello','session':'1','connection':1}", "member session"}}) {
    EXPECT_THAT(SocketMessage::Read(absl::StrReplaceAll(json, {{"'", "\""}})).mistake,
                testing::HasSubstr(mistake));
  }
}

}  // namespace
}  // namespace troupe::websocket
