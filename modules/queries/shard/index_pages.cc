#include "troupe/queries/shard/index_pages.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/queries/indexes.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// A new or small cluster fills an index within this time, so a lookup waits instead of failing.
constexpr absl::Duration kLookupAwaitsFilling = absl::Seconds(3);
constexpr absl::Duration kLookupAgain = absl::Milliseconds(50);
constexpr size_t kUsualIndexRowBytes = 80;  // On the disk.

// A page that may need several reads of the disk.
struct OpenIndexPage {
  IdRange rest;
  bool descending = false;
  size_t most = 0;
  std::vector<std::string> keys = {};
  std::string last = {};  // The place of the last key.
  bool has_more = false;
  Version newest = {};

  // The store has all entries from where the page goes on up to `limit`.
  void Take(const ActorStore& store, const ActorId& limit) {
    std::string_view place;
    const auto visit = [&](const ActorId& id, const StoredActor& stored) {
      newest = std::max(newest, stored.version);
      if (stored.tombstone()) return true;
      has_more = keys.size() == most;
      if (has_more) return false;
      place = IndexRowId::Decode(id).value_or(IndexRowId()).place;
      keys.emplace_back(KeyOfPlace(place));
      return true;
    };
    const ActorId divide = std::clamp(limit, rest.first, rest.end);
    if (descending) {
      store.ScanBackwards({divide, std::exchange(rest.end, divide)}, visit);
    } else {
      store.Scan({std::exchange(rest.first, divide), divide}, visit);
    }
    if (!place.empty()) last = place;
  }

  bool is_whole() const { return has_more || rest.first >= rest.end; }

  Payload Answer() const {
    MessageOut<wire::LookupAnswer> answer;
    auto list = answer->initKeys(static_cast<unsigned>(keys.size()));
    for (unsigned i = 0; i < list.size(); ++i) list.set(i, DataOf(keys[i]));
    if (has_more) answer->setLast(DataOf(std::string_view(last).substr(kIndexHashBytes)));
    return answer.ToPayload();
  }
};

void ReadIndexRows(ServingShard& shard, OpenIndexPage page, kj::Own<InboundCall> call) {
  if (page.is_whole()) {
    call->NoteEnd();
    return shard.commits.AnswerRead(kj::mv(call), page.Answer(), page.newest);
  }
  // The disk may have entries that are erased by now. So a later read is not smaller than the
  // first.
  DiskRead read{.ranges = {page.rest},
                .bytes_max = (page.most + 1) * kUsualIndexRowBytes,
                .usually_short = true,
                .backwards = page.descending};
  shard.cold.Read(std::move(read), [&shard, page = std::move(page),
                                    call = kj::mv(call)](const ActorId& limit) mutable {
    page.Take(shard.commits.store(), limit);
    ReadIndexRows(shard, std::move(page), kj::mv(call));
  });
}

// `index` is null if this program does not declare it.
CallOutcome RefuseLookup(const WorkerSelf& self, const ActorType& type, const KeptIndex* index) {
  if (index == nullptr) {
    return Overloaded(absl::StrCat("the program on node ", self.introduction.node,
                                   " does not declare this index of ", type.name),
                      ErrorCode::kIndexIncomplete);
  }
  std::string why = absl::StrCat("the index ", index->declared.name, " of ", type.name, " ",
                                 index->standing.Describe());
  if (index->standing.stage == IndexStanding::Stage::kFilling &&
      self.Now() < index->since + kLookupAwaitsFilling)
    return Moved{0, std::move(why), kLookupAgain};
  return Overloaded(why + "; see `troupe indexes`", ErrorCode::kIndexIncomplete);
}

}  // namespace

void AnswerLookup(WorkerSelf& self, KeptIndexes& indexes, ServingShard& shard,
                  kj::Own<InboundCall>& call) {
  capnp::FlatArrayMessageReader reader(call->params().words());
  const auto request = reader.getRoot<wire::LookupRequest>();
  const ActorType& type = *self.registry.Find(call->header().actor.type);
  const KeptIndex* index = nullptr;
  for (const KeptIndex& one : indexes.OfType(type.id)) {
    if (one.declared.id == request.getIndex()) index = &one;
  }
  if (index == nullptr || index->standing.stage != IndexStanding::Stage::kComplete)
    return call->Finish(RefuseLookup(self, type, index));
  const std::string hash = TextOf(request.getHash());
  KJ_REQUIRE(hash.size() == kIndexHashBytes && request.getMost() >= 1 &&
                 request.getMost() <= kIndexPageMax &&
                 std::max(request.getFirst().size(), request.getEnd().size()) <= kRowKeyBytesMax,
             "a lookup is malformed");
  // A value of `order` is shorter than this, and a zero byte follows it.
  const std::string end =
      request.hasEnd() ? TextOf(request.getEnd()) : std::string(2 * kOrderedBytesMax + 1, '\xff');
  OpenIndexPage page{{IndexRowId{index->edition(), hash + TextOf(request.getFirst())}.Encode(),
                      IndexRowId{index->edition(), hash + end}.Encode()},
                     request.getDescending(),
                     request.getMost()};
  call->NoteBegin();
  ReadIndexRows(shard, std::move(page), kj::mv(call));
}

}  // namespace troupe
