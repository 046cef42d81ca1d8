#include "troupe/actors/replication/mender.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "troupe/actors/replication/led_epoch.h"

namespace troupe {

// ---- Mender

bool Mender::IsElectable(ReplicaId id) const {
  return Contains(replica_.view.entry.isr, id) || Contains(replica_.view.entry.elr, id);
}

// A witness that is not listed for a while deletes its replica, and then has no position.
bool Mender::HasAllAcknowledged(ReplicaId id, const MendPage& page) const {
  if (IsElectable(id)) return true;
  const auto storage = replica_.view.storage_of_unelectable.find(id);
  return storage != replica_.view.storage_of_unelectable.end() && page.position != Version() &&
         std::ranges::count(damage().witnesses, storage->second) > 0;
}

ReplicaSet Mender::Awaited() const {
  const ShardEntry& entry = replica_.view.entry;
  ReplicaSet all = Union(Union(entry.isr, entry.elr), Union(entry.learners, entry.reserved));
  all = Difference(all, entry.forked);  // They have another history (P3.34).
  std::erase_if(all, [this](ReplicaId id) {
    const auto source = sources_.find(id);
    return id == replica_.self || (source != sources_.end() && source->second.used);
  });
  return all;
}

bool Mender::stuck() const {
  return !done() && !move_ && !pull_ && std::ranges::none_of(Awaited(), [this](ReplicaId id) {
    return replica_.view.IsAlive(id);
  });
}

void Mender::Send(ReplicaId to, ReplicaBody body, ReplicaEffects& out) const {
  out.send.push_back({to,
                      {.shard = replica_.shard,
                       .lineage = replica_.lineage,
                       .epoch = epoch_,
                       .primary = replica_.self,
                       .target = to,
                       .body = std::move(body),
                       .no_lease = true}});
}

void Mender::Tick(absl::Time now, ReplicaEffects& out) {
  next_tick_ = now + replica_.options.retry_after;
  for (const ReplicaId id : Awaited()) {
    if (!sources_[id].position && replica_.view.IsAlive(id)) Send(id, Heartbeat{}, out);
  }
  Proceed(now, out);
}

void Mender::OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message,
                       ReplicaEffects& out) {
  const auto source = sources_.find(from);
  if (source == sources_.end()) return;
  if (const auto* ack = std::get_if<Ack>(&message.body)) {
    source->second.position = ack->position;
    source->second.whole = ack->sync != SyncState::kLost;
    return Proceed(now, out);
  }
  const auto* page = std::get_if<MendPage>(&message.body);
  if (page == nullptr || !pull_ || pull_->from != from || pull_->reading != nullptr ||
      page->keys.first != pull_->rest.first || page->keys.end <= page->keys.first)
    return;
  if (!replica_.store.partial()) {
    TakePage(now, *page, page->keys.end);
    return Proceed(now, out);
  }
  MendPage kept = *page;
  kept.images = kept.images.Owned();
  pull_->reading = replica_.disk->Read(
      {.ranges = {page->keys}, .bytes_max = kChunkBytes},
      [this, kept = std::move(kept)](absl::Time later, const ReadImages& read, ReplicaEffects& to) {
        pull_->reading = nullptr;
        TakePage(later, kept, std::min(read.rest.value_or(kept.keys.end), kept.keys.end));
        Proceed(later, to);
      });
}

void Mender::Proceed(absl::Time now, ReplicaEffects& out) {
  if (done() || HandsOver(now, out)) return;
  if (damage().whole()) return Finish(now);
  if (pull_ && !replica_.view.IsAlive(pull_->from)) pull_.reset();
  if (!pull_) ChooseSource();
  if (pull_ && pull_->reading == nullptr && now >= pull_->ask_at && !replica_.DiskIsFull()) {
    pull_->ask_at = now + replica_.options.resend_after;
    Send(pull_->from, MendRequest{pull_->rest}, out);
  }
  if (pull_ || !Awaited().empty() || !MayServeWithHoles()) return;
  ReplicaDamage losses = FindLosses(replica_.store).value_or(ReplicaDamage());
  for (const DamageHole& hole : damage().holes) losses.Add(hole);
  const std::string state = losses.Encode();
  std::string row;
  ActorUpdate{.actor = RowOfLosses(), .version = {epoch_, 1}, .state = state}.AppendTo(row);
  Finish(now, std::move(row));
}

// Returns true while a move is proposed. It may be chosen until the map has another isr_version,
// and would void the leases of this replica, which therefore must not begin to lead (P3.14).
bool Mender::HandsOver(absl::Time now, ReplicaEffects& out) {
  const ShardView& view = replica_.view;
  if (move_ && move_->isr_version != view.entry.isr_version) move_.reset();
  for (const auto& [id, source] : sources_) {
    if (move_ || !source.position || !IsElectable(id) || !view.IsAlive(id)) continue;
    if (*source.position < replica_.position) continue;
    if (*source.position == replica_.position && !source.whole) continue;
    move_ = MovePrimary{replica_.shard, epoch_, view.entry.isr_version, replica_.self, id};
    pull_.reset();
  }
  if (!move_ || now < propose_at_) return move_.has_value();
  propose_at_ = now + replica_.options.retry_after;
  const bool possible = IsElectable(move_->to) && view.IsAlive(move_->to);
  out.propose.push_back(possible ? Command(*move_) : Command(Withdrawal(replica_, epoch_)));
  return true;
}

