// BlobStore: when a node starts, it keeps every file that may be the only good replica of a blob.
#include "troupe/compute/blobs/blob_store.h"
#include "troupe/actors/client_access.h"

#include "blob_cluster.h"

namespace troupe::blob_test::store {

// Files that cannot be read, as on a disk that reports EIO.
class UnreadableFiles final : public BlobFiles {
  struct File final : BlobFile {
    explicit File(std::shared_ptr<BlobFile> file) : real(std::move(file)) { SetFate(Fate::kKeep); }
    ~File() override { real->SetFate(fate_); }
    uint64_t size() const override { return real->size(); }
    absl::Status Write(uint64_t, std::span<const std::byte>) override { return Error(); }
    absl::Status Sync() override { return Error(); }
    absl::StatusOr<FileBytes> Read(uint64_t, uint64_t) override { return Error(); }
    std::shared_ptr<BlobFile> real;
  };
  static absl::Status Error() { return absl::DataLossError("Input/output error"); }

 public:
  explicit UnreadableFiles(BlobFiles& real) : real_(real) {}
  absl::StatusOr<std::shared_ptr<BlobFile>> Create(const std::string&, uint64_t) override {
    return Error();
  }
  absl::StatusOr<std::vector<std::shared_ptr<BlobFile>>> List() override {
    auto files = *real_.List();
    for (auto& file : files) file = std::make_shared<File>(file);
    return files;
  }

 private:
  BlobFiles& real_;
};

class BlobStoreStart : public ::testing::Test {
 protected:
  ~BlobStoreStart() noexcept override {}

  void WriteFile(const std::string& name) {
    BlobDraft draft{{.blob = blob_, .durable = 1}, name};
    ASSERT_TRUE(draft.Append(*files_, {0, bytes_, sums_}).ok());
    draft.file->SetFate(BlobFile::Fate::kKeep);
  }
  // Starts a store, and returns its answer to a read of the whole blob.
  BlobAnswer StartAndRead(std::shared_ptr<BlobFiles> files) {
    BlobStore store(ClientAccess(cluster_.client("user")).host(), files,
                    {[](Id128) {}, [](Id128) {}});
    cluster_.Await(store.Ready());
    const auto read = cluster_.Await(store.Read(blob_, 0, blob_.size, BlobCheck::kYes));
    cluster_.Run(absl::Seconds(1));
    return read.verdict.answer;
  }

  BlobCluster cluster_;
  const std::shared_ptr<SimBlobFiles> files_ = std::make_shared<SimBlobFiles>();
  const Id128 id_{1, 1};
  const SharedBytes bytes_ = RandomText(1, 50'000);
  const std::vector<uint64_t> sums_ = SumBlobChunks(id_, 0, bytes_.bytes());
  const Blob blob_{id_, bytes_.size(), BlobChecksumOf(id_, sums_)};
};

TEST_F(BlobStoreStart, AReadErrorDoesNotRemoveAFile) {
  WriteFile("good");
  EXPECT_EQ(StartAndRead(std::make_shared<UnreadableFiles>(*files_)), BlobAnswer::kMissing);
  EXPECT_EQ(StartAndRead(files_), BlobAnswer::kYes);
}

TEST_F(BlobStoreStart, KeepsTheIntactOneOfTwoFiles) {
  WriteFile("good");
  for (const std::string damaged : {"earlier", "later"}) {
    WriteFile(damaged);
    files_->Damage(damaged, 40'000);
    EXPECT_EQ(StartAndRead(files_), BlobAnswer::kYes) << damaged;
    EXPECT_EQ(files_->Count(), 1u);
  }
}

}  // namespace troupe::blob_test::store
