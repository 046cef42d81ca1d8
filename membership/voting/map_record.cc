#include "troupe/membership/voting/map_record.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr char kMapRecord[] = "map";

}  // namespace

MapRecord::MapRecord(Self& self, MapStore& maps)
    : self_(self), maps_(maps), tasks_(self.log(), "membership task failed") {}

absl::Status MapRecord::Load(const AcceptorState& voter) {
  auto* directory = self_.machine.data_directory();
  if (directory == nullptr) return absl::OkStatus();
  auto record = directory->Read(kMapRecord);
  absl::Status read = record.status();
  if (!read.ok() && !absl::IsDataLoss(read)) return read;
  if (read.ok() && record->has_value() && !(*record)->empty()) {
    auto value = ValueOf(**record);
    read = value.ok() ? maps_.Adopt(*value).status() : value.status();
    if (absl::IsUnimplemented(read)) return DirectoryIsTooNew(read);
  }
  if (!read.ok()) {
    // What the only voter has accepted is chosen.
    if (voter.value != nullptr && voter.value->voters == std::vector{self_.voter()} &&
        voter.value->pending.empty())
      maps_.Adopt(voter.value).IgnoreError();
    // Other nodes have the map. A node that knows none would found a cluster over its data.
    if (maps_.map() == nullptr && voter.chosen == nullptr && self_.options.seeds.empty()) {
      return absl::DataLossError(
          absl::StrCat("record \"map\" of the data directory: ", read.message(),
                       "; or name the other nodes by --join"));
    }
    self_.log().Error("the file \"map\" is damaged, and is replaced; check the disk",
                      {{"damage", std::string(read.message())}});
  }
  if (voter.chosen != nullptr && voter.chosen->version > maps_.version()) {
    return maps_.Adopt(voter.chosen).status();
  }
  // This node may have recovered the register, and died before it had written the new map to disk.
  // Then the voter's value is of a newer generation than the map on disk, and names this node as
  // the only voter. This value is chosen, because the only voter has accepted it.
  const bool founded = voter.value != nullptr && maps_.map() != nullptr &&
                       voter.generation > maps_.map()->generation &&
                       voter.value->voters == std::vector{self_.voter()};
  return founded ? maps_.Adopt(voter.value).status() : absl::OkStatus();
}

void MapRecord::Store() {
  auto* directory = self_.machine.data_directory();
  if (directory == nullptr) return;
  store_again_ = storing_;
  if (storing_) return;
  storing_ = true;
  tasks_.add(
      directory->Write(kMapRecord, maps_.value()->contents)
          .then([this] { fails_ = false; },
                [this](kj::Exception&& e) {
                  if (!std::exchange(fails_, true)) {
                    self_.log().Warning("the cluster map is not on disk", {{"error", Words(e)}});
                  }
                })
          .then([this] {
            storing_ = false;
            if (store_again_) Store();
          }));
}

}  // namespace troupe
