// PageTree behaves like a std::map, writes few pages, and leaves no pages behind.
#include "troupe/state_map/tree/page_tree.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>

#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/state/actor_rows.h"
#include "troupe/runtime/random.h"
#include "troupe/state_map/state_map_types.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class PageTreeTest : public ::testing::Test {
 protected:
  using Model = std::map<std::string, std::string>;

  PageTreeTest() { Activate(); }

  // Forgets all pages that are not in the store, as a failover does.
  void Activate() {
    const auto stored = [this](uint64_t id) {
      const uint64_t number = id & kRowNumberMax;
      ++reads_;
      return store_.contains(number) ? store_.at(number) : nullptr;
    };
    pages_ = std::make_unique<ActorRows>(SetOf(StateMaps::kTable), stored);
  }
  // Saves the changed pages, as at the end of an actor's method, and puts them into the store.
  // Returns their size in bytes.
  size_t Replicate() {
    pages_->Save();
    const RowChanges changes = pages_->TakeChanges();
    for (const auto& [id, page] : changes.list()) {
      const uint64_t number = id & kRowNumberMax;
      store_[number] = page;
      if (page == nullptr) store_.erase(number);
    }
    return changes.bytes();
  }
  Rows Pages() { return Rows(*pages_, StateMaps::kTable, MapPage::IsWellFormed); }
  PageTree Tree(std::string_view name = "goods") { return PageTree(Pages(), name, "ss"); }
  static std::string ErrorOf(const std::function<void()>& work) {
    try {
      work();
    } catch (const PageTree::Error& error) {
      return error.what;
    }
    return "no error";
  }

  // Builds a damaged tree: a chain of `count` inner pages above one leaf. Both child pointers of
  // each inner page point to the next page in the chain. `level_of(n)` returns the level to write
  // into the inner page that has n pages below it.
  void PlantChain(uint64_t count, const std::function<int(uint64_t)>& level_of) {
    Tree().Put("a", "value");
    Replicate();
    const auto [root, leaf] = *store_.rbegin();
    store_[root + count] = leaf;
    for (uint64_t i = 0; i < count; ++i) {
      const std::string next = ToBigEndian(root + i + 1);
      const MapPage::Entry children[] = {{"", next}, {"z", next}};
      store_[root + i] =
          std::make_shared<const std::string>(MapPage::Encode(level_of(count - i), children));
    }
    Activate();
  }

  void ExpectAt(const MapPosition& found, const Model& model, Model::const_iterator expected) {
    ASSERT_EQ(static_cast<bool>(found), expected != model.end());
    if (!found) return;
    ASSERT_EQ(found.key(), expected->first);
    ASSERT_EQ(found.value(), expected->second);
  }
  void ExpectSearchesLike(const Model& model, const std::string& key) {
    auto before = [&](auto it) { return it == model.begin() ? model.end() : std::prev(it); };
    ASSERT_EQ(Tree().size(), model.size());
    ExpectAt(Tree().Find(key), model, model.find(key));
    ExpectAt(Tree().Seek(key, MapSearch::kAtOrAbove), model, model.lower_bound(key));
    ExpectAt(Tree().Seek(key, MapSearch::kAbove), model, model.upper_bound(key));
    ExpectAt(Tree().Seek(key, MapSearch::kAtOrBelow), model, before(model.upper_bound(key)));
    ExpectAt(Tree().Seek(key, MapSearch::kBelow), model, before(model.lower_bound(key)));
    ExpectAt(Tree().Seek(std::nullopt, MapSearch::kAtOrAbove), model, model.begin());
    ExpectAt(Tree().Seek(std::nullopt, MapSearch::kAtOrBelow), model, before(model.end()));
  }

  std::map<uint64_t, Row> store_;
  size_t reads_ = 0;
  std::unique_ptr<ActorRows> pages_;
};

TEST_F(PageTreeTest, KeepsTheChangesThatWereDoneBeforeAnErrorAmongSeveral) {
  PageTree tree = Tree();
  const auto changes = [&] {
    tree.Put("a", "value");
    tree.Put(std::string(kStateMapKeyBytesMax + 1, 'k'), "value");
  };
  EXPECT_THAT(ErrorOf([&] { tree.Together(changes); }), HasSubstr("a key of the map"));
  Replicate();
  Activate();
  EXPECT_EQ(Tree().size(), 1u);
}