void Mender::ChooseSource() {
  for (const ReplicaId id : Awaited()) {
    Source& source = sources_[id];
    if (!source.position || !replica_.view.IsAlive(id)) continue;
    // A learner that is ahead has replaced what this replica needs, unless that is its lost end.
    source.used = (*source.position > reach_ && !damage().open_end) ||
                  Contains(replica_.view.old_programs, id);
    if (source.used) continue;
    // Even without a hole, one page is needed, which says whether the source has an open end.
    IdRange keys = damage().holes.empty() ? IdRange::Only(ActorId()) : damage().holes.front().keys;
    for (const DamageHole& hole : damage().holes)
      keys = {std::min(keys.first, hole.keys.first), std::max(keys.end, hole.keys.end)};
    pull_ = Pull{id, std::move(keys)};
    return;
  }
}

// The batches of the source above its mark may have been replaced by a later primary. They count
// only as far as this replica is known to have had the same ones.
Version Mender::TrustedUpTo(const MendPage& page) const {
  Version trusted = page.mark;
  const auto extend = [&](Version own) {
    if (own.epoch == page.position.epoch) trusted = std::max(trusted, own);
  };
  extend(reach_);
  for (const DamageHole& hole : damage().holes) extend(hole.upto);
  return std::min(trusted, page.position);
}

// If the source has batches that this replica may have lost, makes them a hole, begins the transfer
// again with all actors, and returns true.
bool Mender::ReachesFurther(const MendPage& page) {
  const Version reach =
      HasAllAcknowledged(pull_->from, page) ? page.position : std::min(page.mark, page.position);
  if (!damage().open_end || reach <= reach_) return false;
  damage().Add({.after = std::exchange(reach_, reach), .upto = reach});
  pull_ = Pull{pull_->from, IdRange()};
  return true;
}

// Takes the part of the page before `end`. The store has all its entries of that part.
void Mender::TakePage(absl::Time now, const MendPage& page, const ActorId& end) {
  std::optional<ReplicaDamage> theirs = ReplicaDamage::Decode(page.damage);
  if (!theirs || ReachesFurther(page)) return;
  const Version trusted = TrustedUpTo(page);
  theirs->Add({.after = trusted});
  replica_.store.RaiseMark(std::min(page.mark, replica_.position));

  std::map<ActorId, ActorUpdate> images;
  std::set<ActorId> actors;
  for (const ActorUpdate& image : page.images) {
    const ActorId& actor = *actors.emplace(image.actor).first;
    if (image.version > trusted) {
      theirs->Add({IdRange::Only(actor)});
      pull_->doubts.Add({IdRange::Only(actor)});
    } else if (image.kind == ActorUpdate::Kind::kImage) {
      images.emplace(actor, image);
    } else {
      theirs->AddLoose(image);
    }
  }
  for (const auto& [key, update] : theirs->loose) {
    if (key.second <= trusted && damage().MayLack(key.first, key.second))
      damage().loose.emplace(key, update);
  }
  auto loose = damage().loose.lower_bound({page.keys.first, {}});
  for (; loose != damage().loose.end() && loose->first.first < end; ++loose)
    actors.insert(loose->first.first);
  replica_.store.Scan({page.keys.first, end}, [&actors](const ActorId& actor, const StoredActor&) {
    actors.insert(actor);
    return true;
  });
  std::string for_disk;
  for (const ActorId& actor : actors) {
    if (actor >= end || !damage().Touches(IdRange::Only(actor))) continue;
    const auto image = images.find(actor);
    Merge(now, actor, image == images.end() ? nullptr : &image->second, *theirs, for_disk);
  }
  if (!for_disk.empty()) replica_.Keep(now, Updates(std::move(for_disk)));

  pull_->rest.first = end;
  pull_->ask_at = absl::InfinitePast();
  if (end < pull_->rest.end) return;
  for (const DamageHole& hole : pull_->doubts.holes) theirs->Add(hole);
  damage().Intersect(theirs->holes);
  // The source is not ahead, so the holes now have all that this replica lacks.
  if (HasAllAcknowledged(pull_->from, page) && !theirs->open_end) damage().open_end = false;
  sources_[pull_->from].used = true;
  pull_.reset();
}

