// Neither end of a socket takes a slow line for a dead one (socket/README.md S4 and S10).
#include "socket_fixture.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class SlowLineTest : public SocketFixture {
 protected:
  SocketPeer Hello() {
    Start({"a"}, 1);
    SocketPeer ann = Open();
    EXPECT_THAT(ann.Ask("{'type':'hello','parts':true,'clock':7000,'token':'", Token("ann"), "'}"),
                StartsWith("{'type':'welcome'"));
    return ann;
  }
};

TEST_P(SlowLineTest, ALongMessageComesInPartsOfWholeCharacters) {
  auto ann = Hello();
  ASSERT_THAT(ann.Ask(Subscribe(1)), HasSubstr("subscribed"));
  std::string text, joined;
  for (int i = 0; i < 3'000; ++i) text += "€";
  ASSERT_THAT(Login("bob").Ask(Publish(1, text)), HasSubstr("result"));
  for (std::string part; (part = ann.Hear()) != "."; joined += part.substr(1)) {
    ASSERT_THAT(part, StartsWith("+"));
    EXPECT_LE(part.size(), 2049u);
    EXPECT_NE(part[1] & 0xc0, 0x80);
  }
  EXPECT_THAT(joined, HasSubstr("'params':{'text':'" + text + "'}"));
}

TEST_P(SlowLineTest, AClientThatSendsSlowlyHearsThatItsBytesArrive) {
  auto ann = Hello();
  const std::string call = absl::StrReplaceAll(Add(1, "ann"), {{"'", "\""}});
  const std::string frame = ClientFrame(0x81, call + std::string(20'000, ' '));
  for (size_t at = 0; at < frame.size(); at += 1'000) {
    cluster_->Run(absl::Milliseconds(200));
    ann.tcp.Send(frame.substr(at, 1'000));
  }
  EXPECT_EQ(ann.Hear(), Value(1, 1));
  EXPECT_GE(ann.waits, 4);
}

TEST_P(SlowLineTest, TheClientsClockStandsInForPongs) {
  auto ann = Hello();
  for (int ms = 12'000; ms < 70'000; ms += 5'000) {
    cluster_->Run(absl::Seconds(5));
    ann.Say("{'type':'ping','clock':", ms, "}");
  }
  ann.Say(Add(1, "ann"));
  EXPECT_THAT(ann.tcp.ReadUntil("value"), HasSubstr(R"("results":{"value)"));
}

TEST_P(SlowLineTest, OldPingsDoNotMakeACallFresh) {
  auto ann = Hello();
  for (int ms = 7'001; ms < 7'006; ++ms) {  // They were all sent at once, but arrive slowly.
    cluster_->Run(absl::Milliseconds(5'400));
    ann.Say("{'type':'ping','clock':", ms, "}");
  }
  ann.Say(Add(1, "ann"));
  const std::string heard = ann.tcp.ReadUntil("25 s");
  EXPECT_THAT(heard, HasSubstr("expected a pong"));
  EXPECT_THAT(heard, testing::Not(HasSubstr("results")));
}

INSTANTIATE_TEST_SUITE_P(Seeds, SlowLineTest, ::testing::ValuesIn(SeedsOr(1, 1)));

}  // namespace
}  // namespace troupe
