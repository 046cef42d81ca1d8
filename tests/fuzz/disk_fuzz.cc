// Fuzzes what a node finds on its disk for one shard. The input has length-prefixed strings: first
// the entries of the log, then the key and the value of each record. The node must either refuse
// them with an error, or load them and then work with them.
#include "fuzz.h"
#include "troupe/actors/replication/log_format.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/replication/shard_replica.h"

namespace troupe {
namespace {

std::string TextOfPiece(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

class GivenRecords final : public RecordReader {
 public:
  explicit GivenRecords(std::span<const std::byte> input) {
    while (!input.empty()) {
      const auto key = fuzz::TakePiece(input), value = fuzz::TakePiece(input);
      records_[TextOfPiece(key)] = TextOfPiece(value);
    }
  }
  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view, std::string_view)>& show,
                    size_t) override {
    for (const auto& [key, value] : records_) {
      if (key >= begin && key < end) show(key, value);
    }
    return absl::OkStatus();
  }

 private:
  std::map<std::string, std::string> records_;
};

class NoActors final : public ActorSource {
 public:
  void TakeChanges(uint64_t, Take) override {}
  bool Busy() const override { return false; }
};

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  auto input = fuzz::AsBytes(data, size);
  (void)DecodeLogFileHead(1, TextOfPiece(input));
  (void)ReadLogBlocks({}, 1, TextOfPiece(input), [](std::string_view) { return absl::OkStatus(); });
  const std::string log = TextOfPiece(fuzz::TakePiece(input));
  GivenRecords records(input);
  StoredShards stored;
  if (!stored.ReadCheckpoints(records).ok() || !stored.TakeEntries(log).ok()) return 0;
  std::optional<RestoredReplica> restored;
  const absl::Time now = absl::UnixEpoch();
  (void)kj::runCatchingExceptions([&] {
    restored = ShardRecords(0).Read(now, records, stored.shards()[0], size % 2 == 0 ? 1 : 1 << 16);
  });
  if (!restored) return 0;
  NoActors source;
  ReplicaEffects effects;
  ReplicaOptions options;
  options.durable = true;
  ShardReplica replica(0, 1, options, source);
  replica.Restore(now, *std::move(restored));
  replica.Tick(now, absl::ZeroDuration(), effects);
  replica.Checkpoint(now, effects);
  return 0;
}