// Brings one actor to the newest version that this replica and the source can make together. A
// replica that lacks the actor, although it cannot have missed a version of it, has erased it.
void Mender::Merge(absl::Time now, const ActorId& actor, const ActorUpdate* theirs,
                   const ReplicaDamage& their_damage, std::string& for_disk) {
  replica_.LeavePosition();
  ActorStore& store = replica_.store;
  const auto loose_of = [&actor](const ReplicaDamage& of) {
    return std::ranges::subrange(of.loose.lower_bound({actor, {}}),
                                 of.loose.upper_bound({actor, DamageHole().upto}));
  };
  const StoredActor* const held = store.Find(actor);
  ActorStore result;
  if (held != nullptr) result.Fill(now, held->Whole(now, actor));
  if (theirs != nullptr) {
    const bool erased_here = held == nullptr && !damage().MayLack(actor, theirs->version) &&
                             !damage().loose.contains({actor, theirs->version});
    if (!erased_here) result.Apply(now, *theirs);
  } else if (loose_of(their_damage).empty()) {
    Version seen;  // The newest version of which both know.
    const auto note = [&](Version version) {
      if (!their_damage.MayLack(actor, version)) seen = std::max(seen, version);
    };
    if (held != nullptr) note(held->version);
    for (const auto& [key, bytes] : loose_of(damage())) {
      const Updates one = Updates::Unchecked(bytes);
      if ((*one.begin()).kind == ActorUpdate::Kind::kDelta) note(key.second);
    }
    if (seen != Version())
      damage().AddLoose({actor, ActorUpdate::Kind::kTombstone, {seen.epoch, seen.seq + 1}});
  }
  for (const auto& [key, bytes] : loose_of(damage())) {
    for (const ActorUpdate& update : Updates::Unchecked(bytes)) result.Apply(now, update);
  }
  const StoredActor* const newest = result.FindWithTombstones(actor);
  if (newest == nullptr || (newest->tombstone() && held == nullptr)) return;
  const ActorUpdate update = newest->Whole(now, actor);
  if (store.Apply(now, update) == ActorStore::Outcome::kApplied) update.AppendTo(for_disk);
}

// Returns true if all that is missing belongs to certain actors, so that the others can be served.
bool Mender::MayServeWithHoles() const {
  return replica_.view.keeps_losses && !damage().open_end &&
         !damage().Touches(IdRange::ShardsOwnRows()) &&
         !damage().Touches(IdRange::WakeRows(0, UINT64_MAX));
}

// An outdated channel log would use the numbers of messages again, and their receivers would drop
// the new ones. Without a log, the shard sends under a new id.
void Mender::Salvage(absl::Time now) {
  const IdRange channel_log = IdRange::RowsOf(ActorId{0, "channels"});
  std::string tombstones;
  if (damage().open_end || damage().Touches(channel_log)) {
    replica_.store.Scan(channel_log, [&](const ActorId& row, const StoredActor&) {
      ActorUpdate{row, ActorUpdate::Kind::kTombstone, {epoch_, 1}}.AppendTo(tombstones);
      return true;
    });
  }
  Finish(now, std::move(tombstones));
}

// The last updates have the version of the first batch, which takes them to the other replicas.
void Mender::Finish(absl::Time now, std::string last_updates) {
  replica_.LeavePosition();
  const Updates updates(std::move(last_updates));
  for (const ActorUpdate& update : updates) replica_.store.Apply(now, update);
  replica_.position = reach_;
  replica_.disk->changes().OnSnapshot(replica_.position);
  replica_.disk->OnMended();
  replica_.Keep(now, updates);
}

// ---- MendSource

void MendSource::OnRequest(absl::Time now, const ReplicaMessage& message, ReplicaEffects& out) {
  const IdRange& keys = std::get<MendRequest>(message.body).keys;
  if (!replica_.store.partial()) return Answer(now, message, keys, out);
  if (reading_ != nullptr && reading_for_ == message.epoch) return;
  reading_for_ = message.epoch;
  reading_ = replica_.disk->Read(
      {.ranges = {keys}, .bytes_max = kChunkBytes},
      [this, message, keys](absl::Time later, const ReadImages& read, ReplicaEffects& to) {
        reading_ = nullptr;
        if (message.epoch != replica_.promised) return;
        Answer(later, message, {keys.first, std::min(read.rest.value_or(keys.end), keys.end)}, to);
      });
}

// The store has all its entries of `keys`.
void MendSource::Answer(absl::Time now, const ReplicaMessage& message, IdRange keys,
                        ReplicaEffects& out) const {
  std::string images;
  replica_.store.Scan(IdRange(keys), [&](const ActorId& actor, const StoredActor& stored) {
    if (images.size() >= kChunkBytes) {
      keys.end = actor;
      return false;
    }
    // A tombstone above the mark may be void, so it cannot be left out like an older one.
    if (!stored.tombstone() || stored.version > replica_.store.mark())
      stored.Whole(now, actor).AppendTo(images);
    return true;
  });
  const ReplicaDamage* const damage = replica_.on_disk() ? replica_.disk->damage() : nullptr;
  MendPage page{keys, replica_.position, replica_.store.mark(), Updates(std::move(images)),
                damage == nullptr ? ReplicaDamage().Encode() : damage->Encode(keys)};
  out.send.push_back({message.primary, message.Reply(std::move(page))});
}

}  // namespace troupe
