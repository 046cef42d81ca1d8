// Tests of the log on standard error: the format of a line, the log levels, and a reader that stops
// reading.
#include "troupe/runtime/log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <string>
#include <thread>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::MatchesRegex;

std::string Captured(auto&& act) {
  testing::internal::CaptureStderr();
  act();
  return testing::internal::GetCapturedStderr();
}

TEST(StandardErrorLog, WritesOneLineWithTimeLevelNodeEventAndFields) {
  Log log(StandardErrorLog(), "a");
  EXPECT_THAT(
      Captured([&] {
        log.Info("member suspected", {{"member", "b"}, {"after_ms", 250}});
      }),
      MatchesRegex(
          "20[0-9-]{8}T[0-9:]{8}\\.[0-9]{3}Z info    a member suspected member=b after_ms=250\n"));
  EXPECT_THAT(Captured([&] { log.Warning("slow"); }), MatchesRegex(".* WARNING a slow\n"));
  EXPECT_THAT(Captured([&] { log.Error("gone"); }), MatchesRegex(".* ERROR   a gone\n"));
}

TEST(StandardErrorLog, QuotesWhatWouldBreakTheLine) {
  Log log(StandardErrorLog(), "a");
  std::string line = Captured([&] {
    log.Info("e",
             {{"blank", "x y"}, {"quote", "\"\\"}, {"none", ""}, {"forged", "x\n1 error\x1b"}});
  });
  EXPECT_THAT(line,
              testing::EndsWith(
                  "e blank=\"x y\" quote=\"\\\"\\\\\" none=\"\" forged=\"x\\n1 error\\x1b\"\n"));
}

TEST(StandardErrorLog, SpellsOutWhatATerminalWouldObey) {
  Log log(StandardErrorLog(), "a");
  const auto write = [&] { log.Info("e\r", {{"key", "é\xc2\x9b\xe2\x80\x8f\xff"}}); };
  EXPECT_THAT(Captured(write), testing::EndsWith("e\\x0d key=é\\xc2\\x9b\\xe2\\x80\\x8f\\xff\n"));
  SetStandardErrorLogFormat(LogFormat::kJson);
  EXPECT_THAT(Captured(write), testing::HasSubstr("é\\u009b\\u200f\\\\x"));
  SetStandardErrorLogFormat(LogFormat::kText);
}

TEST(StandardErrorLog, AFloodOfOneWarningIsCutAndHidesNoOther) {
  Log log(StandardErrorLog(), "a");
  const std::string lines = Captured([&] {
    for (int i = 0; i < 1000; ++i) log.Warning("flood");
    log.Warning("rare");
  });
  EXPECT_EQ(std::ranges::count(lines, '\n'), 101);
  EXPECT_THAT(lines, testing::EndsWith("rare\n"));
}

TEST(StandardErrorLog, WritesJsonOfWhichEachLineIsAnObject) {
  Log log(StandardErrorLog(), "a");
  SetStandardErrorLogFormat(LogFormat::kJson);
  const std::string line = Captured([&] {
    log.With({{"call", "17"}}).Warning("slow \"turn\"", {{"actor", "Counter/x"}, {"ms", 12}});
  });
  const std::string cut = Captured([&] {
    log.Info("long", {{"text", std::string(10000, '\n')}, {"more", std::string(10000, 'x')}});
  });
  SetStandardErrorLogFormat(LogFormat::kText);
  EXPECT_THAT(line,
              MatchesRegex("\\{\"time\":\"20[-0-9T:.]+Z\",\"level\":\"warning\",\"logger\":\"a\","
                           "\"event\":\"slow ..turn..\",\"actor\":\"Counter/x\",\"ms\":\"12\","
                           "\"call\":\"17\"\\}\n"));
  EXPECT_LT(cut.size(), 4097u);
  EXPECT_THAT(cut, testing::EndsWith("...\"}\n"));
}

TEST(StandardErrorLog, LeavesOutWhatIsBelowItsLevel) {
  Log log(StandardErrorLog(), "a");
  EXPECT_EQ(Captured([&] { log.Debug("detail"); }), "");
  SetStandardErrorLogLevel(LogLevel::kDebug);
  EXPECT_NE(Captured([&] { log.Debug("detail"); }), "");
  SetStandardErrorLogLevel(LogLevel::kError);
  EXPECT_EQ(Captured([&] { log.Warning("hm"); }), "");
  SetStandardErrorLogLevel(LogLevel::kInfo);
}

TEST(StandardErrorLog, LinesOfSeveralThreadsDoNotMix) {
  std::string text = Captured([] {
    std::vector<std::thread> threads;
    for (int t = 0; t < 4; ++t) {
      threads.emplace_back([] {
        Log log(StandardErrorLog(), "n");
        for (int i = 0; i < 100; ++i) log.Info("event", {{"value", std::string(50, 'x')}});
      });
    }
    for (auto& thread : threads) thread.join();
  });
  size_t lines = 0;
  for (size_t at = 0, end; (end = text.find('\n', at)) != text.npos; at = end + 1, ++lines) {
    EXPECT_THAT(text.substr(at, end - at), MatchesRegex("[-0-9T:.]+Z info    n event value=x+"));
  }
  EXPECT_EQ(lines, 400u);
}

// If the program that collects the logs stops reading, the node must continue.
TEST(StandardErrorLog, GoesOnWhereNobodyReadsItAndSaysWhatIsLost) {
  std::array<int, 2> pipe{};
  ASSERT_EQ(::pipe2(pipe.data(), O_CLOEXEC), 0);
  const int before = ::dup(STDERR_FILENO);
  ::dup2(pipe[1], STDERR_FILENO);
  const Log log(StandardErrorLog(), "n1");
  const std::string long_text(2 * PIPE_BUF, 'x');
  for (int i = 0; i < 100; ++i) log.Info("all is well", {{"why", long_text}});
  std::string read(1 << 20, ' ');
  read.resize(static_cast<size_t>(::read(pipe[0], read.data(), read.size())));
  log.Info("it is read again");
  std::string rest(1 << 20, ' ');
  rest.resize(static_cast<size_t>(::read(pipe[0], rest.data(), rest.size())));
  ::dup2(before, STDERR_FILENO);
  for (int fd : {before, pipe[0], pipe[1]}) ::close(fd);
  EXPECT_THAT(read, testing::HasSubstr("all is well"));
  EXPECT_THAT(rest, testing::HasSubstr(" lines were lost"));
  EXPECT_THAT(rest, testing::HasSubstr("it is read again"));
}

}  // namespace
}  // namespace troupe
