// Encodes and decodes batches of commands and of answers; see register_codec.h.
#include "troupe/membership/map/codec_parts.h"
#include "troupe/membership/register.capnp.h"
#include "troupe/membership/register/register_codec.h"

namespace troupe {
namespace {

constexpr size_t kMessageBytesMax = 1024;

}  // namespace

absl::StatusOr<CommandBatch> Read(wire::CommandBatch::Reader in) {
  auto list = in.getCommands();
  if (list.size() > kCommandsMax) return codec::TooMany("commands", list.size(), kCommandsMax);
  CommandBatch batch;
  for (wire::CommandBatch::Item::Reader item : list) {
    if (!item.hasCommand()) {
      batch.items.push_back({item.getId(), std::nullopt});
    } else if (auto command = Read(item.getCommand()); command.ok()) {
      batch.items.push_back({item.getId(), *std::move(command)});
    } else {
      const std::string why(command.status().message());
      batch.refusals.push_back({item.getId(), 0, absl::UnavailableError(why)});
    }
  }
  return batch;
}

absl::StatusOr<std::vector<CommandAnswer>> Read(wire::CommandReplies::Reader in) {
  auto list = in.getReplies();
  if (list.size() > kCommandsMax) return codec::TooMany("answers", list.size(), kCommandsMax);
  std::vector<CommandAnswer> answers;
  for (wire::CommandReplies::Item::Reader item : list) {
    CommandAnswer& added = answers.emplace_back();
    added.id = item.getId();
    added.version = item.getVersion();
    auto message = item.getMessage();
    if (message.size() > kMessageBytesMax) {
      return codec::TooMany("bytes", message.size(), kMessageBytesMax);
    }
    bool known = item.getCode() <= static_cast<int>(absl::StatusCode::kUnauthenticated);
    auto code = known ? static_cast<absl::StatusCode>(item.getCode()) : absl::StatusCode::kUnknown;
    added.status = absl::Status(code, std::string(message.cStr(), message.size()));
  }
  return answers;
}

void Write(std::span<const CommandItem> items, wire::CommandBatch::Builder out) {
  auto list = out.initCommands(items.size());
  for (unsigned i = 0; i < items.size(); ++i) {
    list[i].setId(items[i].id);
    if (items[i].command) Write(*items[i].command, list[i].initCommand());
  }
}

void Write(std::span<const CommandAnswer> answers, wire::CommandReplies::Builder out) {
  auto list = out.initReplies(answers.size());
  for (unsigned i = 0; i < answers.size(); ++i) {
    list[i].setId(answers[i].id);
    list[i].setVersion(answers[i].version);
    list[i].setCode(static_cast<uint16_t>(answers[i].status.code()));
    std::string message(answers[i].status.message());
    message.resize(std::min(message.size(), kMessageBytesMax));
    list[i].setMessage(codec::AsText(message));
  }
}

}  // namespace troupe
