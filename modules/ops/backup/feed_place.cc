#include "troupe/ops/backup/feed_place.h"

#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/ops/backup/merged_shard.h"

namespace troupe {
namespace {

uint64_t NumberOfSegment(ActorView entry) {  // 0 for any other entry.
  if (!IsShardsOwn(entry)) return 0;
  const ActorId id(entry);
  const auto row = RowId::Decode(id);
  return row && ChannelLog::IsSegment(id) ? row->id : 0;
}

}  // namespace

FeedPlace FeedPlace::Of(wire::FeedRequest::Place::Reader in) {
  return {.shard = in.getShard(),
          .lineage = in.getLineage(),
          .from = {in.getFromEpoch(), in.getFromSeq()},
          .seen = {in.getSeenEpoch(), in.getSeenSeq()},
          .segment = in.getSegment(),
          .segment_bytes = in.getSegmentBytes()};
}

void FeedPlace::WriteTo(wire::FeedRequest::Place::Builder out) const {
  out.setShard(shard);
  out.setLineage(lineage);
  out.setFromEpoch(from.epoch);
  out.setFromSeq(from.seq);
  out.setSeenEpoch(seen.epoch);
  out.setSeenSeq(seen.seq);
  out.setSegment(segment);
  out.setSegmentBytes(segment_bytes);
}

size_t FeedPlace::BytesKnownOf(ActorView entry) const {
  return segment != 0 && NumberOfSegment(entry) == segment ? segment_bytes : 0;
}

void FeedPlace::OnEntry(const ActorUpdate& entry) {
  const uint64_t number = NumberOfSegment(entry.actor);
  if (number == 0 || number < segment) return;
  segment = entry.kind == ActorUpdate::Kind::kTombstone ? 0 : number;
  segment_bytes = static_cast<uint32_t>(OffsetOfPiece(entry) + entry.books.size());
}

}  // namespace troupe
