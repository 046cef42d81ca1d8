// Encodes and decodes an actor's pending work (Duties) for messages
// between the replicas of a shard (replication.capnp).
#include <algorithm>
#include <utility>

#include "troupe/actors/replication/update_codec.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

namespace troupe::replica_codec {

std::shared_ptr<const std::string> DecodeState(capnp::Data::Reader in) {
  if (in.size() > kStateBytesMax) throw Malformed{absl::StrCat("a state of ", in.size(), " bytes")};
  return std::make_shared<const std::string>(TextOf(in));
}

namespace {

// ---- Outboxes

void EncodeOutbox(const OutboxChanges& from, wire::Outbox::Builder out) {
  auto added = out.initAdded(Size(from.added.size()));
  for (unsigned i = 0; i < added.size(); ++i) {
    const Told& told = *from.added[i];
    SetActor(told.target, added[i]);
    auto number = added[i].initNumber();
    number.setTurn(told.number.turn);
    number.setIndex(told.number.index);
    added[i].setInterface(told.interface_id);
    added[i].setMethod(told.method_id);
    added[i].setIdHi(told.id.hi);
    added[i].setIdLo(told.id.lo);
    added[i].setParams(told.params.words().asBytes());
    if (!told.metadata.empty()) {
      EncodeMetadata(told.metadata, added[i].initMetadata(Size(told.metadata.entries().size())));
    }
  }
  auto done = out.initDone(Size(from.done.size()));
  for (unsigned i = 0; i < done.size(); ++i) {
    done[i].setTurn(from.done[i].turn);
    done[i].setIndex(from.done[i].index);
  }
}

CallMetadata MetadataOf(wire::Outbox::Told::Reader in) {
  if (!in.hasMetadata()) return {};
  CallMetadata out;
  auto failure = kj::runCatchingExceptions([&] { out = DecodeMetadata(in.getMetadata()); });
  if (failure != nullptr) throw Malformed{"metadata of a told call"};
  return out;
}

std::shared_ptr<const OutboxChanges> DecodeOutbox(wire::Outbox::Reader in) {
  CheckLength(in.getAdded(), kOutboxMax, "calls that were told");
  CheckLength(in.getDone(), kOutboxMax, "calls that were told and answered");
  auto out = std::make_shared<OutboxChanges>();
  for (auto told : in.getAdded()) {
    const auto params = told.getParams();
    if (params.size() > kOutboxBytesMax || params.size() % sizeof(capnp::word) != 0) {
      throw Malformed{absl::StrCat("parameters of a told call of ", params.size(), " bytes")};
    }
    const ToldNumber number{told.getNumber().getTurn(), told.getNumber().getIndex()};
    if (!out->added.empty() && number <= out->added.back()->number) {
      throw Malformed{"told calls out of their order"};
    }
    out->added.push_back(std::make_shared<const Told>(Told{
        number, GetActor(told), told.getInterface(), told.getMethod(),
        Id128{told.getIdHi(), told.getIdLo()}, Payload::Own(CopyWords(params)), MetadataOf(told)}));
  }
  for (auto done : in.getDone()) out->done.push_back({done.getTurn(), done.getIndex()});
  if (!std::ranges::is_sorted(out->done)) throw Malformed{"answered calls out of their order"};
  return out;
}

// ---- Agendas

void EncodeAgenda(const Agenda& from, wire::Agenda::Builder out) {
  out.setTables(from.tables);
  out.setWakeAt(absl::ToUnixNanos(from.wake.at));  // Gives the extreme values for infinite times.
  out.setReckoned(absl::ToUnixNanos(from.wake.reckoned));
}

SharedAgenda DecodeAgenda(wire::Agenda::Reader in) {
  const int64_t nanos = in.getWakeAt();
  const absl::Time at = nanos == INT64_MAX   ? absl::InfiniteFuture()
                        : nanos == INT64_MIN ? absl::InfinitePast()
                                             : absl::FromUnixNanos(nanos);
  return std::make_shared<const Agenda>(
      Agenda{in.getTables(), {at, absl::FromUnixNanos(in.getReckoned())}});
}

// ---- Turns that have begun

SharedBegun DecodeTurn(wire::BegunTurn::Reader in, absl::Time now) {
  SharedBegun out;
  auto failure = kj::runCatchingExceptions([&] { out = DecodeBegun(in, now); });
  KJ_IF_MAYBE (e, failure) throw Malformed{Words(*e)};
  return out;
}

}  // namespace

void EncodeDuties(const DutyChanges& from, absl::Time now, wire::Update::Builder out) {
  if (from.outbox != nullptr) EncodeOutbox(*from.outbox, out.initOutbox());
  if (from.begun != nullptr) EncodeBegun(*from.begun, now, out.initBegun());
  if (from.agenda != nullptr) EncodeAgenda(*from.agenda, out.initAgenda());
}

DutyChanges DecodeDuties(wire::Update::Reader in, absl::Time now) {
  DutyChanges out;
  if (in.hasOutbox()) out.outbox = DecodeOutbox(in.getOutbox());
  if (in.hasBegun()) out.begun = DecodeTurn(in.getBegun(), now);
  if (in.hasAgenda()) out.agenda = DecodeAgenda(in.getAgenda());
  return out;
}

}  // namespace troupe::replica_codec
