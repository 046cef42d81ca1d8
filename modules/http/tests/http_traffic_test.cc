// Tests of HttpTraffic: peers that send or read slowly cannot use up the memory or hold a
// connection forever.
#include "troupe/http/server/http_traffic.h"

#include <gtest/gtest.h>

#include <string>

#include "kj/async-io.h"

namespace troupe {
namespace {

class HttpTrafficTest : public ::testing::Test {
 protected:
  ~HttpTrafficTest() noexcept override {}

  // Returns what the promise was rejected with, or nothing if it resolved or still waits.
  template <typename T>
  std::string ErrorOf(kj::Promise<T>& promise) {
    if (!promise.poll(scope_)) return "";
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { promise.wait(scope_); })) {
      return e->getDescription().cStr();
    }
    return "";
  }

  kj::EventLoop loop_;
  kj::WaitScope scope_{loop_};
  kj::TimerImpl timer_{kj::origin<kj::TimePoint>()};
  PeerBuffers::Room room_{.most_bytes = 300 << 10};
  PeerBuffers buffers_{timer_, room_};
  HttpTraffic traffic_{timer_, buffers_};
};

TEST_F(HttpTrafficTest, ReadsABodyThatComesInParts) {
  auto pipe = kj::newOneWayPipe();
  auto body = traffic_.Read(*pipe.in, 200000);
  for (const size_t part : {1, 99999, 100000}) {
    const std::string text(part, 'x');
    pipe.out->write(text.data(), text.size()).wait(scope_);
  }
  EXPECT_EQ(body.wait(scope_), std::string(200000, 'x'));
}

TEST_F(HttpTrafficTest, EndsTheOldestTransferToMakeRoom) {
  auto first = kj::newOneWayPipe(), second = kj::newOneWayPipe(), third = kj::newOneWayPipe();
  auto oldest = traffic_.Write(*first.out, std::string(200 << 10, 'x'));
  auto slow = traffic_.Write(*second.out, std::string(90 << 10, 'x'));
  EXPECT_EQ(ErrorOf(oldest), "");
  auto quick = traffic_.Write(*third.out, std::string(100 << 10, 'x'));
  EXPECT_NE(ErrorOf(oldest).find("make room"), std::string::npos) << ErrorOf(oldest);
  EXPECT_EQ(ErrorOf(slow), "") << "there is enough room for this one";
  std::string seen(100 << 10, ' ');
  third.in->read(seen.data(), seen.size()).wait(scope_);
  quick.wait(scope_);
}

TEST_F(HttpTrafficTest, SlowTransfersLeaveRoomForOtherEventLoops) {
  PeerBuffers other_buffers(timer_, room_);
  HttpTraffic other(timer_, other_buffers);
  auto first = kj::newOneWayPipe(), second = kj::newOneWayPipe(), third = kj::newOneWayPipe();
  auto slow = traffic_.Write(*first.out, std::string(250 << 10, 'x'));
  auto too_much = other.Write(*second.out, std::string(100 << 10, 'x'));
  EXPECT_NE(ErrorOf(too_much).find("make room"), std::string::npos);
  EXPECT_EQ(ErrorOf(slow), "");
  timer_.advanceTo(kj::origin<kj::TimePoint>() + 2 * kj::SECONDS);
  EXPECT_NE(ErrorOf(slow).find("make room"), std::string::npos);
  auto later = other.Write(*third.out, std::string(100 << 10, 'x'));
  EXPECT_EQ(ErrorOf(later), "");
}

TEST_F(HttpTrafficTest, EndsATransferThatIsTooSlow) {
  auto pipe = kj::newOneWayPipe();
  auto body = traffic_.Read(*pipe.in, 1000);
  timer_.advanceTo(kj::origin<kj::TimePoint>() + 29 * kj::SECONDS);
  EXPECT_EQ(ErrorOf(body), "");
  timer_.advanceTo(kj::origin<kj::TimePoint>() + 31 * kj::SECONDS);
  EXPECT_NE(ErrorOf(body).find("too long"), std::string::npos);
}

}  // namespace
}  // namespace troupe
