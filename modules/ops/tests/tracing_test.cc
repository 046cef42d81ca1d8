// Tests of trace contexts, and of the file for spans.
#include "troupe/ops/tracing.h"
#include <gmock/gmock.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

TEST(TraceContext, ReadsWhatTheSpecificationAllows) {
  const std::string good = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  const auto context = TraceContext::Parse(good);
  ASSERT_TRUE(context);
  EXPECT_TRUE(context->sampled);
  EXPECT_EQ(context->ToString(), good);
  EXPECT_FALSE(
      TraceContext::Parse("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00")->sampled);
  // A text in a later version of the format is accepted: Parse() reads the known fields, and more
  // fields may follow.
  EXPECT_TRUE(TraceContext::Parse("01" + good.substr(2) + "-more"));
  const std::vector<std::string> malformed{
      "",
      good.substr(1),
      good + "-more",
      "ff" + good.substr(2),
      "00-00000000000000000000000000000000-b7ad6b7169203331-01",
      "00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01",
      "00-0AF7651916CD43DD8448EB211C80319C-b7ad6b7169203331-01",
      "01" + good.substr(2) + "x"};
  for (const auto& bad : malformed) {
    EXPECT_FALSE(TraceContext::Parse(bad)) << bad;
  }
  Random random(1);
  EXPECT_TRUE(TraceContext::Parse(NewTraceparent(random))->sampled);
}

TEST(FileSpans, AppendsLinesAndSaysWhatItCannotOpen) {
  const std::string path = absl::StrCat(::testing::TempDir(), "/troupe-spans-", getpid());
  for (int run = 0; run < 2; ++run) {
    FileSpans spans(path);
    spans.Write(absl::StrCat("{\"run\":", run, "}"));
  }
  std::ifstream file(path);
  std::stringstream text;
  text << file.rdbuf();
  EXPECT_EQ(text.str(), "{\"run\":0}\n{\"run\":1}\n");
  std::remove(path.c_str());
  EXPECT_THAT([] { FileSpans("/nowhere/at/all"); },
              ::testing::ThrowsMessage<Error>(
                  HasSubstr("cannot write spans to /nowhere/at/all: No such file")));
}

TEST(FileSpans, CountsWhatItDrops) {
  FileSpans spans("/dev/full");
  for (size_t i = 0; i < 3 * kSpansWaitingMax; ++i) spans.Write("{}");
  const absl::Time limit = absl::Now() + absl::Seconds(20);
  while (spans.dropped() < 3 * kSpansWaitingMax && absl::Now() < limit) {
    std::this_thread::yield();
  }
  EXPECT_EQ(spans.dropped(), 3 * kSpansWaitingMax);
}

}  // namespace
}  // namespace troupe
