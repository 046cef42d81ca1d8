#include "troupe/queries/shard/shard_scans.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/queries/client/cluster_scan.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/queries/shard/condition.h"
#include "troupe/queries/shard/final_state.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kWaitingScansMax = 1024;  // About a second of work.
// A worker that has run a turn lately pauses after each request, so that calls get most of its
// time.
constexpr absl::Duration kTurnsLately = absl::Milliseconds(100);
constexpr kj::Duration kPauseForCalls = 300 * kj::MICROSECONDS;
// Other workers make this many steps for one request, because each costs the disk a seek.
constexpr size_t kStepsWithoutCalls = 8;

// Returns a condition without `holds` if the request has none.
Condition ConditionOf(wire::ScanRequest::Reader request, const ActorType& type,
                      const Registry& registry) {
  Condition condition;
  if (const auto where = request.getWhere(); where.size() > 0) {
    std::vector<Module::Label> labels;
    for (const auto& module : registry.modules())
      std::ranges::move(module->labels(), std::back_inserter(labels));
    condition = ParseCondition({where.begin(), where.size()}, type.state, labels);
  }
  if (!type.state && (!condition.reads_labels || request.getWithState()))
    Throw(Failed(absl::StrCat("actors of type ", type.name, " keep no state")));
  return condition;
}

bool Meets(const Condition& condition, const ActorType& type, const ActorId& id, uint32_t labels,
           std::string_view state) {
  if (!condition.reads_state) return !condition.holds || condition.holds({id.key, labels});
  try {
    // A state has at least two words, so its string keeps it on the heap, where it is aligned.
    capnp::FlatArrayMessageReader reader(
        {reinterpret_cast<const capnp::word*>(state.data()), state.size() / sizeof(capnp::word)});
    return condition.holds({id.key, labels, reader.getRoot<capnp::DynamicStruct>(*type.state)});
  } catch (const kj::Exception& e) {
    Throw(Failed(
        absl::StrCat("the state of ", id.ToString(type.name), " cannot be read: ", Words(e))));
  }
}

IdRange RangeOf(const ActorType& type, wire::ScanRequest::Reader request) {
  const std::string prefix = TextOf(request.getPrefix());
  return {{type.id, std::max(prefix, TextOf(request.getFrom()))},
          {type.id, prefix + std::string(kKeyBytesMax + 1, '\xff')}};
}

// The store has the entries before `end`. Raises `newest` to the versions that the answer depends
// on.
Payload Scan(const ActorStore& store, const ActorType& type, const Registry& registry,
             wire::ScanRequest::Reader request, const ActorId& end, size_t steps, Version& newest) {
  const Condition condition = ConditionOf(request, type, registry);
  const Payload default_state = EmptyResults();
  const IdRange range = RangeOf(type, request);
  const size_t most = request.getMost();
  const bool with_state = most > 0 && request.getWithState();

  capnp::MallocMessageBuilder message;
  auto answer = message.initRoot<wire::ScanAnswer>();
  answer.setIsLast(end >= range.end);
  if (end < range.end) answer.setNext(DataOf(end.key));
  std::vector<std::pair<std::string_view, std::string_view>> found;
  size_t looked_at = 0, bytes = 0;
  store.Scan({range.first, std::min(end, range.end)}, [&](const ActorId& id,
                                                          const StoredActor& stored) {
    bytes += id.key.size() + (condition.reads_state || with_state ? SizeOfRow(stored.state) : 0);
    if (looked_at++ > 0 && (looked_at > steps * kScannedAtOnce || bytes > kScannedBytesAtOnce ||
                            (most > 0 && found.size() == most))) {
      answer.setIsLast(false);
      answer.setNext(DataOf(id.key));
      return false;
    }
    newest = std::max(newest, stored.version);
    std::string_view state = FinalState(store, id, stored);
    const uint32_t labels =
        condition.reads_labels ? BooksSummary::Of(stored.books).agenda.labels : 0;
    // An actor can have workflows before it has saved any state.
    if (state.empty() && labels != 0) state = default_state.bytes();
    if (!state.empty() && Meets(condition, type, id, labels, state))
      found.emplace_back(id.key, state);
    return true;
  });
  answer.setCount(static_cast<uint32_t>(found.size()));
  auto actors = answer.initActors(most == 0 ? 0 : answer.getCount());
  for (unsigned i = 0; i < actors.size(); ++i) {
    const auto& [key, state] = found[i];
    actors[i].setKey(DataOf(key));
    actors[i].setBytes(static_cast<uint32_t>(state.size()));
    if (with_state) actors[i].setState(DataOf(state));
  }
  return Payload::Of(message);
}

void AnswerScan(ServingShard& shard, const ActorType& type, const Registry& registry,
                const ActorId& end, size_t steps, kj::Own<InboundCall> call) {
  Payload answer;
  Version newest;
  call->NoteBegin();
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] {
                 capnp::FlatArrayMessageReader reader(call->params().words());
                 answer = Scan(shard.commits.store(), type, registry,
                               reader.getRoot<wire::ScanRequest>(), end, steps, newest);
               })) {
    return call->Finish(Failed(Words(*e)));
  }
  call->NoteEnd();
  shard.commits.AnswerRead(kj::mv(call), std::move(answer), newest);
}

}  // namespace

void ShardScans::Add(ShardId shard, kj::Own<InboundCall> call) {
  if (waiting_.size() >= kWaitingScansMax) {
    return call->Finish(Overloaded(absl::StrCat("too many queries wait on node ",
                                                self_.introduction.node, "; ask again later")));
  }
  waiting_.emplace_back(shard, kj::mv(call));
  RunSoon();
}

bool ShardScans::HasCalls() const { return self_.Now() < slice_.asked() + kTurnsLately; }

void ShardScans::RunSoon() {
  if (waiting_.empty() || std::exchange(scheduled_, true)) return;
  self_.tasks.add(
      self_.host.timer().afterDelay(HasCalls() ? kPauseForCalls : 0 * kj::SECONDS).then([this] {
        auto next = std::move(waiting_.front());
        waiting_.pop_front();
        scheduled_ = false;
        RunSoon();
        Run(next.first, kj::mv(next.second));
      }));
}

void ShardScans::Run(ShardId id, kj::Own<InboundCall> call) {
  if (call->deadline() <= self_.Now())
    return call->Finish(Overloaded("the query has waited for others until its deadline"));
  ServingShard* const shard = local_shards_.FindServing(id);
  if (shard == nullptr || !shard->phase().takes_calls() ||
      !shard->commits.replica().Admit(CallKind::kReadOnly).ok())
    return call->Finish(Moved{self_.map_version(), absl::StrCat("shard ", id, " is moving")});
  const ActorType& type = *self_.registry.Find(call->header().actor.type);
  IdRange range;
  size_t steps = 1;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] {
                 capnp::FlatArrayMessageReader reader(call->params().words());
                 const auto request = reader.getRoot<wire::ScanRequest>();
                 range = RangeOf(type, request);
                 const bool needs_few = request.getWhere().size() == 0 && request.getMost() > 0 &&
                                        request.getMost() < kScannedAtOnce;
                 if (!needs_few && !HasCalls()) steps = kStepsWithoutCalls;
               })) {
    return call->Finish(Failed(Words(*e)));
  }
  shard->cold.Read({{range}, steps * kReadBytesAtOnce},
                   [shard, &type, &registry = self_.registry, steps,
                    call = kj::mv(call)](const ActorId& end) mutable {
                     AnswerScan(*shard, type, registry, end, steps, kj::mv(call));
                   });
}

}  // namespace troupe
