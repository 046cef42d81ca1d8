#include "troupe/workflows/run/history.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/workflows/run/checksums.h"

namespace troupe::workflows {
namespace {

// The keys of a workflow are neighbours, because no id contains a zero byte.
constexpr char kDueMark = 'd', kStatusMark = 's', kWorkflowMark = 'w';
constexpr char kKeyOfIds[] = "i";
std::string KeyOf(const std::string& id) {
  std::string key(id.size() + 2, '\0');
  key[0] = kWorkflowMark;
  id.copy(&key[1], id.size());
  return key;
}
std::string KeyOfEntry(const std::string& id, char kind, uint32_t n) {
  char suffix[5] = {kind};
  SetBigEndian(suffix + 1, n, 4);
  return std::move(KeyOf(id).append(suffix, sizeof suffix));
}
std::string KeyOfInput(const std::string& id, uint32_t n) { return KeyOfEntry(id, 'i', n); }
std::string KeyOfStep(const std::string& id, uint32_t n) { return KeyOfEntry(id, 's', n); }
std::string KeyOfWaiter(const std::string& id, uint32_t n) { return KeyOfEntry(id, 'w', n); }
std::string KeyOfOutcome(const std::string& id) { return KeyOf(id) + 'o'; }
std::string KeyOfStatus(const std::string& id, Status status) {
  return std::string{kStatusMark, static_cast<char>(status)} + id;
}
std::string KeyOfDue(const std::string& id, int64_t at) {
  std::string key(9 + id.size(), kDueMark);
  SetBigEndian(&key[1], std::max<int64_t>(at, 0), 8);
  id.copy(&key[9], id.size());
  return key;
}

// An entry is the size of its head in one byte, the head, the size of the text, the text and the
// value. By the first byte, a later format level can tell its longer heads from these.
template <typename Head>
std::string Pack(const Head& head, std::string_view text, std::string_view value) {
  std::string out;
  out.reserve(1 + sizeof head + sizeof(uint32_t) + text.size() + value.size());
  AppendFlat(uint8_t{sizeof head}, out);
  AppendFlat(head, out);
  AppendFlat(static_cast<uint32_t>(text.size()), out);
  out.append(text).append(value);
  return out;
}

// Returns the value.
template <typename Head>
std::string Unpack(const MapPosition& found, Head& head, std::string& text) {
  std::string_view in = found ? found.value() : "", taken;
  uint8_t head_bytes;
  if (uint32_t size; !TakeFlat(in, head_bytes) || head_bytes != sizeof head ||
                     !TakeFlat(in, head) || !TakeFlat(in, size) || !TakeBytes(in, size, taken))
    throw PageTree::Error{"an entry is missing or damaged"};
  text = taken;
  return std::string(in);
}

// A step with details has this longer head, and they follow its value.
struct DetailedStepHead {
  StepHead step;
  uint64_t details_bytes = 0;
};

// For each bit of the ids, how many workflows have it.
using IdCounts = std::vector<uint32_t>;

void CountId(PageTree& tree, const std::string& id, int change) {
  const MapPosition found = tree.Find(kKeyOfIds);
  if (!found) return;
  auto counts = recorded::Decode<IdCounts>(found.value());
  counts.resize(kIdBits);
  const uint64_t hash = Checksum(0, id);
  counts[hash % kIdBits] += change;
  counts[hash / kIdBits % kIdBits] += change;
  if (std::ranges::count(counts, 0u) == kIdBits) return (void)tree.Erase(kKeyOfIds);
  tree.Put(kKeyOfIds, recorded::Encode(counts));
}

std::optional<Record> FindRecord(PageTree& tree, const std::string& id) {
  const MapPosition found = tree.Find(KeyOf(id));
  if (!found) return std::nullopt;
  Record record;
  const std::string rest = Unpack<RecordHead>(found, record, record.detail);
  std::string_view in = rest;
  if (!in.empty()) {
    std::tie(record.markers, record.listens) =
        recorded::Take<std::pair<std::string, std::vector<uint64_t>>>(in, {});
  }
  if (!in.empty()) {
    Stall& stall = record.stall.emplace();
    std::tie(stall.repeat_at, stall.repeated) =
        recorded::Take<std::pair<int64_t, std::vector<uint32_t>>>(in, {});
  }
  return record;
}

// Adds a workflow to the index by status, if `change` is 1, or removes it, if `change` is -1. Most
// workflows are completed ones, so the index only counts those. Entries for them would fill pages
// of their own, and the end of each workflow would write one more page.
void IndexStatus(PageTree& tree, const std::string& id, Status status, int change) {
  const bool is_counted = status == Status::COMPLETED;
  const std::string key = KeyOfStatus(is_counted ? "" : id, status);
  uint64_t count = change > 0;
  if (is_counted) {
    const MapPosition before = tree.Find(key);
    count = (before ? FromBigEndian(before.value()) : 0) + change;
  }
  if (count == 0) {
    tree.Erase(key);
  } else {
    tree.Put(key, is_counted ? ToBigEndian(count) : "");
  }
}

// Writes the record, and keeps the indexes in step with it.
void PutRecordOf(PageTree& tree, const std::string& id, const Record& record) {
  const std::optional<Record> before = FindRecord(tree, id);
  const auto detail = std::string_view(record.detail).substr(0, kFailureTextBytesMax);
  std::string rest;
  if (!record.markers.empty() || !record.listens.empty() || record.stall)
    recorded::Put(std::pair(record.markers, record.listens), rest);
  if (record.stall) recorded::Put(std::pair(record.stall->repeat_at, record.stall->repeated), rest);
  tree.Put(KeyOf(id), Pack<RecordHead>(record, detail, rest));
  if (!before || before->status != record.status) {
    if (before) IndexStatus(tree, id, before->status, -1);
    IndexStatus(tree, id, record.status, 1);
  }
  if (!before) CountId(tree, id, 1);
  if (record.failing != (before && before->failing))
    IndexStatus(tree, id, kFailing, record.failing ? 1 : -1);
  const int64_t was_due = before ? before->due : kNever;
  if (record.due == was_due) return;
  if (was_due != kNever) tree.Erase(KeyOfDue(id, was_due));
  if (record.due != kNever) tree.Put(KeyOfDue(id, record.due), "");
}

}  // namespace

kj::Exception TooLarge(const std::string& what, size_t bytes, ErrorCode code) {
  return Failed(absl::StrCat("a workflow cannot keep ", what, ": ", bytes, " bytes are more than ",
                             kWorkflowValueBytesMax),
                code);
}

std::string EncodeError(const kj::Exception& error) {
  return std::string(EncodeOutcome(kj::cp(error)).bytes());
}

kj::Exception DecodeError(const std::string& bytes) {
  return *DecodeOutcome(Ending::kError, Payload::Own(CopyWords(std::string_view(bytes)))).error();
}

// An error undoes its method, so only a few errors of troupe leave a change behind.
Effect EffectOfFailedCall(const kj::Exception& error) {
  switch (ErrorCodeOf(error)) {
    case ErrorCode::kResultGone:
      return Effect::kTaken;
    case ErrorCode::kFailedAfterEffect:
    case ErrorCode::kEnded:
    case ErrorCode::kStateLost:
      return Effect::kUnknown;
    default:
      return Effect::kNone;
  }
}

bool MayCallAgain(const kj::Exception& error) {
  return EffectOfFailedCall(error) == Effect::kNone && !IsAfterEffect(error);
}

Undo UndoOfNote(const Step& note) {
  Undo undo{static_cast<Undo::Kind>(note.value.at(0)), note.name, "", note.value.substr(1)};
  if (undo.kind == Undo::Kind::kRequestOfAnswer && !undo.arguments.empty())
    undo.kind = Undo::Kind::kRequest;
  return undo;
}

std::string KeyOfEffect(const Record& record, uint32_t number, const Step& effect) {
  return absl::StrCat(record.run.ToString(), "-", record.generation, "-", number, "-",
                      absl::Hex(effect.checksum));
}

Payload PayloadOf(std::string_view message) {
  return message.empty() ? EmptyResults() : Payload::Own(CopyWords(message));
}

std::string Record::NameOfRun() const { return absl::StrCat(absl::Hex(run.hi, absl::kZeroPad16)); }

Input Input::Value(uint32_t step, std::string value, Effect effect) {
  if (value.size() <= kWorkflowValueBytesMax)
    return {{Kind::kValue, effect, step}, std::move(value)};
  return Error(
      step,
      TooLarge("the result of a step that has taken effect", value.size(), ErrorCode::kResultGone),
      effect);
}

Input Input::Error(uint32_t step, const kj::Exception& error, Effect effect) {
  return {{Kind::kError, effect, step}, EncodeError(error)};
}

Input Input::ErrorOfCall(uint32_t step, const kj::Exception& error) {
  return Error(step, error, EffectOfFailedCall(error));
}

Input Input::Signal(uint64_t type, std::string_view name, std::string_view message) {
  return {{Kind::kSignal}, ToBigEndian(type).append(message), std::string(name)};
}
uint64_t Input::signal_type() const { return FromBigEndian(std::string_view(value).substr(0, 8)); }
std::string_view Input::signal_message() const { return std::string_view(value).substr(8); }

std::string OtherWorkflow::Encode() const {
  return recorded::Encode(std::tuple(actor, result_interface, id));
}

OtherWorkflow OtherWorkflow::Decode(std::string_view bytes) {
  auto [actor, result_interface, id] =
      recorded::Decode<std::tuple<ActorId, uint64_t, std::string>>(bytes);
  return {std::move(actor), result_interface, std::move(id)};
}

std::string Describe(const Step& step) {
  std::string out = step.name;
  if (step.is_wait() && step.due != kNever)
    out += absl::FormatTime(" until %Y-%m-%dT%H:%M:%SZ", absl::FromUnixNanos(step.due),
                            absl::UTCTimeZone());
  if (step.failures == 0) return out;
  return absl::StrCat(out, " (attempt ", step.failures,
                      " failed: ", Words(DecodeError(step.value)).substr(0, 300), ")");
}

// Work that returns nothing changes the tree, and all other work only reads it.
template <typename Work>
auto Histories::OnTree(Work work) const {
  try {
    if (!tree_ || tree_writes_ != rows_.writes())
      tree_.emplace(rows_, "w", "2");  // The name, and the version of the format.
    // After an error, the tree may differ from its rows.
    tree_writes_ = UINT64_MAX;
    if constexpr (std::is_void_v<decltype(work(*tree_))>) {
      tree_->Together([&] { work(*tree_); });
      tree_writes_ = rows_.writes();
    } else {
      auto result = work(*tree_);
      tree_writes_ = rows_.writes();
      return result;
    }
  } catch (const PageTree::Error& error) {
    Throw(Failed("the workflows of an actor: " + error.what));
  }
}

std::optional<Record> Histories::Find(const std::string& id) const {
  if (id.find('\0') != id.npos) return std::nullopt;
  return OnTree([&](PageTree& tree) { return FindRecord(tree, id); });
}

std::optional<std::string> Histories::IdAfter(const std::string& id,
                                              std::optional<Status> status) const {
  if (status == Status::COMPLETED) {  // The index only counts these.
    if ((Statuses() >> static_cast<unsigned>(*status) & 1) == 0) return std::nullopt;
    std::optional<std::string> next = IdAfter(id);
    while (next && Find(*next).value().status != *status) next = IdAfter(*next);
    return next;
  }
  // No id has a zero byte, so the byte 1 leads past all keys of this workflow, but past no other.
  const std::string before(id.c_str());
  const std::string from = (status ? KeyOfStatus(before, *status) : kWorkflowMark + before) + '\1';
  const MapPosition next =
      OnTree([&](PageTree& tree) { return tree.Seek(from, MapSearch::kAtOrAbove); });
  if (!next) return std::nullopt;
  if (!status) return std::string(next.key().substr(1, next.key().find('\0') - 1));
  if (!next.key().starts_with(KeyOfStatus("", *status))) return std::nullopt;
  return std::string(next.key().substr(2));
}

uint32_t Histories::Statuses() const {
  return OnTree([](PageTree& tree) {
    uint32_t found = 0;
    for (uint8_t status = 0; status <= static_cast<uint8_t>(kFailing); ++status) {
      const MapPosition next = tree.Seek(KeyOfStatus("", Status{status}), MapSearch::kAtOrAbove);
      if (!next || next.key().size() < 2 || next.key()[0] != kStatusMark) break;
      status = static_cast<uint8_t>(next.key()[1]) % 32;
      found |= 1u << status;
    }
    return found;
  });
}

uint32_t Histories::IdLabels() const {
  return OnTree([](PageTree& tree) {
    const MapPosition found = tree.Find(kKeyOfIds);
    if (!found) return 0u;
    std::string_view counts = found.value();
    uint32_t labels = kLabelOfKnownIds;
    const uint64_t size = std::min<uint64_t>(recorded::TakeNumber(counts), kIdBits);
    for (uint32_t bit = 0; bit < size; ++bit)
      labels |= uint32_t{recorded::TakeNumber(counts) > 0} << (kFirstIdLabel + bit);
    return labels;
  });
}

void Histories::CountIds() {
  OnTree([](PageTree& tree) {
    if (tree.size() == 0) tree.Put(kKeyOfIds, recorded::Encode(IdCounts()));
  });
}

Histories::Due Histories::FirstDue() const {
  const MapPosition first =
      OnTree([](PageTree& tree) { return tree.Seek({}, MapSearch::kAtOrAbove); });
  const std::string_view key = first ? first.key() : "";
  if (!key.starts_with(kDueMark)) return {};
  return {static_cast<int64_t>(FromBigEndian(key.substr(1, 8))), std::string(key.substr(9))};
}

Input Histories::ReadInput(const std::string& id, uint32_t number) const {
  Input input;
  input.value = OnTree([&](PageTree& tree) {
    return Unpack<InputHead>(tree.Find(KeyOfInput(id, number)), input, input.name);
  });
  return input;
}

Step Histories::ReadStep(const std::string& id, uint32_t number) const {
  Step step;
  step.value = OnTree([&](PageTree& tree) {
    const MapPosition found = tree.Find(KeyOfStep(id, number));
    if (!found || !found.value().starts_with(char{sizeof(DetailedStepHead)}))
      return Unpack<StepHead>(found, step, step.name);
    DetailedStepHead head;
    std::string value = Unpack(found, head, step.name);
    if (head.details_bytes > value.size()) throw PageTree::Error{"a step is damaged"};
    static_cast<StepHead&>(step) = head.step;
    step.details = value.substr(value.size() - head.details_bytes);
    value.resize(value.size() - head.details_bytes);
    return value;
  });
  return step;
}

std::vector<uint32_t> Histories::UnreadSignals(const std::string& id, const Record& record) const {
  if (record.signals == 0) return {};
  std::set<uint32_t> read;
  for (uint32_t number = 0; number < record.steps; ++number) {
    const Step step = ReadStep(id, number);
    if (step.kind == Step::Kind::RECEIVE) read.insert(step.link);
  }
  std::vector<uint32_t> unread;
  for (uint32_t number = 0; number < record.inputs; ++number) {
    if (!read.contains(number) && ReadInput(id, number).kind == Input::Kind::kSignal)
      unread.push_back(number);
  }
  return unread;
}

// 1.0.0-rc.1 wrote no entry for a workflow that had completed without results.
Input Histories::ReadOutcome(const std::string& id) const {
  return OnTree([&](PageTree& tree) {
    Input outcome = Input::Value(0, "");
    if (const MapPosition found = tree.Find(KeyOfOutcome(id)))
      outcome.value = Unpack<InputHead>(found, outcome, outcome.name);
    return outcome;
  });
}

void Histories::WriteOutcome(const std::string& id, const Input& outcome) {
  OnTree([&](PageTree& tree) {
    tree.Put(KeyOfOutcome(id), Pack<InputHead>(outcome, "", outcome.value));
  });
}

void Histories::AddWaiter(const std::string& id, Record& record, const Waiter& waiter) {
  OnTree([&](PageTree& tree) {
    tree.Put(KeyOfWaiter(id, record.waiters++),
             recorded::Encode(std::pair(waiter.actor, waiter.note)));
  });
}

std::vector<Waiter> Histories::TakeWaiters(const std::string& id, Record& record) {
  std::vector<Waiter> waiters;
  if (record.waiters == 0) return waiters;
  OnTree([&](PageTree& tree) {
    for (uint32_t number = 0; number < record.waiters; ++number) {
      const MapPosition found = tree.Find(KeyOfWaiter(id, number));
      auto [actor, note] =
          recorded::Decode<std::pair<ActorId, std::string>>(found ? found.value() : "");
      waiters.push_back({std::move(actor), std::move(note)});
      tree.Erase(KeyOfWaiter(id, number));
    }
  });
  record.waiters = 0;
  return waiters;
}

void Histories::RequireRoom() const {
  if (rows_.CheckRoom() == Rows::Room::kTooManyWait)
    Throw(Overloaded("too many changes of the actor wait for its replicas; call again later"));
}

void Histories::Write(const std::string& id, const Record& record) {
  OnTree([&](PageTree& tree) { PutRecordOf(tree, id, record); });
}

void Histories::Write(const std::string& id, uint32_t number, const Step& step) {
  OnTree([&](PageTree& tree) {
    const DetailedStepHead head{step, step.details.size()};
    tree.Put(KeyOfStep(id, number), step.details.empty()
                                        ? Pack<StepHead>(step, step.name, step.value)
                                        : Pack(head, step.name, step.value).append(step.details));
  });
}

void Histories::Add(const std::string& id, Record& record, Input input, absl::Time now) {
  input.at = absl::ToUnixNanos(now);
  record.bytes += input.name.size() + input.value.size();
  record.signals += input.kind == Input::Kind::kSignal;
  record.due = std::min(record.due, input.at);
  OnTree([&](PageTree& tree) {
    tree.Put(KeyOfInput(id, record.inputs++), Pack<InputHead>(input, input.name, input.value));
    PutRecordOf(tree, id, record);
  });
}

void Histories::MakeVoid(const std::string& id, Record& record, uint32_t input) {
  const Input before = ReadInput(id, input);
  record.bytes -= before.value.size();
  OnTree([&](PageTree& tree) {
    tree.Put(KeyOfInput(id, input),
             Pack(InputHead{.kind = Input::Kind::kVoid, .at = before.at}, "", ""));
    PutRecordOf(tree, id, record);
  });
}

void Histories::EraseHistory(const std::string& id, Record& record) {
  OnTree([&](PageTree& tree) {
    while (record.inputs > 0) tree.Erase(KeyOfInput(id, --record.inputs));
    while (record.steps > 0) tree.Erase(KeyOfStep(id, --record.steps));
  });
}

void Histories::Erase(const std::string& id) {
  Record record = Find(id).value();
  EraseHistory(id, record);
  OnTree([&](PageTree& tree) {
    tree.Erase(KeyOfDue(id, record.due));
    IndexStatus(tree, id, record.status, -1);
    CountId(tree, id, -1);
    tree.Erase(KeyOfOutcome(id));
    tree.Erase(KeyOf(id));
  });
}

void Histories::EraseAll() { PageTree::ClearAll(rows_); }

}  // namespace troupe::workflows
