#include "troupe/actors/shard/shard_inspection.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/inspect.capnp.h"
#include "troupe/actors/shard/serving_shard.h"
#include "troupe/actors/shard/shard_salvage.h"
#include "troupe/actors/shows_rows.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kInspectedEntriesMax = 1000;  // The worker lists them in one step.

// One attempt to make the answer. The store has all of `fetched` that exists.
class Inspection {
 public:
  struct OnDiskOnly {
    ActorId entry;
  };

  Inspection(ServingShard& shard, const ActorId& actor, const std::set<ActorId>& fetched)
      : registry_(shard.worker.registry()),
        store_(shard.commits.store()),
        actor_(actor),
        fetched_(fetched) {}

  // Throws OnDiskOnly, or FAILED.
  Payload Answer(wire::InspectRequest::Reader request) {
    capnp::MallocMessageBuilder message;
    auto out = message.initRoot<wire::InspectAnswer>();
    const StoredActor* const stored = Find(actor_);
    const BooksSummary books = stored == nullptr ? BooksSummary() : BooksSummary::Of(stored->books);
    agenda_ = books.agenda;
    const StoredActor* const with_state =
        agenda_.has_savepoint() ? Find(Savepoint::RowOfState(actor_)) : stored;
    const std::string_view state = with_state == nullptr ? std::string_view() : *with_state->state;
    out.setExists(!state.empty() || books.has_begun ||
                  (agenda_.tables & ~SetOf(kSavepointTable)) != 0);
    if (request.hasEntries()) {
      AddEntries(request.getEntries(), out);
    } else {
      out.setState(DataOf(state));
      out.setVersion(VersionOfState(state).c_str());
      AddLists(out);
    }
    return Payload::Of(message);
  }

  Version newest() const { return newest_; }  // Of the entries that the answer depends on.

 private:
  struct Shower {
    const ShowsRows* module;
    TableId table;
  };

  const StoredActor* Find(const ActorId& entry) {
    const StoredActor* const stored = store_.FindWithTombstones(entry);
    if (stored == nullptr && store_.partial() && !fetched_.contains(entry)) throw OnDiskOnly{entry};
    if (stored == nullptr) return nullptr;
    newest_ = std::max(newest_, stored->version);
    return stored->tombstone() ? nullptr : stored;
  }

  Row ReadRow(TableId table, uint64_t number) {
    const auto read = [this](uint64_t id) {
      const StoredActor* const row = Find(RowId{actor_, id}.Encode());
      return row == nullptr ? nullptr : row->state;
    };
    const uint64_t id = IdOfRow(table, number);
    return agenda_.has_savepoint() ? Savepoint::ReadFinal(read, id) : read(id);
  }

  std::vector<Shower> Showers() const {
    std::vector<Shower> showers;
    for (const auto& module : registry_.modules()) {
      if (const auto* shows = dynamic_cast<const ShowsRows*>(module.get()))
        showers.push_back({shows, module->table()});
    }
    return showers;
  }

  bool HasRows(TableId table) {
    return ((agenda_.tables & SetOf(table)) != 0 || agenda_.has_savepoint()) &&
           ReadRow(table, kHeadRow) != nullptr;
  }

  void AddLists(wire::InspectAnswer::Builder out) {
    const std::vector<Shower> showers = Showers();
    auto lists = out.initLists(static_cast<unsigned>(showers.size()));
    for (unsigned i = 0; i < lists.size(); ++i) {
      const Shower& shower = showers[i];
      lists[i].setSubject(shower.module->subject());
      const auto read = [&](uint64_t number) { return ReadRow(shower.table, number); };
      if (HasRows(shower.table)) Write(shower.module->ListItems(read), lists[i]);
    }
  }

  void AddEntries(wire::InspectRequest::Entries::Reader asked, wire::InspectAnswer::Builder out) {
    ShowsRows::EntryRequest request{TextOf(asked.getName()), std::nullopt, std::nullopt,
                                    std::clamp<size_t>(asked.getMost(), 1, kInspectedEntriesMax)};
    if (asked.hasAfter()) request.after = TextOf(asked.getAfter());
    if (asked.hasFrom()) request.from = TextOf(asked.getFrom());
    auto list = out.initLists(1)[0];
    for (const Shower& shower : Showers()) {
      if (asked.getSubject() != shower.module->subject() || !HasRows(shower.table)) continue;
      const auto read = [&](uint64_t number) { return ReadRow(shower.table, number); };
      const ShowsRows::EntryPage page = shower.module->ListEntries(read, request);
      Write(page.entries, list);
      if (page.next) out.setNext(DataOf(*page.next));
    }
  }

  static void Write(const std::vector<ShownItem>& items, wire::InspectAnswer::Items::Builder out) {
    auto list = out.initItems(static_cast<unsigned>(items.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      list[i].setJson(items[i].object.text().c_str());
      auto messages = list[i].initMessages(static_cast<unsigned>(items[i].messages.size()));
      for (unsigned j = 0; j < messages.size(); ++j) {
        const ShownItem::Message& message = items[i].messages[j];
        messages[j].setMember(message.member.c_str());
        messages[j].setBytes(DataOf(message.bytes));
        if (const auto& fields = message.fields)
          messages[j].setFields(kj::arrayPtr(fields->data(), fields->size()));
      }
    }
  }

  const Registry& registry_;
  const ActorStore& store_;
  const ActorId& actor_;
  const std::set<ActorId>& fetched_;
  Agenda agenda_;
  Version newest_;
};

// Each attempt reads all entries again, because they may have been evicted since the last one.
void TryInspection(ServingShard& shard, kj::Own<InboundCall> call, std::set<ActorId> fetched) {
  const ActorId& actor = call->header().actor;
  Inspection inspection(shard, actor, fetched);
  try {
    Payload answer = inspection.Answer(*MessageIn<wire::InspectRequest>(call->params().bytes()));
    const std::string lost = shard.commits.durable() ? WhyLost(shard.commits.store(), actor) : "";
    if (!lost.empty()) Throw(Failed(lost));
    return shard.commits.AnswerRead(kj::mv(call), std::move(answer), inspection.newest());
  } catch (Inspection::OnDiskOnly& missing) {
    fetched.insert(std::move(missing.entry));
  } catch (const kj::Exception& error) {
    return call->Finish(
        Failed(absl::StrCat(shard.worker.NameOf(actor), " cannot be shown: ", Words(error))));
  }
  DiskRead read;
  for (const ActorId& entry : fetched) read.ranges.push_back(IdRange::Only(entry));
  shard.cold.Read(std::move(read), [&shard, call = kj::mv(call),
                                    fetched = std::move(fetched)](const ActorId&) mutable {
    TryInspection(shard, kj::mv(call), std::move(fetched));
  });
}

}  // namespace

void Inspect(ServingShard& shard, kj::Own<InboundCall> call) {
  TryInspection(shard, kj::mv(call), {});
}

}  // namespace troupe
