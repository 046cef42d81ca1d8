#include "troupe/actors/export/cluster_export.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/page_id.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/replication/batch_log.h"
#include "troupe/actors/replication/shard_export.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kReadAtOnce = 16;
constexpr int kExportAttempts = 5;  // If a node dies, the export starts again.
constexpr absl::Duration kPauseMax = absl::Seconds(3);
constexpr absl::Duration kPauseAgain = absl::Milliseconds(500);
constexpr absl::Duration kResumeLimit = absl::Seconds(2);
constexpr uint64_t kTraversalLimit = 1 << 28;

// Returns for each shard the id of an actor that belongs to the shard, so that calls can be sent
// there. The actor need not exist. Returns nullopt for a shard to which no actors of `types`
// belong.
std::vector<std::optional<ActorId>> NamesInShards(const ClusterState& map,
                                                  const std::set<uint64_t>& types) {
  std::vector<std::optional<ActorId>> out(map.shards.size());
  for (const uint64_t type : types) {
    // Try 20 keys for each shard. A hash spreads the keys over the shards, so the probability that
    // a shard gets no key is at most e^-20.
    for (size_t i = 0; i < 20 * out.size(); ++i) {
      ActorId actor{type, absl::StrCat(i)};
      auto& place = out[ShardOf(actor, map)];
      if (!place) place = std::move(actor);
    }
  }
  return out;
}

}  // namespace

ClusterExport::ClusterExport(Client& client, Receiver& receiver)
    : client_(client), receiver_(receiver), origin_(client.Origin()) {
  const SharedMap map = client.map();
  std::set<uint64_t> running, down;
  for (const NodeEntry& node : map->nodes) {
    if (node.state == NodeState::kLeft) continue;
    (node.state == NodeState::kFenced ? down : running)
        .insert(node.types.begin(), node.types.end());
  }
  const auto names = NamesInShards(*map, running), lost = NamesInShards(*map, down);
  for (ShardId shard = 0; shard < names.size(); ++shard) {
    if (names[shard]) {
      shards_.push_back({shard, *names[shard]});
    } else if (lost[shard]) {
      unreachable_ = NameOf({lost[shard]->type, "*"}, map.get());
    }
  }
}

Task<void> ClusterExport::Run() {
  if (!unreachable_.empty()) {
    co_await Fail(Failed(absl::StrCat("no running node hosts the actors ", unreachable_,
                                      ": start the nodes that are down first")));
  }
  for (int attempt = 1;; ++attempt) {
    auto trying = Try();
    auto outcome = co_await Settled(trying);
    if (outcome.ok()) co_return;
    if (attempt == kExportAttempts || never_quiet_) co_await Fail(kj::mv(outcome.exception()));
  }
}

kj::Promise<Payload> ClusterExport::Ask(const Shard& shard, const Question& question) {
  capnp::MallocMessageBuilder message;
  question(message.initRoot<wire::ExportRequest>());
  return origin_->Call(shard.name, kActivationInterface, kExportMethod, Payload::Of(message), {});
}

// Sends the request `question` to all shards. Resolves to true if all shards are quiet (no method,
// Tell() call or transaction is under way), and none has changed since it took its snapshot for the
// backup. Pass `copies` = true if `question` is the request to take that snapshot.
kj::Promise<bool> ClusterExport::AskAll(const Question& question, bool copies) {
  auto answers = kj::heapArrayBuilder<kj::Promise<bool>>(shards_.size());
  for (Shard& shard : shards_) {
    answers.add(Ask(shard, question).then([&shard, copies](Payload&& payload) {
      capnp::FlatArrayMessageReader reader(payload.words());
      const auto answer = reader.getRoot<wire::ExportAnswer>();
      const std::pair now{answer.getPosition().getEpoch(), answer.getPosition().getSeq()};
      if (copies) {
        shard.copy = answer.getExport();
        shard.position = now;
      }
      return answer.getPosition().getIsQuiet() && (shard.copy == 0 || shard.position == now);
    }));
  }
  return kj::joinPromises(answers.finish()).then([](kj::Array<bool>&& all) {
    return std::ranges::all_of(all, [](bool quiet) { return quiet; });
  });
}

