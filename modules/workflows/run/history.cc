#include "troupe/workflows/run/history.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/state_map/tree/page_tree.h"

namespace troupe::workflows {
namespace {

// The keys of a workflow are neighbours, because no id contains a zero byte.
constexpr char kDueMark = 'd', kWorkflowMark = 'w';
std::string KeyOf(const std::string& id) { return kWorkflowMark + id + '\0'; }
std::string KeyOfInput(const std::string& id, uint32_t n) {
  return KeyOf(id) + 'i' + ToBigEndian(n);
}
std::string KeyOfStep(const std::string& id, uint32_t n) {
  return KeyOf(id) + 's' + ToBigEndian(n);
}
std::string KeyOfDue(const std::string& id, int64_t at) {
  return kDueMark + ToBigEndian(std::max<int64_t>(at, 0)) + id;
}

template <typename Head>
std::string Pack(const Head& head, const std::string& text, const std::string& value) {
  std::string out;
  AppendFlat(head, out);
  AppendFlat(static_cast<uint32_t>(text.size()), out);
  return out.append(text).append(value);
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

template <typename Work>
auto Histories::OnTree(Work work) const {
  try {
    PageTree tree(rows_, "w", "1");  // The name, and the version of the format.
    return work(tree);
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
  if (!first || !first.key().starts_with(kDueMark)) return {};
  return {static_cast<int64_t>(FromBigEndian(first.key().substr(1, 8))),
          std::string(first.key().substr(9))};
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
  OnTree([&](PageTree& tree) {
    const int64_t before = FindRecord(tree, id).value_or(Record()).due;
    tree.Put(KeyOf(id),
             Pack<RecordHead>(record, record.detail.substr(0, kFailureTextBytesMax), ""));
    if (record.due == before) return;
    if (before != kNever) tree.Erase(KeyOfDue(id, before));
    if (record.due != kNever) tree.Put(KeyOfDue(id, record.due), "");
  });
}

void Histories::Write(const std::string& id, uint32_t number, const Step& step) {
  OnTree([&](PageTree& tree) {
    tree.Put(KeyOfStep(id, number), Pack<StepHead>(step, step.name, step.value));
  });
}

void Histories::Add(const std::string& id, Record record, const Input& input, absl::Time now) {
  OnTree([&](PageTree& tree) {
    tree.Put(KeyOfInput(id, record.inputs++), Pack<InputHead>(input, input.name, input.value));
  });
  record.bytes += input.name.size() + input.value.size();
  record.due = std::min(record.due, absl::ToUnixNanos(now));
  Write(id, record);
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
