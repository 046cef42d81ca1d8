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

constexpr size_t kPublishedBytesMax = 4 << 20;  // A message must fit into a told call.

std::string RowOfMessage(const TopicMessage& message, absl::Time now) {
  SmallMessage builder;
  auto out = builder.initRoot<schema::TopicRow>();
  WriteMessage(message, out.initMessage());
  out.setPublishedMs(absl::ToUnixMillis(now));
  if (const auto count = static_cast<unsigned>(message.publisher.entries().size()))
    EncodeMetadata(message.publisher, out.initPublisher(count));
  return std::string(Payload::Of(builder).bytes());
}

}  // namespace

void CheckTopicOptions(const TopicOptions& options) {
  if (options.age_max < 2 * kReminderPeriodMin) {
    kj::throwFatalException(
        Failed(absl::StrCat("age_max of a topic is ", absl::FormatDuration(options.age_max),
                            "; expected at least 2s")));
  }
  auto within = [](size_t value, size_t largest) { return value >= 1 && value <= largest; };
  if (within(options.messages_max, kTopicLargest.messages_max) &&
      within(options.bytes_max, kTopicLargest.bytes_max) &&
      within(options.subscribers_max, kTopicLargest.subscribers_max)) {
    return;
  }
  kj::throwFatalException(Failed(absl::StrCat(
      "the log of a topic is ", options.messages_max, " messages and ", options.bytes_max,
      " bytes for ", options.subscribers_max, " subscribers; expected 1 to ",
      kTopicLargest.messages_max, " messages, 1 to ", kTopicLargest.bytes_max, " bytes and 1 to ",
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
  if (span().log == 0) return;
  std::string bytes;
  AppendFlat(head_, bytes);
  rows_.Write(kHeadRow, std::move(bytes));
}

TopicLog::Entry TopicLog::Read(uint64_t number) const {
  const Row row = rows_.Read(number);
  KJ_REQUIRE(row != nullptr, "a topic's log is damaged", number);
  const auto words = CopyWords(*row);
  capnp::FlatArrayMessageReader reader(words);
  const auto in = reader.getRoot<schema::TopicRow>();
  Entry entry{ReadMessage(in.getMessage()), absl::FromUnixMillis(in.getPublishedMs())};
  entry.message.publisher = DecodeMetadata(in.getPublisher());
  return entry;
}

void TopicLog::Append(const std::vector<TopicMessage>& messages, absl::Time now,
                      const TopicOptions& options) {
  size_t bytes = 0;
  for (const auto& message : messages) bytes += message.bytes();
  const size_t most = std::min({options.bytes_max, options.lasting_bytes, kPublishedBytesMax});
  if (messages.size() > options.messages_max || bytes > most) {
    kj::throwFatalException(
        Failed(absl::StrCat(messages.size(), " messages with ", bytes,
                            " bytes were published at once; the log of this topic holds at most ",
                            options.messages_max, " messages and ", most, " bytes for long")));
  }
  if (std::exchange(head_.restored, 0) != 0 || span().log == 0) {
    const auto id = static_cast<uint64_t>(std::max<int64_t>(1, absl::ToUnixNanos(now)));
    head_.span.parent = std::exchange(head_.span.log, id == span().log ? id + 1 : id);
    head_.span.fork = span().next;
  }
  for (const auto& message : messages) rows_.Write(head_.span.next++, RowOfMessage(message, now));
  head_.bytes += bytes;
  while (span().next - span().first > options.messages_max || head_.bytes > options.bytes_max)
    DeleteOldest();
  WriteHead();
}

void TopicLog::DeleteOldest() {
  head_.bytes -= At(span().first).bytes();
  rows_.Delete(head_.span.first++);
}

void TopicLog::Shrink(size_t bytes_kept, absl::Time until, size_t most) {
  const uint64_t before = span().first;
  while (most-- > 0 && bytes() > bytes_kept && Read(span().first).published <= until)
    DeleteOldest();
  if (span().first != before) WriteHead();
}

void TopicLog::Age() {
  while (span().first < head_.young) DeleteOldest();
  head_.young = span().next;
  WriteHead();
}

void TopicLog::Erase() {
  for (uint64_t number = span().first; number < span().next; ++number) rows_.Delete(number);
  rows_.Delete(kHeadRow);
}

}  // namespace troupe
