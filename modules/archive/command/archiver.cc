#include "archiver.h"

#include <algorithm>
#include <chrono>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "metrics_port.h"
#include "operator_command.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Also with a longer --every, so that a cut finds little to keep, and moves need not wait.
constexpr absl::Duration kReadEvery = absl::Seconds(1);
constexpr absl::Duration kReadAgain = absl::Milliseconds(250);  // After a round without its point.
constexpr absl::Duration kStoreAgain = absl::Seconds(1);
constexpr absl::Duration kTidyEvery = absl::Seconds(20);
constexpr absl::Duration kRecordEvery = absl::Hours(1);
constexpr absl::Duration kRecordedAgeMax = absl::Minutes(1);
constexpr absl::Duration kSchemaLimit = absl::Milliseconds(300);
constexpr absl::Duration kSilentWithoutPoint = absl::Seconds(5);
// A full disk must not make the archiver scan the cluster each second.
constexpr Backoff kRestartPause{absl::Seconds(1), absl::Seconds(30)};
// While the bucket is away, each so many waiting files make the points one interval rarer. A day
// then leaves 7,000 files, which can all be open.
constexpr size_t kWaitingFilesPerInterval = 300;

}  // namespace

Archiver::Archiver(Client& client, const ArchiveStore& store, ArchiveKeeper& keeper,
                   Options options)
    : client_(client),
      store_(store),
      keeper_(keeper),
      options_(options),
      cluster_(ClientAccess(client).map()->cluster),
      json_calls_(
          ClientAccess(client).Origin(), [&client] { return ClientAccess(client).map(); }, nullptr),
      no_point_("there is no new point", kSilentWithoutPoint),
      storing_("new points wait in " + store.local(), kStoreAgain,
               [this, has_said = false]() mutable {
                 while (keeper_.Store()) {
                   if (std::exchange(has_said, true)) continue;
                   std::cout << "stored the point "
                             << TextOfPoint(keeper_.newest_stored().value_or(absl::Time()))
                             << std::endl;
                 }
               }),
      tidying_("files are not merged or deleted", kTidyEvery, [this] {
        keeper_.Scrub();
        is_replaced_ = is_replaced_ || !keeper_.Tidy();
      }) {
  // No point shall lack a schema that the one before it had, also if no node hosts the type now.
  if (const auto newest = keeper.newest()) {
    const BackupInfo info = newest->Info();
    for (const std::string& bytes : info.schemas) {
      auto schema = std::make_shared<const TypeSchema>(Payload::Own(CopyWords(bytes)));
      schemas_[schema->id()] = schema;
    }
  }
}

absl::Time Archiver::Now() const { return ClientAccess(client_).host().clock().Now(); }

void Archiver::TakeScanned(ShardId shard, const Updates& page) {
  Write([&] { pending_->TakeScanned(shard, page); });
}

void Archiver::TakeChanges(ShardId shard, const Updates& page) {
  Write([&] { pending_->TakeChanges(shard, page); });
}

void Archiver::Write(absl::FunctionRef<void()> write) {
  try {
    write();
  } catch (const kj::Exception& error) {
    has_failed_ = true;
    unwritten_.Note(Words(error));
    throw;
  }
}

bool Archiver::is_writing() const {
  return writing_.valid() &&
         writing_.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
}

bool Archiver::has_unstored_points() const { return is_writing() || keeper_.waiting_files() > 0; }

// Leaves feed_ empty while the archiver must wait.
void Archiver::RestartIfNeeded() {
  if (writing_.valid() && !is_writing()) {
    Write([this] { writing_.get(); });
    unwritten_.End();
    pause_ = absl::ZeroDuration();
  }
  if (!has_failed_ && !keeper_.needs_restart()) return;
  has_failed_ = true;
  if (feed_) {
    const std::lock_guard lock(mutex_);
    counts_of_former_feeds_ = counts_;
  }
  feed_.reset();
  pending_ = nullptr;
  if (writing_.valid() || Now() < next_restart_) return;
  next_restart_ = Now() + (pause_ = kRestartPause.Next(pause_));
  Write([this] { pending_ = std::make_shared<PendingChanges>(store_.local()); });
  feed_.emplace(client_, static_cast<FeedSink&>(*this), options_.shards, keeper_.Restart());
  has_failed_ = false;
}

Task<void> Archiver::Run() {
  for (;;) {
    const absl::Time began = Now();
    auto stepping = Step();
    auto stepped = co_await Settled(stepping);
    if (is_replaced_)
      co_await Fail("a later archiver has taken over " + store_.location() + ", so this one ends");
    // The client has no map while it changes to another cluster.
    if (const SharedMap map = ClientAccess(client_).map(); !map || map->cluster != cluster_) {
      co_await Fail("the nodes now form another cluster, which needs an archive of its own: " +
                    store_.location() + " stays as it is");
    }
    if (!stepped.ok() && !has_failed_) no_point_.Note(Words(stepped.error()));
    const size_t scans = feed_ ? feed_->open_scans() : 0;
    if (feed_) {
      const ClusterFeed::Counts &now = feed_->counts(), &former = counts_of_former_feeds_;
      const std::lock_guard lock(mutex_);
      counts_ = {former.scans + now.scans, former.holds + now.holds, former.held + now.held};
      open_scans_ = scans;
    }
    RecordBackup();
    const absl::Time next = stepped.ok() && scans > 0
                                ? began
                                : std::clamp(next_point_, began + kReadAgain, began + kReadEvery);
    auto waiting = ClientAccess(client_).timer().afterDelay(
        ToKj(std::max(next - Now(), absl::ZeroDuration())));
    co_await waiting;
  }
}

