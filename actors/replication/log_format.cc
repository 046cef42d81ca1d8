#include "troupe/actors/replication/log_format.h"

#include <cstring>
#include <span>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/os/crc32c.h"

namespace troupe {
namespace {

struct LogBlockHead {
  uint64_t body_bytes;
  uint32_t body_checksum;
  uint32_t checksum;
};
static_assert(sizeof(LogBlockHead) == kLogBlockHeadBytes);
constexpr size_t kLogAlignment = 8;
constexpr size_t kLogFileHeadBytes = kLogBlockHeadBytes + sizeof(LogFileHead);

uint32_t ChecksumOfHead(const LogPlace& place, const LogBlockHead& head) {
  const uint64_t covered[] = {place.log.hi, place.log.lo,    place.file,
                              place.offset, head.body_bytes, head.body_checksum};
  return Crc32c(std::as_bytes(std::span(covered)));
}

uint32_t ChecksumOfBody(std::string_view body) { return Crc32c(std::as_bytes(std::span(body))); }

std::optional<LogBlockHead> BlockHeadAt(const LogPlace& place, std::string_view bytes) {
  LogBlockHead head;
  bytes.remove_prefix(std::min<size_t>(place.offset, bytes.size()));
  const bool sound = TakeFlat(bytes, head) && head.body_bytes != 0 &&
                     head.body_bytes % kLogAlignment == 0 && head.body_bytes >> 40 == 0 &&
                     head.checksum == ChecksumOfHead(place, head);
  return sound ? std::optional(head) : std::nullopt;
}

std::optional<std::string_view> BlockBodyAt(const LogPlace& place, std::string_view bytes) {
  const auto head = BlockHeadAt(place, bytes);
  if (!head) return std::nullopt;
  const std::string_view body = bytes.substr(place.offset + sizeof *head, head->body_bytes);
  if (body.size() != head->body_bytes || ChecksumOfBody(body) != head->body_checksum)
    return std::nullopt;
  return body;
}

}  // namespace

void SealLogBlock(const LogPlace& place, std::string& block) {
  const std::string_view body = std::string_view(block).substr(kLogBlockHeadBytes);
  // A start would take any other block for a torn write, and end the log there (P3.28).
  TROUPE_INVARIANT(!body.empty() && body.size() % kLogAlignment == 0, body.size());
  LogBlockHead head{body.size(), ChecksumOfBody(body), 0};
  head.checksum = ChecksumOfHead(place, head);
  std::memcpy(block.data(), &head, sizeof head);
}

std::string EncodeLogFileHead(uint64_t file, const LogFileHead& head) {
  std::string block(kLogBlockHeadBytes, '\0');
  AppendFlat(head, block);
  SealLogBlock({{}, file, 0}, block);
  return block;
}

std::optional<LogFileHead> DecodeLogFileHead(uint64_t file, std::string_view bytes) {
  auto body = BlockBodyAt({{}, file, 0}, bytes);
  LogFileHead head;
  return body && TakeFlat(*body, head) && body->empty() ? std::optional(head) : std::nullopt;
}

absl::StatusOr<uint64_t> ReadLogBlocks(Id128 log, uint64_t file, std::string_view bytes,
                                       absl::FunctionRef<absl::Status(std::string_view)> take,
                                       const std::function<void(uint64_t offset)>& skip) {
  for (uint64_t end = kLogFileHeadBytes;;) {
    while (const auto body = BlockBodyAt({log, file, end}, bytes)) {
      if (absl::Status taken = take(*body); !taken.ok()) return taken;
      end += kLogBlockHeadBytes + body->size();
    }
    uint64_t later = end + kLogAlignment;
    while (later < bytes.size() && !BlockHeadAt({log, file, later}, bytes)) later += kLogAlignment;
    if (later >= bytes.size()) return end;
    if (skip == nullptr)
      return absl::DataLossError(absl::StrCat("the block at byte ", end, " has a wrong checksum"));
    skip(end = later);
  }
}

}  // namespace troupe