TEST_F(PageTreeTest, BehavesLikeAStdMapUnderRandomOperations) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    Model model, saved;
    // Long keys make deep trees.
    const size_t padding = seed % 2 == 0 ? kStateMapKeyBytesMax - 4 : 40 * seed;
    auto any_key = [&] {
      const uint64_t number = random.Below(1500);
      return std::to_string(number) + std::string(number * 7919 % padding, '\xee');
    };
    for (int step = 0; step < 8000 && !HasFailure(); ++step) {
      const bool grows = step / 2000 % 2 == 0;
      std::string key = any_key();
      if (random.Below(10) < (grows ? 8u : 1u)) {
        const size_t bytes = random.Below(random.Below(100) == 0 ? 3 * kPageBytes : 100);
        Tree().Put(key, model[key] = std::string(bytes, static_cast<char>(step)));
      } else {
        if (const auto next = model.lower_bound(key); !grows && next != model.end()) {
          key = next->first;
        }
        ASSERT_EQ(Tree().Erase(key), model.erase(key) > 0);
      }
      if (random.Below(200) == 0) {
        pages_->Undo();
        model = saved;
      } else if (random.Below(40) == 0) {
        pages_->Save();
        saved = model;
        if (random.Below(2) == 0 && Replicate() > 0 && random.Below(2) == 0) Activate();
      }
      ExpectSearchesLike(model, random.Below(2) == 0 ? key : any_key());
    }
    for (const auto& [key, value] : model) ASSERT_TRUE(Tree().Erase(key));
    Replicate();
    ASSERT_TRUE(store_.empty()) << store_.size() << " pages are left";
  }
}

