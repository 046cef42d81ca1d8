#include "troupe/actors/replication/log_note.h"

#include "troupe/actors/names/varint.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/membership/map/limits.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {

void LogNote::Take(const LogPlace& block_end, std::string_view body) {
  end = block_end;
  std::vector<Shard>& shards = files[end.file];
  ForEachLogEntry(body, [&shards](ShardId shard, Version position) {
    if (shard >= shards.size()) shards.resize(shard + 1);
    shards[shard] = {shards[shard].entries + 1, position};
  });
}

uint64_t LogNote::EntriesOf(ShardId shard, uint64_t file) const {
  const auto found = files.find(file);
  return found != files.end() && shard < found->second.size() ? found->second[shard].entries : 0;
}

std::optional<Version> LogNote::LastPositionOf(ShardId shard) const {
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    if (EntriesOf(shard, file->first) > 0) return file->second[shard].position;
  }
  return std::nullopt;
}

// A note of 1.0.0-rc.1 is only the place. That release ignores a longer one.
std::string LogNote::Encode() const {
  std::string out;
  AppendFlat(end, out);
  out += static_cast<char>(is_final);
  for (const auto& [file, shards] : files) {
    for (size_t shard = 0; shard < shards.size(); ++shard) {
      const auto& [entries, position] = shards[shard];
      char bytes[5 * kVarintBytesMax];
      if (entries > 0)
        out.append(bytes, PutVarints(bytes, file, shard, entries, position.epoch, position.seq));
    }
  }
  return out;
}

std::optional<LogNote> LogNote::Decode(std::string_view bytes) {
  LogNote note;
  if (!TakeFlat(bytes, note.end)) return std::nullopt;
  note.has_counts = !bytes.empty();
  VarintReader in(bytes);
  note.is_final = in.Number() != 0;
  while (!in.rest().empty()) {
    std::vector<Shard>& shards = note.files[in.Number()];
    const uint64_t shard = in.Number();
    const Shard counted{in.Number(), {in.Number(), in.Number()}};
    if (!in.ok() || shard >= kShardsMax) return std::nullopt;
    if (shard >= shards.size()) shards.resize(shard + 1);
    shards[shard] = counted;
  }
  return note;
}

}  // namespace troupe
