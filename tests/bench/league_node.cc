// The node of the benchmark BusyFailover: hosts the actors Player and Table (league.capnp).
#include <algorithm>
#include <string>

#include "league.troupe.h"
#include "troupe/actors/main.h"

namespace {

constexpr size_t kProfileBytes = 2000;
constexpr uint64_t kTables = 6;

class PlayerActor final : public Player::Actor {
  Task<void> Finished(uint32_t points) override {
    total_ += points;
    const std::string table =
        std::to_string(std::hash<std::string_view>()(context().key()) % kTables);
    co_await context().Get<Table>(table).Submit(total_);
  }
  Task<uint64_t> Total() const override { co_return total_; }
  void Save(PlayerState::Builder out) const override {
    out.setTotal(total_);
    out.initProfile(kProfileBytes);
  }
  void Load(PlayerState::Reader in) override { total_ = in.getTotal(); }
  uint64_t total_ = 0;
};

class TableActor final : public Table::Actor {
  Task<void> Submit(uint64_t total) override {
    best_ = std::max(best_, total);
    co_return;
  }
  void Save(TableState::Builder out) const override { out.setBest(best_); }
  void Load(TableState::Reader in) override { best_ = in.getBest(); }
  uint64_t best_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  return troupe::Main(argc, argv).Host<PlayerActor>().Host<TableActor>().Run();
}
