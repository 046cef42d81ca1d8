#include "troupe/patterns/topics/topic_log.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/small_message.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kPublishedBytesMax = 4 << 20;  // A message must fit into a one-way call.

Payload EncodeTopicRow(const TopicMessage& message) {
  SmallMessage builder;
  auto out = builder.initRoot<schema::TopicRow>();
  WriteMessage(message, out.initMessage());
  if (const auto count = static_cast<unsigned>(message.publisher.entries().size()))
    EncodeMetadata(message.publisher, out.initPublisher(count));
  return Payload::Of(builder);
}

}  // namespace

void CheckTopicOptions(const TopicOptions& options) {
  if (options.age_max < 2 * kReminderPeriodMin) {
    Throw(Failed(absl::StrCat("age_max of a topic is ", absl::FormatDuration(options.age_max),
                              "; expected at least 2s")));
  }
  auto within = [](size_t value, size_t largest) { return value >= 1 && value <= largest; };
  if (!within(options.backlog_bytes, kTopicLargest.backlog_bytes)) {
    Throw(Failed(absl::StrCat("backlog_bytes of a topic is ", options.backlog_bytes,
                              "; expected 1 to ", kTopicLargest.backlog_bytes)));
  }
  if (within(options.messages_max, kTopicLargest.messages_max) &&
      within(options.bytes_max, kTopicLargest.bytes_max) &&
      within(options.subscribers_max, kTopicLargest.subscribers_max)) {
    return;
  }
  Throw(Failed(absl::StrCat("the log of a topic is ", options.messages_max, " messages and ",
                            options.bytes_max, " bytes for ", options.subscribers_max,
                            " subscribers; expected 1 to ", kTopicLargest.messages_max,
                            " messages, 1 to ", kTopicLargest.bytes_max, " bytes and 1 to ",
                            kTopicLargest.subscribers_max, " subscribers")));
}

TopicLog::TopicLog(Rows rows) : rows_(rows) {
  const Row row = rows_.Read(kHeadRow);
  if (row == nullptr) return;
  std::string_view bytes = *row;
  TakeFlat(bytes, head_);
  KJ_REQUIRE(span().next - span().first <= kTopicLargest.messages_max, "a topic's log is damaged");
}

std::string TopicLog::RestoredHead(std::string_view row) {
  KJ_REQUIRE(row.size() == sizeof(Head), "a topic's log is damaged");
  Head head;
  TakeFlat(row, head);
  head.restored = 1;
  std::string bytes;
  AppendFlat(head, bytes);
  return bytes;
}

void TopicLog::WriteHead() {
  std::string bytes;
  AppendFlat(head_, bytes);
  rows_.Write(kHeadRow, std::move(bytes));
}

Row TopicLog::RowOf(uint64_t number) const {
  Row row = rows_.Read(number);
  KJ_REQUIRE(SizeOfRow(row) > sizeof(Stamp), "a topic's log is damaged", number);
  return row;
}

TopicLog::Stamp TopicLog::StampOf(uint64_t number) const {
  const Row row = RowOf(number);
  std::string_view bytes = *row;
  Stamp stamp;
  TakeFlat(bytes, stamp);
  return stamp;
}

TopicMessage TopicLog::At(uint64_t number) const {
  const auto words = CopyWords(std::string_view(*RowOf(number)).substr(sizeof(Stamp)));
  capnp::FlatArrayMessageReader reader(words);
  const auto in = reader.getRoot<schema::TopicRow>();
  TopicMessage message = ReadMessage(in.getMessage());
  message.publisher = DecodeMetadata(in.getPublisher());
  return message;
}

TopicLog::Backlog TopicLog::From(uint64_t number) const {
  number = std::max(number, span().first);
  if (number >= span().next) return {};
  return {span().next - number, head_.end - StampOf(number).offset};
}

void TopicLog::CheckSize(Backlog published, const TopicOptions& options) {
  const size_t most = std::min({options.bytes_max, options.lasting_bytes, kPublishedBytesMax});
  if (published.messages <= options.messages_max && published.bytes <= most) return;
  Throw(Failed(absl::StrCat(published.messages, " messages with ", published.bytes,
                            " bytes were published at once; the log of this topic holds at most ",
                            options.messages_max, " messages and ", most, " bytes for long")));
}

TopicSpan TopicLog::SpanOfReaders() const {
  TopicSpan out = span();
  out.first = std::max(out.first, head_.old);
  return out;
}

// Goes on under a new id. Readers keep their places, but feeds drop the messages that they cache.
void TopicLog::Fork(absl::Time now) {
  const auto id = static_cast<uint64_t>(std::max<int64_t>(1, absl::ToUnixNanos(now)));
  head_.span.parent = std::exchange(head_.span.log, id == span().log ? id + 1 : id);
  head_.span.fork = span().next;
  head_.restored = 0;
}

void TopicLog::Append(const std::vector<TopicMessage>& messages, absl::Time now) {
  if (head_.restored != 0 || span().log == 0) Fork(now);
  for (const auto& message : messages) {
    std::string row;
    AppendFlat(Stamp{head_.end, absl::ToUnixMillis(now)}, row);
    row += EncodeTopicRow(message).bytes();
    rows_.Write(head_.span.next++, std::move(row));
    head_.end += message.bytes();
    head_.bytes += message.bytes();
  }
  WriteHead();
}

void TopicLog::Age() {
  head_.old = std::exchange(head_.young, span().next);
  WriteHead();
}

void TopicLog::DeleteOldest() {
  rows_.Delete(head_.span.first++);
  head_.bytes = From(span().first).bytes;
}

void TopicLog::Trim(uint64_t needed, const TopicOptions& options) {
  const uint64_t before = span().first;
  while (span().first < std::min(needed, span().next) &&
         (span().first < head_.old || span().next - span().first > options.messages_max ||
          bytes() > options.bytes_max))
    DeleteOldest();
  if (span().first != before) WriteHead();
}

void TopicLog::Shrink(uint64_t needed, size_t bytes_kept, absl::Time until, size_t most) {
  const uint64_t before = span().first;
  while (most-- > 0 && span().first < needed && bytes() > bytes_kept &&
         absl::FromUnixMillis(StampOf(span().first).published_ms) <= until)
    DeleteOldest();
  if (span().first != before) WriteHead();
}

void TopicLog::Forget(uint64_t needed, absl::Time now) {
  if (SpanOfReaders().first == span().next) return;
  Fork(now);
  head_.old = head_.young = span().next;
  while (span().first < std::min(needed, span().next)) DeleteOldest();
  WriteHead();
}

void TopicLog::Erase() {
  for (uint64_t number = span().first; number < span().next; ++number) rows_.Delete(number);
  rows_.Delete(kHeadRow);
}

}  // namespace troupe
