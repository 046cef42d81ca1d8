#include "blob_support.h"

#include <algorithm>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr char kBuiltWithoutCompute[] =
    ", and this troupe was built without the module compute: use one that has the module";

class RefusingCopier final : public BlobCopier {
 public:
  explicit RefusingCopier(Client& client) : client_(client) {}

  Task<void> Hold() override { return RequireNoBlobNode(); }
  Task<void> Copy() override { return RequireNoBlobNode(); }  // A node may have joined meanwhile.
  StoredBlobs copied() const override { return {}; }

 private:
  // A backup takes only durable blobs, and these are on the nodes that have a data directory.
  Task<void> RequireNoBlobNode() {
    const SharedMap map = ClientAccess(client_).map();
    for (const NodeEntry& node : map->nodes) {
      if (node.state == NodeState::kLeft || node.storage.IsZero()) continue;
      if (!std::ranges::binary_search(node.types, kTypeOfBlobNodes)) continue;
      throw Failed(absl::StrCat("node ", node.name, " may have blobs", kBuiltWithoutCompute));
    }
    co_return;
  }

  Client& client_;
};

class NoBlobs final : public BlobSupport {
 public:
  std::unique_ptr<BlobCopier> CopierTo(const std::string&, std::string_view, Client& client,
                                       Progress&) const override {
    return std::make_unique<RefusingCopier>(client);
  }
  std::unique_ptr<BlobCopier> CopierTo(BackupStream&, Client& client, Progress&) const override {
    return std::make_unique<RefusingCopier>(client);
  }

  BlobSum Sum(std::string_view list) const override {
    if (!list.empty()) throw Failed(absl::StrCat("the backup has blobs", kBuiltWithoutCompute));
    return {};
  }
  BlobSum Verify(const BackupOnDisk& stored, Progress&) const override {
    return Sum(stored.file->manifest().blobs.list);
  }
  void Restore(Connection&, const BackupOnDisk& stored, Progress& progress) const override {
    Verify(stored, progress);
  }
  MissingBlobs FindMissing(Connection&, const StoredBackup& backup, const RestoreOptions&,
                           Progress&) const override {
    if (std::ranges::count(backup.info.types, kTypeOfBlobNodes, &HostedType::id) == 0) return {};
    throw Failed(absl::StrCat("the cluster may have had blobs", kBuiltWithoutCompute));
  }
  size_t Prune(const std::string& directory, const std::set<std::string>&) const override {
    std::error_code ignored;
    if (std::filesystem::exists(directory + "/blobs", ignored))
      PrintError(absl::StrCat("warning: old blobs are not deleted", kBuiltWithoutCompute));
    return 0;
  }
};

}  // namespace

std::unique_ptr<BlobSupport> RefuseBlobs() { return std::make_unique<NoBlobs>(); }

}  // namespace troupe
