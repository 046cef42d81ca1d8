// Tests of NextStepOf(): what an activation does next. Some go through all inputs.
#include "troupe/actors/activation/next_step.h"

#include <array>
#include <functional>

#include "gtest/gtest.h"

namespace troupe {
namespace {

constexpr std::array kActorFlags = {&ActorFacts::held,
                                    &ActorFacts::moving,
                                    &ActorFacts::has_turn,
                                    &ActorFacts::mailbox_is_empty,
                                    &ActorFacts::parts_wait,
                                    &ActorFacts::urgent_waits,
                                    &ActorFacts::replay_waits,
                                    &ActorFacts::tentative,
                                    &ActorFacts::has_object,
                                    &ActorFacts::restart_is_due,
                                    &ActorFacts::new_object_is_unsafe,
                                    &ActorFacts::unfit,
                                    &ActorFacts::stopped,
                                    &ActorFacts::leaving,
                                    &ActorFacts::passes_calls_on,
                                    &ActorFacts::deactivated};

// Returns for how many of all possible inputs `holds` is true.
size_t CountActorsThat(const std::function<bool(const ActorFacts&, NextEntryKind)>& holds) {
  size_t count = 0;
  for (unsigned bits = 0; bits < 1U << kActorFlags.size(); ++bits) {
    ActorFacts actor;
    for (size_t i = 0; i < kActorFlags.size(); ++i) actor.*kActorFlags[i] = (bits >> i & 1U) != 0;
    if (actor.urgent_waits && !actor.parts_wait) continue;
    if ((actor.passes_calls_on || actor.deactivated) && !actor.leaving) continue;
    for (const size_t reads : {size_t{0}, size_t{1}, kReadersMax}) {
      actor.reads = reads;
      for (const auto entry : {NextEntryKind::kNone, NextEntryKind::kRead, NextEntryKind::kChange})
        count += holds(actor, entry) ? 1 : 0;
    }
  }
  return count;
}

TEST(NextStep, ACallSkipsTheMailboxOnlyIfItWouldRunNext) {
  const auto skips = [](const ActorFacts& actor, NextEntryKind call) {
    return call != NextEntryKind::kNone && MayRunAtOnce(actor, call);
  };
  EXPECT_GT(CountActorsThat(skips), 0U);
  EXPECT_EQ(CountActorsThat([&](ActorFacts actor, NextEntryKind call) {
              if (!skips(actor, call)) return false;
              actor.mailbox_is_empty = false;
              return NextStepOf(actor, call) != NextStep::kRunEntry;
            }),
            0U);
}

TEST(NextStep, NothingRunsBesideAChangingTurnOrAfterTheEnd) {
  EXPECT_EQ(CountActorsThat([](const ActorFacts& actor, NextEntryKind entry) {
              return (actor.has_turn || actor.stopped) && HasWork(NextStepOf(actor, entry));
            }),
            0U);
}

TEST(NextStep, AnEntryRunsOnlyOnAnObjectAndNoChangeBesideReads) {
  EXPECT_EQ(CountActorsThat([](const ActorFacts& actor, NextEntryKind entry) {
              return NextStepOf(actor, entry) == NextStep::kRunEntry &&
                     (!actor.has_object || entry == NextEntryKind::kNone ||
                      actor.reads == kReadersMax ||
                      (entry == NextEntryKind::kChange && actor.reads > 0));
            }),
            0U);
}

TEST(NextStep, OnlyTheReadsOfAHeldClusterOvertakeAnInterruptedRun) {
  EXPECT_EQ(CountActorsThat([](const ActorFacts& actor, NextEntryKind entry) {
              const NextStep step = NextStepOf(actor, entry);
              if (actor.held) return step == NextStep::kReplay || step == NextStep::kRunUrgent;
              return actor.replay_waits && step == NextStep::kRunEntry;
            }),
            0U);
}

TEST(NextStep, SaysWhatTheActorWaitsFor) {
  using enum NextStep;
  using enum NextEntryKind;
  EXPECT_EQ(NextStepOf({.has_object = true}, kNone), kIdle);
  EXPECT_EQ(NextStepOf({.moving = true, .mailbox_is_empty = false}, kNone), kAwaitMove);
  EXPECT_EQ(NextStepOf({.held = true, .replay_waits = true}, kNone), kAwaitRelease);
  EXPECT_EQ(NextStepOf({.tentative = true, .restart_is_due = true}, kNone), kAwaitSavepoint);
  EXPECT_EQ(NextStepOf({.leaving = true, .passes_calls_on = true}, kRead), kAwaitNextActivation);
  EXPECT_EQ(NextStepOf({.reads = 1}, kRead), kAwaitReadsOfOldObject);
  EXPECT_EQ(NextStepOf({.reads = 1, .has_object = true}, kChange), kAwaitReads);
}

TEST(NextStep, MakesAnObjectUnlessItWouldSeeTentativeChanges) {
  using enum NextStep;
  using enum NextEntryKind;
  EXPECT_EQ(NextStepOf({}, kChange), kMakeObject);
  EXPECT_EQ(NextStepOf({.restart_is_due = true}, kNone), kMakeObject);
  EXPECT_EQ(NextStepOf({.has_object = true, .restart_is_due = true}, kNone), kEndRestart);
  EXPECT_EQ(NextStepOf({.tentative = true, .new_object_is_unsafe = true}, kChange),
            kRefuseWithoutObject);
  EXPECT_EQ(NextStepOf({.parts_wait = true, .urgent_waits = true}, kChange), kRunUrgent);
}

}  // namespace
}  // namespace troupe
