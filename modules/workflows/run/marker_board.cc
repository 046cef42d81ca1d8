#include "troupe/workflows/run/marker_board.h"

#include <algorithm>

#include "troupe/actors/registry.h"
#include "troupe/membership/membership.h"
#include "troupe/runtime/host.h"
#include "troupe/workflows/hosted_type.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {

MarkerBoard::MarkerBoard(NodeSelf& node) : node_(node) {
  const auto is_workflow = [](const auto& method) {
    return method.second.HasAnnotation(kWorkflowAnnotation);
  };
  for (const auto& [id, type] : node.registry().types()) {
    if (std::ranges::any_of(type.methods, is_workflow)) types_[id];
  }
}

bool MarkerBoard::IsOn(uint64_t type, std::string_view marker) {
  const std::lock_guard lock(mutex_);
  OfType& of_type = types_[type];
  if (of_type.asked.size() < MarkerTable::kMarkersMax && !of_type.asked.contains(marker)) {
    of_type.asked.emplace(marker);
    node_.machine().control().PostControl([self = std::weak_ptr(self_)] {
      if (const auto board = self.lock()) (*board)->Write();
    });
  }
  return of_type.table.IsOn(marker, of_type.running);
}

void MarkerBoard::TakeMap(const SharedMap& map) {
  map_ = map;
  {
    const std::lock_guard lock(mutex_);
    for (auto& [type, of_type] : types_) {
      of_type.table = MarkerTable(map->MemoOf(MarkerTable::KeyOfMemo(type)));
      of_type.running = BuildsOfType(*map, type);
    }
  }
  Write();
}

void MarkerBoard::StopWriting() {
  map_ = nullptr;
  writing_ = nullptr;
  is_writing_ = false;
}

std::optional<SetMemo> MarkerBoard::NextChange() {
  const NodeEntry* const own = map_ ? map_->FindBoot(node_.boot()) : nullptr;
  if (own == nullptr || own->state != NodeState::kUp || map_->format_level < kLevelOfMemos)
    return std::nullopt;
  const std::lock_guard lock(mutex_);
  for (const auto& [type, of_type] : types_) {
    // The build 0 is unknown, so it is worth noting only for its markers.
    if (of_type.running != std::set{own->build} || (own->build == 0 && of_type.asked.empty()))
      continue;
    MarkerTable table = of_type.table;
    table.Settle(own->build, of_type.asked);
    const std::string key = MarkerTable::KeyOfMemo(type);
    SetMemo change{key, std::string(map_->MemoOf(key)), table.Encode()};
    if (change.to != change.from) return change;
  }
  return std::nullopt;
}

void MarkerBoard::Write() {
  if (is_writing_ || !NextChange()) return;
  is_writing_ = true;
  writing_ = kj::evalLater([this] { return WriteChanges(); }).eagerlyEvaluate(nullptr);
}

// A change is refused if another node was faster. The pause also follows a success, so that no
// disagreement between nodes can keep the coordinator busy.
kj::Promise<void> MarkerBoard::WriteChanges() {
  std::optional<SetMemo> change = NextChange();
  is_writing_ = change.has_value();
  if (!change) return kj::READY_NOW;
  return node_.membership()
      .Submit(*std::move(change))
      .then([] { return 100 * kj::MILLISECONDS; }, [](kj::Exception&&) { return 1 * kj::SECONDS; })
      .then([this](kj::Duration pause) {
        return node_.machine().control().timer().afterDelay(pause);
      })
      .then([this] { return WriteChanges(); });
}

}  // namespace troupe::workflows
