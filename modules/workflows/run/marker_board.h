// MarkerBoard: tells the workflows of one node which markers are on, and keeps the MarkerTable of
// each type in the cluster map up to date.
//
// Threads: any loop may call IsOn(). The other functions are for the control loop.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "kj/async.h"
#include "troupe/actors/node_extension.h"
#include "troupe/workflows/run/marker_table.h"

namespace troupe::workflows {

class MarkerBoard {
 public:
  explicit MarkerBoard(NodeSelf& node);

  bool IsOn(uint64_t type, std::string_view marker);

  void TakeMap(const SharedMap& map);
  void StopWriting();

 private:
  struct OfType {
    MarkerTable table;
    std::set<uint64_t> running;
    std::set<std::string, std::less<>> asked;  // By the code of this process.
  };

  void Write();
  kj::Promise<void> WriteChanges();
  std::optional<SetMemo> NextChange();

  NodeSelf& node_;
  std::mutex mutex_;
  std::map<uint64_t, OfType> types_;  // Those that have workflows. The mutex guards it.
  SharedMap map_;                     // Null while the node is no member.
  bool is_writing_ = false;
  kj::Promise<void> writing_ = nullptr;
  std::shared_ptr<MarkerBoard*> self_ = std::make_shared<MarkerBoard*>(this);  // For posted work.
};

}  // namespace troupe::workflows
