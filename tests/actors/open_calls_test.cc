// Tests of OpenCalls: each call is found by its serial, its number and its lane, and by nothing
// else.
#include "troupe/actors/calls/open_calls.h"

#include <algorithm>
#include <array>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace troupe {
namespace {

class OpenCallsTest : public ::testing::Test {
 protected:
  using Call = OpenCalls::Call;
  using Lane = OpenCalls::Lane;
  using Order = OpenCalls::Order;

  explicit OpenCallsTest(OpenCalls::LaneHash hash) : calls_(hash) {}
  OpenCallsTest() = default;

  static ActorId Actor(uint64_t key) { return {7, std::to_string(key)}; }
  Call& Add(uint64_t key, size_t owner = 0, Order order = Order::kInLane) {
    return calls_.Add(owners_[owner], {.actor = Actor(key)}, EmptyResults(), order);
  }
  Call& Send(Call& call) {
    calls_.MarkSent(call, ++last_number_);
    return call;
  }
  void End(Call& call) {
    Lane& lane = call.lane();
    calls_.Remove(call);
    calls_.DropIfEmpty(lane);
  }
  void CompareWithModel(uint64_t seed);

  std::array<OpenCalls::Owner, 3> owners_;
  OpenCalls calls_;
  uint64_t last_number_ = 0;
};

class CollidingLanesTest : public OpenCallsTest {
 protected:
  CollidingLanesTest()
      : OpenCallsTest([](const OpenCalls::Owner&, const ActorId&) { return uint64_t{0}; }) {}
};

TEST(OpenCalls, LeaveTheirOwnersWithoutLanes) {
  OpenCalls::Owner owner;
  {
    OpenCalls calls;
    for (const char* key : {"a", "b", "a"})
      calls.Add(owner, {{1, key}}, {}, OpenCalls::Order::kInLane);
  }
  EXPECT_EQ(owner.first_lane(), nullptr);
}

TEST_F(OpenCallsTest, ALaneHasTheCallsOfOneOwnerToOneActor) {
  Call &first = Add(1), &to_other = Add(2), &of_other = Add(1, 1), &second = Add(1);
  Call& alone = Add(1, 0, Order::kAlone);
  EXPECT_EQ(second.earlier_in_lane(), &first);
  EXPECT_EQ(calls_.FindLane(owners_[0], Actor(1)), &first.lane());
  EXPECT_EQ(first.lane().size(), 2u);
  for (const Call* call : {&to_other, &of_other, &alone}) EXPECT_EQ(call->lane().size(), 1u);
}

TEST_F(OpenCallsTest, ALaneKeepsItsIdUntilItIsEmpty) {
  Call &first = Add(1), &second = Add(1);
  const uint64_t id = first.serial();
  End(first);
  Lane& lane = second.lane();
  EXPECT_EQ(lane.id(), id);
  calls_.Remove(second);
  EXPECT_EQ(calls_.FindLane(owners_[0], Actor(1)), nullptr);
  Call& third = Add(1);
  calls_.DropIfEmpty(lane);
  EXPECT_EQ(third.lane().id(), third.serial());
  EXPECT_EQ(calls_.FindLane(owners_[0], Actor(1)), &third.lane());
}

TEST_F(OpenCallsTest, ACallThatIsSentBackWaitsAtItsOldPlace) {
  Call &first = Send(Add(1)), &second = Send(Add(1)), &third = Add(1);
  calls_.MarkWaiting(first);
  EXPECT_EQ(first.lane().first_waiting(), &first);
  End(first);
  EXPECT_EQ(second.lane().first_waiting(), &third);
  EXPECT_EQ(second.lane().in_flight(), 1u);
}

TEST_F(OpenCallsTest, AStaleOrForgedNumberFindsNothing) {
  End(Send(Add(1)));
  Call& call = Send(Add(1));  // It probably has the memory of the call before it.
  calls_.MarkWaiting(call);
  EXPECT_EQ(calls_.FindInFlight(0), nullptr);
  Send(call);
  EXPECT_EQ(calls_.FindInFlight(3), &call);
  for (const uint64_t stale : {0, 1, 2}) EXPECT_EQ(calls_.FindInFlight(stale), nullptr);
  for (int bit = 0; bit < 64; ++bit)
    EXPECT_EQ(calls_.FindInFlight(call.number() ^ uint64_t{1} << bit), nullptr) << bit;
}

TEST_F(OpenCallsTest, ALongCallAmongManyShortOnesTakesNoMoreRoom) {
  Call& slow = Send(Add(1));
  const size_t buckets = calls_.buckets();
  for (uint64_t i = 0; i < 100'000; ++i) {
    Call& call = Send(Add(i % 3));
    ASSERT_EQ(calls_.FindInFlight(last_number_), &call);
    ASSERT_EQ(calls_.FindInFlight(1), &slow);
    End(call);
  }
  EXPECT_EQ(calls_.oldest(), &slow);
  EXPECT_EQ(calls_.buckets(), buckets);
}

TEST_F(OpenCallsTest, ShrinksAfterABurstThoughSomeOfItsCallsStay) {
  constexpr uint64_t kBurst = 1 << 16, kEveryStays = 1024;
  for (uint64_t i = 1; i <= kBurst; ++i) Send(Add(i));
  EXPECT_LE(calls_.buckets(), 3 * 4 * kBurst);
  for (uint64_t i = 1; i <= kBurst; ++i) {
    if (i % kEveryStays != 0) End(*calls_.FindInFlight(i));
  }
  EXPECT_LE(calls_.buckets(), 3 * 16 * calls_.size());
  // The numbers of these calls all fall into one bucket now.
  for (uint64_t i = kEveryStays; i <= kBurst; i += kEveryStays) {
    ASSERT_NE(calls_.FindInFlight(i), nullptr);
    EXPECT_EQ(&calls_.FindInFlight(i)->lane(), calls_.FindLane(owners_[0], Actor(i)));
  }
}

// Makes random changes to the table and to a plain map, and compares all that the table tells.
void OpenCallsTest::CompareWithModel(uint64_t seed) {
  SCOPED_TRACE(seed);
  struct Entry {
    size_t owner;
    uint64_t key;
    Order order;
    uint64_t lane = 0;
    uint64_t number = 0;
  };
  std::map<uint64_t, Entry> model;  // By serial.
  const auto lane_in_model = [&](size_t owner, uint64_t key) -> uint64_t {
    for (const auto& [serial, entry] : model) {
      if (entry.owner == owner && entry.key == key && entry.order == Order::kInLane)
        return entry.lane;
    }
    return 0;
  };
  const auto serial_of = [](const Call* call) { return call == nullptr ? 0 : call->serial(); };
  std::mt19937_64 random(seed);
  const uint64_t keys = seed % 2 == 0 ? 2 : 40;
  std::vector<uint64_t> stale = {0};

  // The table fills and empties a few times, and is empty at the end.
  for (int step = 0; step < 3000 || !model.empty(); ++step) {
    const uint64_t adds_in_ten = step >= 3000 ? 0 : step / 500 % 2 == 0 ? 4 : 1;
    if (model.empty() || random() % 10 < adds_in_ten) {
      Entry entry{random() % owners_.size(), random() % keys,
                  random() % 10 == 0 ? Order::kAlone : Order::kInLane};
      const uint64_t serial = calls_.next_serial();
      if (entry.order == Order::kInLane) entry.lane = lane_in_model(entry.owner, entry.key);
      if (entry.lane == 0) entry.lane = serial;
      ASSERT_EQ(Add(entry.key, entry.owner, entry.order).serial(), serial);
      model.emplace(serial, entry);
    } else {
      const auto chosen = std::next(model.begin(), static_cast<int>(random() % model.size()));
      Call& call = *calls_.FindBySerial(chosen->first);
      uint64_t& number = chosen->second.number;
      if (number != 0) stale.push_back(number);
      if (random() % 3 == 0) {
        End(call);
        ASSERT_EQ(calls_.FindBySerial(chosen->first), nullptr);
        model.erase(chosen);
      } else if (std::exchange(number, 0) != 0) {
        calls_.MarkWaiting(call);
      } else {
        number = ++last_number_ | (random() % 4) << 44;  // As for proxied calls.
        calls_.MarkSent(call, number);
      }
    }

    ASSERT_EQ(calls_.size(), model.size());
    ASSERT_EQ(calls_.params_bytes(), model.size() * EmptyResults().size_bytes());
    ASSERT_EQ(calls_.FindInFlight(stale.back()), nullptr);
    ASSERT_EQ(calls_.FindInFlight(stale[random() % stale.size()]), nullptr);
    const size_t owner = random() % owners_.size();
    const uint64_t key = random() % keys;
    const Lane* found = calls_.FindLane(owners_[owner], Actor(key));
    ASSERT_EQ(found == nullptr ? 0 : found->id(), lane_in_model(owner, key));

    std::map<uint64_t, std::vector<uint64_t>> lanes;  // The serials in each lane.
    const Call* call = calls_.oldest();
    for (const auto& [serial, entry] : model) {
      ASSERT_EQ(serial_of(call), serial);
      ASSERT_EQ(call->number(), entry.number);
      ASSERT_EQ(calls_.FindInFlight(entry.number), entry.number == 0 ? nullptr : call);
      ASSERT_EQ(call->lane().id(), entry.lane);
      auto& lane = lanes[entry.lane];
      ASSERT_EQ(serial_of(call->earlier_in_lane()), lane.empty() ? 0 : lane.back());
      lane.push_back(serial);
      call = call->later();
    }
    ASSERT_EQ(call, nullptr);
    const auto waits = [&](uint64_t serial) { return model.at(serial).number == 0; };
    for (const auto& [id, serials] : lanes) {
      const Lane& lane = calls_.FindBySerial(serials.front())->lane();
      const auto waiting = std::ranges::find_if(serials, waits);
      ASSERT_EQ(serial_of(lane.first()), serials.front());
      ASSERT_EQ(serial_of(lane.first_waiting()), waiting == serials.end() ? 0 : *waiting);
      ASSERT_EQ(lane.size(), serials.size());
      ASSERT_EQ(std::ranges::count_if(serials, waits), std::ssize(serials) - int(lane.in_flight()));
    }
  }
  for (const auto& owner : owners_) EXPECT_EQ(owner.first_lane(), nullptr);
}

TEST_F(OpenCallsTest, AgreesWithASimpleModel) {
  for (uint64_t seed = 1; seed <= 6 && !HasFailure(); ++seed) CompareWithModel(seed);
}

TEST_F(CollidingLanesTest, AgreesWithASimpleModel) {
  for (uint64_t seed = 1; seed <= 4 && !HasFailure(); ++seed) CompareWithModel(seed);
}

}  // namespace
}  // namespace troupe