TEST_F(PageTreeTest, ReadsAndWritesFewPagesHoweverLargeItIs) {
  Random random(1);
  auto any_key = [&] { return std::to_string(random.Below(uint64_t{1} << 40)); };
  for (const size_t size : {1000, 100'000}) {
    while (Tree().size() < size) Tree().Put(any_key(), "value");
    Replicate();
    Activate();
    reads_ = 0;
    Tree().Find(any_key());
    EXPECT_LE(reads_, 4u);
    size_t bytes = 0;
    for (int i = 0; i < 500; ++i) {
      Tree().Put(any_key(), "value");
      bytes += Replicate();
    }
    EXPECT_LT(bytes / 500, kPageBytes) << size;
  }
}

TEST_F(PageTreeTest, FillsItsPagesIfKeysRiseAndMergesThemIfEntriesGo) {
  const std::string value(86, 'v');  // An entry takes 100 bytes.
  for (uint64_t i = 0; i < 4000; ++i) Tree().Put(ToBigEndian(i), value);
  Replicate();
  EXPECT_LE(store_.size(), 102u);
  for (uint64_t i = 0; i < 4000; ++i) {
    if (i % 20 != 0) Tree().Erase(ToBigEndian(i));
  }
  Replicate();
  EXPECT_LE(store_.size(), 22u);
}

TEST_F(PageTreeTest, WritesNothingForAValueThatIsThereAlready) {
  Tree().Put("key", "value");
  Replicate();
  Tree().Put("key", "value");
  EXPECT_TRUE(pages_->unsaved().empty());
}

TEST_F(PageTreeTest, WritesAPageAgainThatTheStoreIsAboutToDelete) {
  Tree().Put("key", "value");
  Replicate();
  Tree().Clear();
  pages_->Save();
  Tree().Put("key", "value");
  Replicate();
  Activate();
  EXPECT_TRUE(Tree().Find("key"));
}

TEST_F(PageTreeTest, ClearsOneMapOrAll) {
  for (const char* name : {"first", "second", "third"}) {
    for (int i = 0; i < 300; ++i) Tree(name).Put(std::to_string(i) + std::string(500, 'k'), name);
  }
  Replicate();
  const size_t of_each = (store_.size() - 1) / 3;
  Tree("second").Clear();
  Replicate();
  EXPECT_NEAR(store_.size(), 2 * of_each, 3);
  EXPECT_EQ(Tree("second").size(), 0u);
  EXPECT_EQ(Tree("third").Seek("", MapSearch::kAbove).value(), "third");
  PageTree::ClearAll(Pages());
  Replicate();
  EXPECT_TRUE(store_.empty());
}

TEST_F(PageTreeTest, RefusesWhatIsBeyondItsLimits) {
  EXPECT_THAT(ErrorOf([&] { Tree(""); }), HasSubstr("the name of a map must have 1 to"));
  EXPECT_THAT(ErrorOf([&] { Tree().Put(std::string(1025, 'k'), ""); }),
              HasSubstr("a key of the map would take 1025 bytes"));
  EXPECT_THAT(ErrorOf([&] { Tree().Put("", std::string(kStateMapValueBytesMax + 1, 'v')); }),
              HasSubstr("a value of the map would take"));
  for (size_t i = 0; i < kStateMapsMax; ++i) Tree(std::to_string(i)).Put("", "");
  EXPECT_THAT(ErrorOf([&] { Tree().Put("", ""); }), HasSubstr("the actor has entries in 64"));
  EXPECT_THAT(ErrorOf([&] { PageTree(Pages(), "0", "is"); }),
              HasSubstr("its entries were saved with other types"));
}

// The store may move an idle page in memory, and then returns the same bytes at another address.
// Such a page must still count as stored, and not against the limit for unstored pages.
TEST_F(PageTreeTest, PagesThatTheStoreHasCopiedDoNotCountAsWaiting) {
  const std::string value(kStateMapValueBytesMax, 'v');
  for (size_t bytes = 0; bytes < kWaitingRowBytesMax; bytes += value.size()) {
    Tree().Put(ToBigEndian(bytes), value);
    Replicate();
  }
  for (auto& [number, page] : store_) page = std::make_shared<const std::string>(*page);
  EXPECT_EQ(pages_->CheckRoom(), Rows::Room::kEnough);
}

TEST_F(PageTreeTest, LimitsThePagesThatWaitForTheStore) {
  const std::string value(kStateMapValueBytesMax, 'v');
  for (size_t bytes = 0; bytes < kWaitingRowBytesMax; bytes += value.size()) {
    ASSERT_EQ(pages_->CheckRoom(), Rows::Room::kEnough);
    Tree().Put(ToBigEndian(bytes), value);
    pages_->Save();
  }
  EXPECT_EQ(pages_->CheckRoom(), Rows::Room::kTooManyWait);
  pages_->TakeChanges();
  EXPECT_EQ(pages_->CheckRoom(), Rows::Room::kEnough);
}

// Pages come from other nodes and from backups, so wrong bytes must only cause errors.
TEST_F(PageTreeTest, ReportsDamagedPages) {
  for (int i = 0; i < 100; ++i) Tree().Put(std::to_string(i) + std::string(600, 'k'), "value");
  Replicate();
  const auto whole = store_;
  Random random(1);
  std::string errors;
  for (int round = 0; round < 300; ++round) {
    store_ = whole;
    Row& page = store_.at(random.Below(store_.size()));
    std::string bytes = *page;
    const size_t at = random.Below(std::min<size_t>(bytes.size(), round % 2 == 0 ? 30 : 10'000));
    bytes[at] = static_cast<char>(random.Below(4));
    page = std::make_shared<const std::string>(bytes);
    Activate();
    errors += ErrorOf([&] {
      Tree().Put("5", "value");
      MapPosition position = Tree().Seek(std::nullopt, MapSearch::kAbove);
      for (; position; position = Tree().Seek(position.key(), MapSearch::kAbove)) {
        Tree().Erase(position.key());
      }
    });
    PageTree::ClearAll(Pages());
  }
  EXPECT_THAT(errors, HasSubstr("is missing or damaged: restore the actor"));
}

TEST_F(PageTreeTest, RefusesAPageWithAKeyThatIsTooLong) {
  const std::string key(5000, 'z');
  const MapPage::Entry entries[] = {{"a", "value"}, {key, "value"}};
  EXPECT_FALSE(
      MapPage::IsWellFormed(std::make_shared<const std::string>(MapPage::Encode(0, entries))));
}

TEST_F(PageTreeTest, ClearDoesNotFollowPagesOfAWrongLevel) {
  PlantChain(1000, [](uint64_t) { return 2; });
  reads_ = 0;
  Tree().Clear();
  EXPECT_LT(reads_, 10u);
}

TEST_F(PageTreeTest, ASearchEndsSoonThoughPagesHaveTheSameChildren) {
  PlantChain(64, [](uint64_t below) { return static_cast<int>(below); });
  // Both children of each of the 64 inner pages are the same page, so the tree has 2^64 paths. The
  // search must report the damage without trying them all.
  EXPECT_THAT(ErrorOf([&] { Tree().Seek("m", MapSearch::kAtOrAbove); }), HasSubstr("damaged"));
}

// If a search for the next key could return the same key again, a loop over the map would never
// end.
TEST_F(PageTreeTest, ASearchNeverReturnsToItsKey) {
  PlantChain(1, [](uint64_t) { return 1; });
  EXPECT_THAT(ErrorOf([&] { Tree().Seek("a", MapSearch::kAbove); }), HasSubstr("damaged"));
}

TEST_F(PageTreeTest, DoesNotMergeLeavesThatAreInAWrongOrder) {
  PlantChain(1, [](uint64_t) { return 1; });
  const MapPage::Entry entries[] = {{"a", "1"}, {"b", "2"}};
  store_.rbegin()->second = std::make_shared<const std::string>(MapPage::Encode(0, entries));
  EXPECT_THAT(ErrorOf([&] { Tree().Erase("a"); }), HasSubstr("damaged"));
}

TEST_F(PageTreeTest, ADamagedHeadPageDoesNotMakeTheMapSeemEmpty) {
  Tree().Put("a", "value");
  Replicate();
  store_.at(0) = std::make_shared<const std::string>("damaged");
  Activate();
  EXPECT_THAT(ErrorOf([&] { Tree(); }), HasSubstr("its page 0 is missing or damaged"));
  PageTree::ClearAll(Pages());
  EXPECT_EQ(Tree().size(), 0u);
}

TEST(MapKey, ATimeKeepsItsOrderAndAllItsDigits) {
  const absl::Time epoch = absl::UnixEpoch();
  std::string before;
  for (const absl::Time time :
       {absl::InfinitePast(), epoch - absl::Milliseconds(1500), epoch - absl::Nanoseconds(1), epoch,
        epoch + absl::Nanoseconds(0.25), epoch + absl::Hours(9'000'000), absl::InfiniteFuture()}) {
    std::string bytes;
    MapKey<absl::Time>::Append(time, bytes);
    std::string_view rest = bytes;
    EXPECT_EQ(MapKey<absl::Time>::Take(rest), time);
    EXPECT_LT(std::exchange(before, bytes), bytes);
  }
}

TEST(MapKey, IsSortedLikeTheKeyItself) {
  using Key = std::pair<std::string, int64_t>;
  std::map<Key, std::string> encoded;
  for (const std::string& text : {std::string(), std::string(1, '\0'), std::string(2, '\0'),
                                  std::string("\1"), std::string("\2"), std::string("a"),
                                  std::string("a\0b", 3), std::string("ab"), std::string("\xff")}) {
    for (const int64_t number : {INT64_MIN, int64_t{-1}, int64_t{0}, int64_t{256}, INT64_MAX}) {
      MapKey<Key>::Append({text, number}, encoded[{text, number}]);
    }
  }
  std::string previous;
  for (const auto& [key, bytes] : encoded) {
    EXPECT_LT(std::exchange(previous, bytes), bytes);
    std::string_view rest = bytes;
    EXPECT_EQ(MapKey<Key>::Take(rest), key);
  }
}

// Pages are on disks and in backups, so later programs must read these very bytes.
TEST(MapPage, KeepsItsFormat) {
  std::string key;
  MapKey<std::pair<int, std::string>>::Append({-2, "a"}, key);
  const std::string value = MapValue<int>::Encode(258);
  const MapPage::Entry entry{key, value};
  using std::string_literals::operator""s;
  EXPECT_EQ(MapPage::Encode(0, {&entry, 1}),
            "\0\0\1\0\12\0\0\0\25\177\377\377\377\377\377\377\376a\0\1\2"s);
}

}  // namespace
}  // namespace troupe