Task<void> ClusterExport::Try() {
  auto copying = CopyAtOneMoment();
  auto copied = co_await Settled(copying);
  // Let the shards run new calls again. If this message does not reach a shard, its pause ends
  // after two seconds.
  auto resuming = Resume();
  co_await resuming;
  if (!copied.ok()) co_await Fail(kj::mv(copied.exception()));
  next_ = 0;
  auto lanes = kj::heapArrayBuilder<kj::Promise<void>>(kReadAtOnce);
  for (size_t i = 0; i < kReadAtOnce; ++i) lanes.add(ReadShards().AsPromise());
  auto reading = kj::joinPromises(lanes.finish());
  co_await reading;
}

kj::Promise<void> ClusterExport::Resume() {
  return client_.timer()
      .timeoutAfter(ToKj(kResumeLimit), AskAll([](auto request) { request.setResume(); }, false))
      .ignoreResult()
      .catch_([](kj::Exception&&) {});
}

kj::Promise<void> ClusterExport::Pause() {
  return AskAll([](auto request) { request.setPause(); }, false)
      .ignoreResult()
      .catch_([](kj::Exception&&) {})
      .then([this] { return client_.timer().afterDelay(ToKj(kPauseAgain)); })
      .then([this] { return Pause(); });
}

Task<void> ClusterExport::CopyAtOneMoment() {
  const kj::TimePoint late = client_.timer().now() + ToKj(kPauseMax);
  while (client_.timer().now() < late) {
    for (Shard& shard : shards_) shard.copy = 0;
    auto pausing = AskAll([](auto request) { request.setPause(); }, false);
    if (!co_await pausing) continue;
    auto copying = AskAll([](auto request) { request.setCopy(); }, true);
    if (!co_await copying) continue;
    auto checking = AskAll([](auto request) { request.setPause(); }, false);
    if (co_await checking) co_return;
  }
  never_quiet_ = true;
  co_await Fail(Failed(absl::StrCat("within ", absl::FormatDuration(kPauseMax),
                                    " there was no moment in which no method ran and no told call "
                                    "was under way")));
}

Task<void> ClusterExport::ReadShards() {
  while (next_ < shards_.size()) {
    auto reading = ReadPages(shards_[next_++]);
    co_await reading;
  }
}

Task<void> ClusterExport::ReadPages(const Shard& shard) {
  receiver_.Begin(shard.number);
  for (uint32_t number = 0;; ++number) {
    auto asking = Ask(shard, [&](auto request) {
      request.initPage().setExport(shard.copy);
      request.getPage().setNumber(number);
    });
    const Payload page = co_await asking;
    receiver_.Take(shard.number, page);
    capnp::FlatArrayMessageReader reader(page.words(), {.traversalLimitInWords = kTraversalLimit});
    if (reader.getRoot<wire::ExportAnswer>().getIsLast()) co_return;
  }
}

std::vector<ExportedActor> SplitByActor(const std::vector<SharedUpdate>& updates) {
  std::map<ActorId, ExportedActor> by_id;
  for (const SharedUpdate& update : updates) {
    const auto page = PageId::Decode(update->actor);
    if (!page) {
      by_id[update->actor].actor = update;
    } else if (page->number == kHeadPage) {
      by_id[page->owner].head_page = update;
    } else {
      by_id[page->owner].pages.push_back(update);
    }
  }
  std::vector<ExportedActor> out;
  for (auto& [id, exported] : by_id) {
    // An actor's StateMaps are stored in pages, which are all found through its head page. Pages
    // without a head page are left over from an unfinished restore.
    if (exported.head_page == nullptr) exported.pages.clear();
    if (exported.actor != nullptr) out.push_back(std::move(exported));
  }
  return out;
}

// Sends the pages of the actor's StateMaps first. The last request has the actor and its head page,
// through which all other pages are found. So the actor never sees half-restored maps, even if the
// restore is interrupted (P6.26).
Task<void> ImportActor(CallOrigin& origin, const ExportedActor& actor, absl::Time now) {
  std::vector<std::vector<SharedUpdate>> requests;
  if (!actor.pages.empty()) requests = InChunks(actor.pages);
  requests.emplace_back(1, actor.actor);
  if (actor.head_page != nullptr) requests.back().push_back(actor.head_page);
  for (const auto& updates : requests) {
    auto importing = origin.Call(actor.actor->actor, kActivationInterface, kImportMethod,
                                 EncodeImport(updates, now), {});
    co_await importing;
  }
}

}  // namespace troupe
