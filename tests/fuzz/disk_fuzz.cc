// Fuzzes the records that a node finds on its disk for one shard. For each record, the input has
// two length-prefixed strings: the key (without the prefix that the node scans for) and the value.
// The node must either refuse the records with an error that says why, or load them and then work
// with them.
#include "fuzz.h"
#include "troupe/actors/replication/shard_journal.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/sim_world.h"

namespace troupe {
namespace {

class GivenRecords final : public RecordStore {
 public:
  explicit GivenRecords(std::span<const std::byte> input) {
    while (!input.empty()) {
      const auto key = fuzz::TakePiece(input), value = fuzz::TakePiece(input);
      records_[std::string("s\0\0\0\0", 5) + TextOf(key)] = TextOf(value);
    }
  }
  std::shared_ptr<RecordReader> Snapshot() override { return nullptr; }
  kj::Promise<void> Write(Host&, std::vector<RecordChange>) override { return kj::READY_NOW; }
  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view, std::string_view)>& show,
                    size_t) override {
    for (const auto& [key, value] : records_) {
      if (key >= begin && key < end) show(key, value);
    }
    return absl::OkStatus();
  }

 private:
  static std::string TextOf(std::span<const std::byte> bytes) {
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }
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
  static auto* world = new SimWorld(1, {.log_level = LogLevel::kError});
  static Host& host = world->AddMachine("a").control();
  GivenRecords records(fuzz::AsBytes(data, size));
  ShardJournal journal(0, Id128{5, 5});
  std::optional<RestoredCopy> restored;
  std::string error;
  auto loading = journal.Load(host, records, size % 2 == 0 ? 1 : 1 << 16)
                     .then([&](RestoredCopy&& copy) { restored = std::move(copy); },
                           [&](kj::Exception&& e) { error = Words(e); })
                     .eagerlyEvaluate(nullptr);
  fuzz::Require(world->RunUntil([&] { return restored || !error.empty(); }, absl::Seconds(10)),
                "the records are read to their end");
  if (!restored) return 0;
  NoActors source;
  ReplicaEffects effects;
  ReplicaOptions options;
  options.durable = true;
  ShardReplica replica(0, 1, options, source);
  replica.Restore(host.clock().Now(), *std::move(restored));
  replica.Tick(host.clock().Now(), absl::ZeroDuration(), effects);
  return 0;
}
