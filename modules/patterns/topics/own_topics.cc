#include "troupe/patterns/topics/own_topics.h"

#include <algorithm>
#include <string>

#include "troupe/patterns/topics/topic_methods.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {
namespace {

// The head row has the number of the actor's own topics, and each further row the key of one. There
// is at most one for each language of the program.
uint64_t CountOwnTopics(const Rows& rows) {
  uint64_t count = 0;
  if (const Row head = rows.Read(kHeadRow)) {
    std::string_view bytes = *head;
    TakeFlat(bytes, count);
  }
  return count;
}

}  // namespace

void OwnTopics::Add(ActorParts& actor, const ActorId& topic) {
  if (!actor.self.type.state) return;  // Such an actor stores nothing, and so is never erased.
  // The part must exist, in case this very turn erases the actor.
  actor.Part(Topics::kTable, "troupe::Topics", "GetOwnTopic()");
  Rows rows = actor.rows(Topics::kTable);
  const uint64_t count = CountOwnTopics(rows);
  for (uint64_t number = 1; number <= count; ++number) {
    if (const Row key = rows.Read(number); key != nullptr && *key == topic.key) return;
  }
  rows.Write(count + 1, std::string(topic.key));
  std::string head;
  AppendFlat(count + 1, head);
  rows.Write(kHeadRow, std::move(head));
}

bool OwnTopics::IsHead(std::string_view row) { return row.size() == sizeof(uint64_t); }

void OwnTopics::OnErase() {
  Rows rows = actor_.rows(Topics::kTable);
  auto& letters = actor_.kept.turn->letters;
  const size_t earlier = letters.size();
  for (uint64_t number = CountOwnTopics(rows); number > 0; --number) {
    if (const Row key = rows.Read(number))
      actor_.kept.TellPart({capnp::typeId<schema::Topic>(), *key}, kForgetMethod, EmptyResults());
    rows.Delete(number);
  }
  // These calls go first, so that readers still get what the erasing turn itself publishes, such as
  // "this room is closed".
  std::rotate(letters.begin(), letters.begin() + earlier, letters.end());
}

}  // namespace troupe
