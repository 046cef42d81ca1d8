// StateEditor with generated values: after any change, the patched bytes decode to the state.
#include <gtest/gtest.h>

#include <bit>
#include <cmath>
#include <functional>
#include <limits>
#include <string>

#include "edit.troupe.h"
#include "spot.h"
#include "troupe/actors/activation/state_editor.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/random.h"
#include "troupe/sim/cluster.h"

namespace edits {
namespace {

using troupe::form::Part;
using State = DepotState::Value;
constexpr std::string_view kSecret = "secret";  // Most texts and keys begin with it.

// Changes values at random. The same seed makes the same changes.
class Changer {
 public:
  using MakeRef = std::function<Depot::Ref(const std::string& key)>;
  Changer(uint64_t seed, MakeRef make_ref) : random_(seed), make_ref_(std::move(make_ref)) {}

  void Change(State& state) {
    for (uint64_t left = random_.Below(4); left > 0; --left) {
      ChangeOneOf(state.items, state.by_name, state.counts, state.names, state.table, state.shorts,
                  state.reals, state.flags, state.blob, state.peers, state.voids, state.marks,
                  state.points, state.first);
    }
  }

 private:
  void ChangeOneOf(auto&... values) {
    uint64_t chosen = random_.Below(sizeof...(values));
    ((chosen-- == 0 ? Change(values) : void()), ...);
  }
  template <typename Value>
  Value Make() {
    Value value{};
    Change(value);
    return value;
  }
  size_t HowMany() { return depth_ == 1 && random_.Chance(0.15) ? random_.Below(80) : 1; }

