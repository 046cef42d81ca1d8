#include "troupe/workflows/run/history.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe::workflows {
namespace {

// The keys of a workflow are neighbours, because no id contains a zero byte.
constexpr char kDueMark = 'd', kWorkflowMark = 'w';
std::string KeyOf(const std::string& id) {
  std::string key(id.size() + 2, '\0');
  key[0] = kWorkflowMark;
  id.copy(&key[1], id.size());
  return key;
}
std::string KeyOfEntry(const std::string& id, char kind, uint32_t n) {
  char suffix[9] = {kind};
  SetBigEndian(suffix + 1, n, 8);
  return std::move(KeyOf(id).append(suffix, sizeof suffix));
}
std::string KeyOfInput(const std::string& id, uint32_t n) { return KeyOfEntry(id, 'i', n); }
std::string KeyOfStep(const std::string& id, uint32_t n) { return KeyOfEntry(id, 's', n); }
std::string KeyOfDue(const std::string& id, int64_t at) {
  std::string key(9 + id.size(), kDueMark);
  SetBigEndian(&key[1], std::max<int64_t>(at, 0), 8);
  id.copy(&key[9], id.size());
  return key;
}

template <typename Head>
std::string Pack(const Head& head, std::string_view text, std::string_view value) {
  std::string out;
  out.reserve(sizeof head + sizeof(uint32_t) + text.size() + value.size());
  AppendFlat(head, out);
  AppendFlat(static_cast<uint32_t>(text.size()), out);
  out.append(text).append(value);
  return out;
}

// Returns the value.
template <typename Head>
std::string Unpack(const MapPosition& found, Head& head, std::string& text) {
  std::string_view in = found ? found.value() : "", taken;
  if (uint32_t size; !TakeFlat(in, head) || !TakeFlat(in, size) || !TakeBytes(in, size, taken))
    throw PageTree::Error{"an entry is missing or damaged"};
  text = taken;
  return std::string(in);
}

std::optional<Record> FindRecord(PageTree& tree, const std::string& id) {
  const MapPosition found = tree.Find(KeyOf(id));
  if (!found) return std::nullopt;
  Record record;
  Unpack<RecordHead>(found, record, record.detail);
  return record;
}

void PutRecordOf(PageTree& tree, const std::string& id, const Record& record) {
  const int64_t before = FindRecord(tree, id).value_or(Record()).due;
  const auto detail = std::string_view(record.detail).substr(0, kFailureTextBytesMax);
  tree.Put(KeyOf(id), Pack<RecordHead>(record, detail, ""));
  if (record.due == before) return;
  if (before != kNever) tree.Erase(KeyOfDue(id, before));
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

Input Input::Value(uint32_t step, std::string value) {
  if (value.size() <= kWorkflowValueBytesMax) return {{Kind::kValue, step}, std::move(value)};
  return Error(step, TooLarge("the result of a step that has taken effect", value.size(),
                              ErrorCode::kResultGone));
}

Input Input::Error(uint32_t step, const kj::Exception& error) {
  return {{Kind::kError, step}, EncodeError(error)};
}

std::string Describe(const Step& step) {
  std::string out = step.name;
  if (step.kind == Step::Kind::kWait && step.due != kNever)
    out += absl::FormatTime(" until %Y-%m-%dT%H:%M:%SZ", absl::FromUnixNanos(step.due),
                            absl::UTCTimeZone());
  if (step.failures == 0) return out;
  return absl::StrCat(out, " (attempt ", step.failures,
                      " failed: ", Words(DecodeError(step.value)).substr(0, 300), ")");
}

Histories::Histories(ActorAccess& actor)
    : rows_(actor.rows(Workflows::kTable, MapPage::IsWellFormed)) {}

// Work that returns nothing changes the tree, and all other work only reads it.
template <typename Work>
auto Histories::OnTree(Work work) const {
  try {
    if (!tree_ || tree_writes_ != rows_.writes())
      tree_.emplace(rows_, "w", "1");  // The name, and the version of the format.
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

std::optional<std::string> Histories::IdAfter(const std::string& id) const {
  const MapPosition next = OnTree([&](PageTree& tree) {
    return tree.Seek(absl::StrCat(KeyOf(id).c_str(), "\1"), MapSearch::kAtOrAbove);
  });
  if (!next) return std::nullopt;
  return std::string(next.key().substr(1, next.key().find('\0') - 1));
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
    return Unpack<StepHead>(tree.Find(KeyOfStep(id, number)), step, step.name);
  });
  return step;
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
    tree.Put(KeyOfStep(id, number), Pack<StepHead>(step, step.name, step.value));
  });
}

void Histories::Add(const std::string& id, Record record, const Input& input, absl::Time now) {
  record.bytes += input.name.size() + input.value.size();
  record.due = std::min(record.due, absl::ToUnixNanos(now));
  OnTree([&](PageTree& tree) {
    tree.Put(KeyOfInput(id, record.inputs++), Pack<InputHead>(input, input.name, input.value));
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
    tree.Erase(KeyOf(id));
  });
}

void Histories::EraseAll() { PageTree::ClearAll(rows_); }

}  // namespace troupe::workflows
