// The quota that owners get as room becomes short, and the estimate of what each has stored.
#include "troupe/actors/state/storage_quotas.h"

#include <gtest/gtest.h>

#include "troupe/actors/names/hash_input.h"

namespace troupe {
namespace {

// Lets owners come one after the other and take all that they get. Returns the room that is left.
int64_t RoomAfterGreedyOwners(int64_t room, int owners) {
  int64_t counted = 0;
  const auto free = [&] { return room - 4 * counted; };
  for (int i = 0; i < owners; ++i) {
    for (int64_t own = 0; own < StorageQuotaFor(free(), 4 * counted, counted); own += 16 << 10)
      counted += 16 << 10;
  }
  return free();
}

uint64_t HashOfOwner(uint64_t number) { return HashInput(1, 2).Add(number).Hash(""); }

TEST(StorageQuotas, GreedyOwnersLeaveRoomEvenIfEachTakesAllThatItGets) {
  constexpr int64_t kRoom = int64_t{4} << 30;
  EXPECT_GT(RoomAfterGreedyOwners(kRoom, 1), kRoom * 3 / 4);
  EXPECT_GT(RoomAfterGreedyOwners(kRoom, 40), kRoom / 8);
  EXPECT_GT(RoomAfterGreedyOwners(kRoom, 1000), kRoom / 40);
}

TEST(StorageQuotas, WhatTheServiceStoresItselfDoesNotCountAgainstTheOwners) {
  EXPECT_EQ(StorageQuotaFor(800 << 20, int64_t{100} << 30, 0), 100 << 20);
}

TEST(OwnerBytes, TellsALargeOwnerFromANewOneAmongAMillion) {
  OwnerBytes bytes;
  for (uint64_t i = 0; i < 1'000'000; ++i) bytes.Add(HashOfOwner(i), 500);
  bytes.Add(HashOfOwner(7), 10 << 20);
  EXPECT_GT(bytes.Of(HashOfOwner(7)), 9 << 20);
  EXPECT_LT(bytes.Of(HashOfOwner(1'000'000)), 32 << 10);
}

TEST(OwnerBytes, GivesNoCreditAndSurvivesARestart) {
  OwnerBytes bytes, later;
  bytes.Add(HashOfOwner(1), -5000);
  bytes.Add(HashOfOwner(1), 2000);
  later.Load(bytes.Save());
  EXPECT_EQ(later.Of(HashOfOwner(1)), 2000);
  later.Halve();
  EXPECT_EQ(later.total(), 1000);
}

}  // namespace
}  // namespace troupe
