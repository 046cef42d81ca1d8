#include "troupe/patterns/topics/own_topics.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_methods.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {
namespace {

// The head row has the number of topics that the actor has noted, and each further row the key of
// one topic. Each publishing searches these rows, so only the newest are kept. The messages of
// older topics leave by their age.
constexpr uint64_t kOwnTopicsMax = 256;

uint64_t CountOwnTopics(const Rows& rows) {
  uint64_t count = 0;
  if (const Row head = rows.Read(kHeadRow)) {
    std::string_view bytes = *head;
    TakeFlat(bytes, count);
  }
  return count;
}

bool HasWord(std::string_view text, std::string_view word) {
  if (word.empty()) return false;
  const auto is_border = [text](size_t at) {
    return at >= text.size() || (absl::ascii_isascii(text[at]) && !absl::ascii_isalnum(text[at]));
  };
  for (size_t at = text.find(word); at != text.npos; at = text.find(word, at + 1)) {
    if ((at == 0 || is_border(at - 1)) && is_border(at + word.size())) return true;
  }
  return false;
}

}  // namespace

void OwnTopics::NotePublishing(ActorParts& actor, const ActorId& topic) {
  const ActorSelf& self = actor.self;
  // An actor without state stores nothing, and so is never erased.
  if (!actor.kept.open() || !self.type.state || !HasWord(NameInKey(topic.key), self.id.key) ||
      self.worker.registry().ModuleOf(Topics::kTable) == nullptr)
    return;
  // The part must exist, in case this very turn erases the actor.
  actor.Part(Topics::kTable, "troupe::Topics", "GetTopic()");
  Rows rows = actor.rows(Topics::kTable);
  const uint64_t count = CountOwnTopics(rows);
  for (uint64_t number = 1; number <= std::min(count, kOwnTopicsMax); ++number) {
    if (const Row key = rows.Read(number); key != nullptr && *key == topic.key) return;
  }
  rows.Write(1 + count % kOwnTopicsMax, std::string(topic.key));
  std::string head;
  AppendFlat(count + 1, head);
  rows.Write(kHeadRow, std::move(head));
}

bool OwnTopics::IsHead(std::string_view row) { return row.size() == sizeof(uint64_t); }

void OwnTopics::OnErase() {
  Rows rows = actor_.rows(Topics::kTable);
  auto& letters = actor_.kept.turn->letters;
  const size_t earlier = letters.size();
  for (uint64_t number = std::min(CountOwnTopics(rows), kOwnTopicsMax); number > 0; --number) {
    if (const Row key = rows.Read(number))
      actor_.kept.TellPart({capnp::typeId<schema::Topic>(), *key}, kForgetMethod, EmptyResults());
    rows.Delete(number);
  }
  // These calls go first, so that readers still get what the erasing turn itself publishes, such as
  // "this room is closed".
  std::rotate(letters.begin(), letters.begin() + earlier, letters.end());
}

}  // namespace troupe
