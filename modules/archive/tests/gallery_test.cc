// What the commands read by the schemas of a point: an actor's history, and the blobs that it
// names.
#include <gmock/gmock.h>
#include <unistd.h>

#include <filesystem>

#include "archive_keeper.h"
#include "blob_mentions.h"
#include "cluster_fixture.h"
#include "exported_actors.h"
#include "gallery.troupe.h"
#include "history_command.h"
#include "troupe/actors/schemas/encode_schema.h"
#include "troupe/state_map/disk_map.h"

namespace troupe::gallery_test {
namespace {

using testing::HasSubstr;

Blob Photo(uint64_t number) { return {{1, number}, 100}; }

class GalleryActor final : public Gallery::Actor {
  Task<void> Fill() override {
    state_.cover = Photo(1);
    state_.rooms["east"].photos.assign({Blob(), Photo(2)});
    Room::Value room;
    room.photos.push_back(Photo(3));
    context().Tell(context().Get<Gallery>("other")).Show(Photo(4));
    auto writing = cellar_.Put(0, room);
    co_await writing;
  }
  Task<void> Show(Blob) override { return context().Sleep(absl::Seconds(20)); }
  Task<void> Sign(Gallery::Ref partner, uint32_t entries) override {
    state_.pin = "1234";
    state_.partner = partner;
    Room::Value room;
    room.code = std::string(1000, '4');
    for (uint32_t i = 0; i < entries; ++i) {
      auto writing = cellar_.Put(UINT64_MAX - i, room);
      co_await writing;
    }
  }

  DiskMap<uint64_t, Room::Value> cellar_{*this, "cellar"};
};

class GalleryTest : public ClusterFixture {
 protected:
  GalleryTest() {
    registry_.Host<GalleryActor>();
    sim::ClusterOptions options = Options();
    options.on_disk = true;
    Start({"a", "b", "c"}, options);
  }
  ~GalleryTest() noexcept override { std::filesystem::remove_all(place_); }

  Gallery::Ref At(const std::string& key) { return client_->Get<Gallery>(key); }
  StoredBackup Cut() {
    exported_.TakeFrom(*cluster_, *client_);
    StoredBackup backup = exported_.backup();
    backup.info.schemas.emplace_back(
        EncodeTypeSchema(*registry_.Find(capnp::typeId<Gallery>())).bytes());
    return backup;
  }
  void AddPoint() {
    const StoredBackup backup = Cut();
    const auto store = ArchiveStore::At(place_, "");
    ArchiveKeeper keeper(*store, {backup.info.cluster});
    NewPoint point{{absl::FromUnixSeconds(++points_), backup.info.cluster},
                   {1, static_cast<uint64_t>(points_)},
                   backup.info.schemas};
    point.cut.types = backup.info.types;
    const SharedMap map = ClientAccess(*client_).map();
    const size_t set = map->RoleOfType(capnp::typeId<Gallery>());
    point.homes[capnp::typeId<Gallery>()] = {map->FirstShardOf(set), map->roles[set].shards};
    PendingChanges changes(place_);
    for (const auto& [shard, lineage] : backup.info.lineages) {
      point.cut.shards[shard] = {lineage};
      changes.BeginScan(shard);
      for (const auto next = backup.open(shard); const auto page = next();)
        changes.TakeScanned(shard, *page);
    }
    keeper.Add(point, changes);
  }
  std::string History(std::vector<std::string> flags) const {
    flags.insert(flags.end(), {"Gallery/a", "--from", place_});
    testing::internal::CaptureStdout();
    EXPECT_EQ(RunHistoryCommand(flags), 0);
    return testing::internal::GetCapturedStdout();
  }

  const std::string place_ = testing::TempDir() + "gallery-" + std::to_string(::getpid());
  ExportedActors exported_;
  int64_t points_ = 0;
};

TEST_P(GalleryTest, NamesBlobsInStatesMapsAndWaitingCalls) {
  cluster_->Await(At("a").Fill());
  const StoredBackup backup = Cut();
  const auto named = [&backup](const RestoreOptions& restored) {
    BlobMentions mentions(backup, restored);
    mentions.Read();
    std::string out;
    for (const auto& [id, mention] : mentions.found())
      out += std::to_string(id.lo) + mention.actor.key + " ";
    return out;
  };
  EXPECT_EQ(named({}), "1a 2a 3a 4other ");
  EXPECT_EQ(named({.only = ActorId{capnp::typeId<Gallery>(), "a"}}), "1a 2a 3a ");
  EXPECT_EQ(named({.only = ActorId{capnp::typeId<Gallery>(), "b"}}), "");
  EXPECT_FALSE(BlobMentions(backup, {.without = {"Gallery"}}).are_possible());
}

TEST_P(GalleryTest, HasAHistoryWithoutSecrets) {
  for (const uint32_t entries : {1, 1, 13, 1500}) {
    cluster_->Await(At("a").Sign(At("b"), entries));
    AddPoint();
  }
  const std::string first = History({"--until", "@2", "--json"});
  EXPECT_THAT(first, testing::StartsWith(R"({"time":"1970-01-01T00:00:01.000Z","state":{)"));
  EXPECT_THAT(
      first,
      testing::EndsWith(R"("pin":"<secret>","partner":"Gallery/b"},"maps":[{"map":"cellar",)"
                        R"("key":"18446744073709551615","value":{"photos":[],"code":"<secret>"}}]})"
                        "\n"));
  const std::string all = History({});
  EXPECT_THAT(all, HasSubstr("  and 2 more, which --json lists\n1970-01-01T00:00:04.000Z"));
  EXPECT_THAT(all, testing::EndsWith("  its maps have changed, and are too large to compare\n"));
  EXPECT_EQ(std::ranges::count(all, '\n'), 2 + 12 + 2);
}

INSTANTIATE_TEST_SUITE_P(Seeds, GalleryTest, testing::Values(1));

}  // namespace
}  // namespace troupe::gallery_test