  template <typename Number>
  requires std::is_integral_v<Number> || std::is_enum_v<Number>
  void Change(Number& number) {
    number = static_cast<Number>(random_.Chance(0.5) ? random_.Below(2) : random_.Next());
  }
  void Change(std::floating_point auto& real) {
    const double choices[] = {0, -0.0, 1.5, std::nan("1"), std::nan("2"), HUGE_VAL, 1e-3};
    real = static_cast<std::remove_reference_t<decltype(real)>>(choices[random_.Below(7)]);
  }
  void Change(std::string& text) {
    const size_t at = random_.Below(text.size() + 1);
    if (random_.Chance(0.1)) {
      text.clear();
    } else if (text.size() > 40) {
      text.replace(at, random_.Below(12), random_.Below(12), random_.Chance(0.5) ? 'y' : '\0');
    } else {
      text = std::string(kSecret) + std::to_string(random_.Below(100'000));
      text.append(random_.Below(random_.Chance(0.03) ? 900 : 12), 'x');
    }
  }
  void Change(absl::Duration& span) {
    const absl::Duration some = absl::Nanoseconds(static_cast<int64_t>(random_.Next()));
    span = random_.Chance(0.2) ? some * HUGE_VAL : some;
  }
  void Change(absl::Time& time) { time = absl::UnixEpoch() + Make<absl::Duration>(); }
  void Change(Depot::Ref& ref) {
    const std::string key = std::string(kSecret) + std::to_string(random_.Below(1000));
    ref = random_.Chance(0.2) ? Depot::Ref() : make_ref_(key);
  }
  void Change(std::monostate) {}
  void Change(Mark::Value) {}
  void Change(Spot& spot) { ChangeOneOf(spot.x, spot.y); }
  void Change(std::vector<bool>::reference flag) { flag.flip(); }

  void Change(Item::Value& item) {
    switch (random_.Below(14)) {
      case 0:
        return item.set_nothing();
      case 1:
        return Change(item.is_text() ? item.text() : item.set_text({}));
      case 2:
        return Change(item.set_data({}));
      case 3:
        return Change(item.set_number({}));
      case 4:
        return Change(item.set_owner({}));
      case 5:
        return Change(item.set_named({random_.Next(), ""}).key);
      case 6:
        return Change(item.set_wait({.times = Make<uint16_t>()}).span);
      default:
        ChangeOneOf(item.name, item.small, item.open, item.weight, item.size, item.seen,
                    item.parts);
    }
  }
  template <typename Value>
  void Change(std::optional<Value>& value) {
    value = random_.Chance(0.3) ? std::nullopt : std::optional(Make<Value>());
  }
  template <typename Value>
  void Change(std::vector<Value>& list) {
    ++depth_;
    const auto place = [&] {
      const size_t choices[] = {0, list.size(), random_.Below(list.size() + 1)};
      return static_cast<ptrdiff_t>(choices[random_.Below(3)]);
    };
    const uint64_t kind = list.empty() ? 0 : random_.Below(6);
    if (kind <= 2) {
      const ptrdiff_t at = place();
      for (size_t left = HowMany(); left > 0; --left) list.insert(list.begin() + at, Make<Value>());
    }
    if (kind == 2 || kind == 3) {
      const ptrdiff_t at = std::min(place(), std::ssize(list) - 1);
      const auto end = std::min(at + static_cast<ptrdiff_t>(HowMany()), std::ssize(list));
      list.erase(list.begin() + at, list.begin() + end);
    }
    for (size_t left = kind > 3 ? HowMany() : 0; left > 0; --left)
      Change(list[random_.Below(list.size())]);
    if (random_.Chance(0.005)) list.clear();
    --depth_;
  }
  template <typename Tree>
  requires requires { typename Tree::key_type; }
  void Change(Tree& tree) {
    ++depth_;
    for (size_t left = HowMany(); left > 0; --left) {
      auto entry = std::next(tree.begin(), static_cast<ptrdiff_t>(random_.Below(tree.size() + 1)));
      if (entry != tree.end() && random_.Chance(0.25)) {
        tree.erase(entry);
      } else if constexpr (requires { typename Tree::mapped_type; }) {
        const bool adds = entry == tree.end() || random_.Chance(0.5);
        Change(adds ? tree[Make<typename Tree::key_type>()] : entry->second);
      } else {
        tree.insert(Make<typename Tree::key_type>());
      }
    }
    --depth_;
  }

  troupe::Random random_;
  MakeRef make_ref_;
  int depth_ = 0;
};

class DepotActor final : public Depot::Actor {
  Task<void> Edit(uint64_t seed, bool fails) override {
    Changer(seed, [this](const auto& key) { return context().Get<Depot>(key); }).Change(state_);
    if (fails) throw troupe::Error("undone");
    co_return;
  }
  Task<State> View() const override { co_return state_; }
};

// Lets refs exist without a cluster. Nobody calls them.
class NoOrigin final : public troupe::CallOrigin {
  kj::Promise<troupe::Payload> Call(const troupe::ActorId&, uint64_t, uint16_t, troupe::Payload,
                                    const troupe::SendOptions&) override {
    return kj::NEVER_DONE;
  }
};

// Returns the bytes that Write() makes. Unlike ==, they tell NaNs and zeros apart.
std::string Written(const State& state, uint32_t version = 0) {
  troupe::OutgoingMessage message;
  state.Write(message.Init<DepotState>());
  return std::string(message.Borrow(version).bytes());
}

std::string WrittenAgain(std::string_view bytes) {
  troupe::IncomingMessage message(troupe::Payload::Own(troupe::CopyWords(bytes)),
                                  kj::refcounted<NoOrigin>());
  return Written(State::Read(message.root().getAs<DepotState>()), message.state_version());
}

size_t CountSecrets(std::string_view bytes) {
  size_t count = 0;
  for (size_t at = 0; (at = bytes.find(kSecret, at)) != std::string_view::npos; ++at) ++count;
  return count;
}

Depot::Ref LoneRef(const std::string& key) {
  return Depot::Ref(troupe::AnyRef(kj::refcounted<NoOrigin>(), capnp::typeId<Depot>(), key));
}

// The saved bytes of a state, which change as they do on a replica.
struct Replica {
  explicit Replica(const State& state) : bytes(std::make_shared<std::string>(Written(state))) {}

  // Returns the size of the patch, or nothing if the state was encoded whole.
  std::optional<size_t> Save(const State& state, uint32_t version = 0) {
    const Part part = Part::Of<Depot::Actor::StateForm_>(state);
    const auto edit = editor.Edit(part, version, *bytes, garbage_bytes);
    garbage_bytes = edit ? edit->garbage_bytes : 0;
    if (!edit) {
      bytes = std::make_shared<std::string>(editor.Encode(part, version, bytes->size()).value());
      return std::nullopt;
    }
    if (edit->patch.empty()) return 0;
    EXPECT_TRUE(troupe::PatchFits(bytes->size(), edit->patch));
    const std::string copied = troupe::ApplyPatch(*bytes, edit->patch);
    troupe::PatchState(edit->patch, bytes);
    EXPECT_TRUE(*bytes == copied);
    return edit->patch.size();
  }

  troupe::StateEditor editor;
  troupe::Row bytes;
  size_t garbage_bytes = 0;
};

TEST(StateEditor, LeavesExactlyTheStateAndNothingThatWasErased) {
  int patches = 0;
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    Changer changer(seed, LoneRef);
    State state;
    Replica replica(state);
    for (uint32_t turn = 0; turn < 300; ++turn) {
      SCOPED_TRACE(testing::Message() << "seed " << seed << ", turn " << turn);
      const uint32_t version = turn / 120;
      if (turn % 97 == 0) replica = Replica(state);  // The layout of Cap'n Proto's own builder.
      changer.Change(state);
      patches += replica.Save(state, version).value_or(0) > 0 ? 1 : 0;
      const std::string expected = Written(state, version);
      ASSERT_TRUE(WrittenAgain(*replica.bytes) == expected);
      ASSERT_EQ(CountSecrets(*replica.bytes), CountSecrets(expected));
      ASSERT_EQ(troupe::GarbageIn(*replica.bytes), replica.garbage_bytes);
      ASSERT_LE(replica.garbage_bytes, replica.bytes->size() / 4);
      const Part part = Part::Of<Depot::Actor::StateForm_>(state);
      const auto again = troupe::StateEditor().Edit(part, version, *replica.bytes, 0);
      ASSERT_TRUE(again && again->patch.empty());
    }
  }
  EXPECT_GT(patches, 800);
}

TEST(StateEditor, SendsFewBytesForASmallChangeOfALargeState) {
  State state;
  const auto item = [](int i) { return Item::Value{.name = "item " + std::to_string(i)}; };
  for (int i = 0; i < 2000; ++i) {
    state.items.push_back(item(i));
    state.by_name[std::to_string(i)] = item(i);
    state.peers.push_back(LoneRef(std::to_string(i)));
    state.shorts.push_back(static_cast<int16_t>(i));
  }
  Replica replica(State{});
  ASSERT_FALSE(replica.Save(state));
  const std::function<void()> changes[] = {
      [&] { ++state.items[700].small; },
      [&] { state.items[700].name += " with a longer name"; },
      [&] { state.items.insert(state.items.begin() + 900, item(-1)); },
      [&] { state.items.erase(state.items.begin()), state.items.push_back(item(-2)); },
      [&] { state.by_name.erase("15"), state.by_name["77a"] = item(-3); },
      [&] { state.by_name["500"].set_owner(LoneRef("new")); },
      [&] { state.peers.erase(state.peers.begin() + 5); },
      [&] { state.shorts.insert(state.shorts.begin() + 5, 1); }};
  for (int i = 0; const auto& change : changes) {
    change();
    EXPECT_LT(replica.Save(state).value_or(SIZE_MAX), 300U) << i++;
    EXPECT_TRUE(WrittenAgain(*replica.bytes) == Written(state));
  }
}

TEST(StateEditor, LeavesAStateThatMayBeOverALimitToItsWrite) {
  State deep;
  Item::Value* item = &deep.first;
  for (int i = 0; i < 40; ++i) item = &item->parts.emplace_back();
  const State many{.voids = std::vector<std::monostate>(20'000)};
  const State large{.blob = std::string(troupe::kStateBytesMax, 'x')};
  for (const State* state : {&std::as_const(deep), &many, &large}) {
    Replica replica(State{.blob = std::string(100'000, 'x')});
    State changed = *state;
    if (changed.blob.empty()) changed.blob.assign(100'000, 'x');
    const Part part = Part::Of<Depot::Actor::StateForm_>(changed);
    EXPECT_FALSE(replica.editor.Edit(part, 0, *replica.bytes, 0));
    EXPECT_FALSE(replica.editor.Encode(part, 0, 0));
  }
}

TEST(StateEditor, GivesUpAtAClassWithPointers) {
  troupe::StateEditor editor;
  const Labels::Value labels{.labels = {{"a"}}};
  EXPECT_FALSE(editor.Encode(Part::Of<troupe::form::Struct<0, 1>>(labels), 0, 0));
  EXPECT_FALSE(editor.TakesTurn());
}

TEST(StateEditor, RarelyTriesWhileEachTurnChangesMuchAndThenResumes) {
  State state{.reals = std::vector<double>(1000)};
  Replica replica(state);
  int tries = 0;
  for (int turn = 0; turn < 640; ++turn) {
    for (double& real : state.reals) ++real;
    if (!replica.editor.TakesTurn()) continue;
    EXPECT_FALSE(replica.Save(state));
    ++tries;
  }
  EXPECT_LT(tries, 40);
  for (int turn = 0; turn < 64; ++turn) {
    if (replica.editor.TakesTurn()) replica.Save(state);
  }
  for (int turn = 0; turn < 10; ++turn)
    EXPECT_TRUE(replica.editor.TakesTurn() && replica.Save(state));
}

TEST(StateEditor, StaysWithinMalformedBytes) {
  Changer changer(1, LoneRef);
  State state;
  for (int i = 0; i < 60; ++i) changer.Change(state);
  const std::string good = Written(state);
  troupe::Random random(1);
  int edits = 0;
  for (int i = 0; i < 2000; ++i) {
    std::string bad = good;
    bad[random.Below(bad.size())] = static_cast<char>(random.Next());
    EXPECT_LE(troupe::GarbageIn(bad), bad.size());
    const auto edit =
        troupe::StateEditor().Edit(Part::Of<Depot::Actor::StateForm_>(state), 0, bad, 0);
    if (!edit || edit->patch.empty()) continue;
    ASSERT_TRUE(troupe::PatchFits(bad.size(), edit->patch));
    ++edits;
  }
  EXPECT_GT(edits, 100);
}

class EditedStateTest : public testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(OnDisk, EditedStateTest, testing::Bool());

// Several turns share a batch, and some fail. Each check reads what a follower has patched.
TEST_P(EditedStateTest, SurvivesFailedTurnsAndItsNode) {
  troupe::Registry registry;
  registry.Host<DepotActor>({.durable = GetParam()});
  troupe::sim::Cluster cluster({.config = {.shards = 2}, .on_disk = GetParam()}, registry);
  ASSERT_TRUE(cluster.AwaitStable());
  const Depot::Ref depot = cluster.AddClient("client").Get<Depot>("a");
  State expected;
  for (uint64_t seed = 1; seed <= 400;) {
    std::vector<troupe::Task<void>> calls;
    for (uint64_t left = 1 + seed % 3; left > 0; --left, ++seed) {
      calls.push_back(depot.Edit(seed, false));
      Changer(seed, LoneRef).Change(expected);
    }
    if (seed % 7 == 0) {
      EXPECT_THROW(cluster.Await(depot.Edit(seed, true)), troupe::Error);
    }
    for (auto& call : calls) cluster.Await(kj::mv(call));
    if (seed % 50 > 2) continue;
    const std::string primary = cluster.PrimaryOf(depot.id());
    cluster.Kill(primary, troupe::SimDiskAfter::kKeep);
    ASSERT_TRUE(Written(cluster.Await(depot.View())) == Written(expected)) << seed;
    cluster.Restart(primary);
    ASSERT_TRUE(cluster.AwaitStable());
  }
  EXPECT_GT(Written(expected).size(), 10 * troupe::kEditedStateBytesMin);
}

}  // namespace
}  // namespace edits
