#include "troupe/actors/replication/update_codec.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/state/begun_turn.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/rpc/words.h"

namespace troupe::replica_codec {
namespace {

// ---- Updates

void EncodePatch(const StatePatch& from, wire::StatePatch::Builder out) {
  out.setFront(Size(from.front));
  out.setBack(Size(from.back));
  auto runs = out.initRuns(Size(from.runs.size()));
  for (unsigned i = 0; i < runs.size(); ++i) {
    runs[i].setOffset(Size(from.runs[i].offset));
    runs[i].setBytes(DataOf(from.runs[i].bytes));
  }
}

std::shared_ptr<const StatePatch> DecodePatch(wire::StatePatch::Reader in) {
  auto out = std::make_shared<StatePatch>(StatePatch{in.getFront(), in.getBack(), {}});
  if (out->front + out->back > kStateBytesMax) {
    throw Malformed{absl::StrCat("a patch for a state of ", out->front + out->back, " bytes")};
  }
  CheckLength(in.getRuns(), kEntriesMax, "runs of a patch");
  for (auto run : in.getRuns()) out->runs.push_back({run.getOffset(), TextOf(run.getBytes())});
  return out;
}

void EncodeUpdate(const ActorUpdate& from, absl::Time now, Patches patches,
                  wire::Update::Builder out) {
  SetActor(from.actor, out);
  out.setEpoch(from.version.epoch);
  out.setSeq(from.version.seq);
  out.setTurn(from.turn);
  out.setOldestRepeatable(from.oldest_repeatable);
  out.setResume(from.resume);
  out.setCalled(from.called);
  EncodeDuties(from.duties, now, out);
  switch (from.kind) {
    case ActorUpdate::Kind::kTombstone:
      out.setTombstone();
      return;
    case ActorUpdate::Kind::kImage: {
      auto image = out.initImage();
      if (from.state != nullptr) image.setState(DataOf(*from.state));
      EncodeRecords(from.records, now, image.initRecords());
      return;
    }
    case ActorUpdate::Kind::kDelta: {
      auto delta = out.initDelta();
      delta.setBaseEpoch(from.base.epoch);
      delta.setBaseSeq(from.base.seq);
      if (from.patch != nullptr && patches == Patches::kYes) {
        EncodePatch(*from.patch, delta.initNewState().initPatch());
      } else if (from.state != nullptr) {
        delta.initNewState().setBytes(DataOf(*from.state));
      }
      if (!from.records.empty()) EncodeRecords(from.records, now, delta.initChanges());
    }
  }
}

SharedUpdate DecodeUpdate(wire::Update::Reader in, absl::Time now) {
  auto out = std::make_shared<ActorUpdate>();
  out->actor = GetActor(in);
  out->version = {in.getEpoch(), in.getSeq()};
  out->turn = in.getTurn();
  out->oldest_repeatable = in.getOldestRepeatable();
  out->resume = in.getResume();
  out->called = in.getCalled();
  out->duties = DecodeDuties(in, now);
  switch (in.which()) {
    case wire::Update::TOMBSTONE:
      out->kind = ActorUpdate::Kind::kTombstone;
      return out;
    case wire::Update::IMAGE:
      out->kind = ActorUpdate::Kind::kImage;
      out->state = DecodeState(in.getImage().getState());
      out->records = DecodeRecords(in.getImage().getRecords(), now);
      out->records.whole = true;
      return out;
    case wire::Update::DELTA: {
      auto delta = in.getDelta();
      out->kind = ActorUpdate::Kind::kDelta;
      out->base = {delta.getBaseEpoch(), delta.getBaseSeq()};
      if (delta.getNewState().isBytes()) out->state = DecodeState(delta.getNewState().getBytes());
      if (delta.getNewState().isPatch()) out->patch = DecodePatch(delta.getNewState().getPatch());
      out->records = DecodeRecords(delta.getChanges(), now);
      return out;
    }
  }
  throw Malformed{"an unknown kind of update"};
}

}  // namespace

void EncodeUpdates(const std::vector<SharedUpdate>& from, absl::Time now,
                   capnp::List<wire::Update>::Builder out, Patches patches) {
  for (unsigned i = 0; i < out.size(); ++i) EncodeUpdate(*from[i], now, patches, out[i]);
}

std::vector<SharedUpdate> DecodeUpdates(capnp::List<wire::Update>::Reader in, absl::Time now) {
  CheckLength(in, kEntriesMax, "updates");
  std::vector<SharedUpdate> out;
  out.reserve(in.size());
  for (auto update : in) out.push_back(DecodeUpdate(update, now));
  return out;
}

}  // namespace troupe::replica_codec
