// The pipes between the processes of ranks keep all bytes in order, and keep strangers out.
#include <gmock/gmock.h>
#include <sys/socket.h>

#include <future>

#include "troupe/compute/ranks/rank_socket.h"
#include "troupe/compute/ranks/shared_memory.h"
#include "troupe/runtime/random.h"

namespace troupe::rank_pipes_test {

Welcome WelcomeOf(int rank, uint64_t epoch = 0) {
  return {{rank, 0, {"a", "a"}, {0, 0}}, {static_cast<uint64_t>(::getpid()), 7, epoch}, true};
}

// Writes and reads in pieces of all sizes, so that the pipe is often full and often empty.
void ExpectToCarryBytes(Pipe& from, Pipe& to, const std::function<void()>& look) {
  Random random(1);
  std::vector<std::byte> sent(8 << 20), got(sent.size());
  for (std::byte& one : sent) one = static_cast<std::byte>(random.Next());
  ConstBytes unsent = sent, piece;
  MutableBytes room = got;
  for (int round = 0; round < 10'000 && !room.empty(); ++round) {
    const auto some = [&](size_t most) {
      return std::min(most, 1 + random.Next() % (2u << round % 18));
    };
    for (size_t count = 1; count > 0 && !unsent.empty(); unsent = unsent.subspan(count)) {
      if (piece.empty()) piece = unsent.first(some(unsent.size()));
      const size_t head = std::min<size_t>(piece.size(), 40);
      piece = piece.subspan(count = from.Write(piece.first(head), piece.subspan(head)));
    }
    look();
    for (int i = 0; i < 300 && !room.empty(); ++i)
      room = room.subspan(to.Read(room.first(some(room.size()))));
  }
  EXPECT_TRUE(got == sent);
}

TEST(SharedMemory, CarriesBytesAndWakesARankThatSleeps) {
  const auto join = [](int rank) {
    return std::make_unique<SharedMemory>(WelcomeOf(rank), [](int) { ::usleep(100); });
  };
  auto joining = std::async(std::launch::async, join, 1);
  const auto first = join(0), second = joining.get();
  const auto from = first->Open(1);
  EXPECT_EQ(second->NextOpener(), 0);
  second->SetSleeping(true);
  ExpectToCarryBytes(*from, *second->Open(0), [] {});
  EXPECT_TRUE(ReceiveNote(second->bell()));
  EXPECT_FALSE(ReceiveNote(first->bell()));
}

struct SocketPair {
  explicit SocketPair(uint64_t epoch_of_dialer) {
    int ends[2];
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    dialer.emplace(OwnFd(ends[0]), WelcomeOf(0, epoch_of_dialer), 0, 1);
    acceptor.emplace(OwnFd(ends[1]), WelcomeOf(1), 0, 1);
    for (int i = 0; i < 3; ++i) Look();
  }
  void Look() {
    for (RankSocket* socket : {&*dialer, &*acceptor}) {
      if (pollfd file = socket->Wish(); ::poll(&file, 1, 0) > 0) socket->OnReady(file.revents);
    }
  }
  std::optional<RankSocket> dialer, acceptor;
};

TEST(RankSocket, CarriesBytesThroughTls) {
  SocketPair pair(0);
  ASSERT_TRUE(pair.dialer->is_open() && pair.acceptor->is_open());
  ExpectToCarryBytes(*pair.dialer, *pair.acceptor, [&] { pair.Look(); });
}

TEST(RankSocket, APeerWithoutTheSecretGetsNothingAndRestartsNobody) {
  SocketPair pair(1);
  EXPECT_FALSE(pair.dialer->is_open() || pair.acceptor->is_open());
  EXPECT_THAT(pair.dialer->Trouble(), testing::StartsWith("TLS: "));
  EXPECT_EQ(pair.acceptor->Trouble(), "");
}

}  // namespace troupe::rank_pipes_test