Task<void> Archiver::Step() {
  RestartIfNeeded();
  if (!feed_) co_return;
  ClusterFeed& feed = *feed_;
  const absl::Time began = Now();
  auto asking = AskForSchemas();
  co_await asking;
  auto reading = feed.Read();
  co_await reading;
  if (began < next_point_ - kReadAgain / 2) co_return;
  if (writing_.valid()) co_return no_point_.Note("the last point is still being written");
  if (const std::string why = feed.WhyNoCut(); !why.empty()) co_return no_point_.Note(why);
  auto cutting = feed.Cut();
  CutHead cut = co_await cutting;
  const SharedMap map = ClientAccess(client_).map();
  if (cut.cluster == cluster_ && map != nullptr && map->cluster == cluster_)
    AddPoint(std::move(cut), *map);
  const auto intervals =
      static_cast<int64_t>(1 + keeper_.waiting_files() / kWaitingFilesPerInterval);
  next_point_ = began + std::max(options_.every, kReadEvery * intervals);
  no_point_.End();
}

void Archiver::AddPoint(CutHead cut, const ClusterState& map) {
  if (!cut.loss.empty()) {
    PrintError(absl::StrCat("warning: the cluster has lost data before ", TextOfPoint(cut.at), ": ",
                            cut.loss, ". The last point before it stays for all of --keep"));
  }
  NewPoint point{std::move(cut), ClientAccess(client_).host().RandomId(), {}};
  for (const HostedType& type : map.types) {
    const size_t set = map.RoleOfType(type);
    point.homes[type.id] = {map.FirstShardOf(set), map.roles[set].shards};
  }
  point.schemas.reserve(schemas_.size());
  for (const auto& [type, schema] : schemas_) point.schemas.emplace_back(schema->encoded().bytes());
  writing_ = std::async(std::launch::async,
                        [this, point = std::move(point), changes = std::move(pending_)]() mutable {
                          keeper_.Add(point, *std::exchange(changes, nullptr));
                          storing_.Wake();
                        });
  Write([this] { pending_ = std::make_shared<PendingChanges>(store_.local()); });
}

// A schema is asked for again only when the type's nodes have changed. One that does not come
// delays no point: the points have the former one until then.
kj::Promise<void> Archiver::AskForSchemas() {
  const SharedMap map = ClientAccess(client_).map();
  if (map == nullptr) return kj::READY_NOW;
  kj::Vector<kj::Promise<void>> asked;
  for (const HostedType& type : map->types) {
    if (type.retired || (options_.shards == FedShards::kDurable && !type.durable)) continue;
    asked.add(json_calls_.SchemaOf(type.id).then(
        [this, id = type.id](auto&& schema) { schemas_[id] = schema; }, [](kj::Exception&&) {}));
  }
  return kj::joinPromises(asked.releaseAsArray())
      .exclusiveJoin(ClientAccess(client_).timer().afterDelay(ToKj(kSchemaLimit)));
}

// So the alert for old backups also fires if the archiver is gone for good (A11).
void Archiver::RecordBackup() {
  const absl::Time stored = keeper_.newest_stored().value_or(absl::InfinitePast());
  if (Now() < next_record_ ||
      stored < ClientAccess(client_).host().clock().WallNow() - kRecordedAgeMax)
    return;
  // One shard is enough for the alert. Thousands would renew their leases for a minute.
  const SharedMap map = ClientAccess(client_).map();
  const auto type = std::ranges::find_if(map->types, [this](const HostedType& one) {
    return !one.retired && (one.durable || options_.shards == FedShards::kAll);
  });
  if (type == map->types.end()) return;
  next_record_ = Now() + kRecordEvery;
  const ActorId address{type->id, ""};
  const ShardId shard = ShardOf(address, *map);
  auto calls = kj::heap<ShardCalls>(client_, std::map<ShardId, ActorId>{{shard, address}});
  auto recording = calls->Import(
      shard, [stored](auto request) { request.setRecordBackup(absl::ToUnixSeconds(stored)); });
  recording_ =
      recording.ignoreResult().attach(kj::mv(calls)).eagerlyEvaluate([this](kj::Exception&&) {
        next_record_ = Now() + kRecordedAgeMax;
      });
}

void Archiver::WriteMetrics(MetricsText& text) const {
  AddNewestPoint(text, keeper_.newest_stored());
  text.Add("troupe_archive_waiting_files", "gauge", "Files of points that are not uploaded yet.",
           static_cast<double>(keeper_.waiting_files()));
  const std::lock_guard lock(mutex_);
  text.Add("troupe_archive_open_scans", "gauge",
           "Shards that are being read whole. There is no new point meanwhile.",
           static_cast<double>(open_scans_));
  text.Add("troupe_archive_scans_total", "counter", "Scans of a shard that were begun.",
           static_cast<double>(counts_.scans));
  text.Add("troupe_archive_holds_total", "counter",
           "Cuts for which the nodes have held answers back.", static_cast<double>(counts_.holds));
  text.Add("troupe_archive_held_seconds_total", "counter",
           "How long the nodes have held answers back for cuts.",
           absl::ToDoubleSeconds(counts_.held));
}

}  // namespace troupe
