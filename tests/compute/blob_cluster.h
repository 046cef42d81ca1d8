// BlobCluster: a simulated cluster for tests of blobs. A test can look at the files of each node,
// and can damage them. The files survive a kill of their node.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "troupe/compute/blobs.h"
#include "troupe/compute/blobs/files_actor.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/compute/program/compute_node.h"
#include "troupe/runtime/exception_words.h"
#include "troupe/runtime/sim/sim_blob_files.h"
#include "troupe/sim/cluster.h"

namespace troupe::blob_test {

// A machine whose blob files belong to the test.
class MachineWithFiles final : public Machine {
 public:
  MachineWithFiles(Machine& real, std::shared_ptr<BlobFiles> files) : real_(real), files_(files) {}

  std::shared_ptr<BlobFiles> OpenBlobFiles() override { return files_; }
  Host& control() override { return real_.control(); }
  kj::Promise<void> StartWorkers(size_t,
                                 kj::Function<kj::Own<WorkerBody>(size_t, Host&)>) override {
    return kj::NEVER_DONE;
  }
  void StopWorkers() override {}
  size_t worker_count() const override { return real_.worker_count(); }
  Host& worker(size_t index) override { return real_.worker(index); }
  kj::Own<ThreadHandle> StartThread(ThreadOptions options, ThreadBody body) override {
    return real_.StartThread(std::move(options), kj::mv(body));
  }
  DataDirectory* data_directory() override { return real_.data_directory(); }
  RecordStore* record_store() override { return real_.record_store(); }
  ProcessIdentity process() const override { return real_.process(); }
  std::optional<kj::Promise<void>> WatchExit(const ProcessIdentity& process) override {
    return real_.WatchExit(process);
  }
  kj::Promise<void> Offload(kj::Function<void()> work) override {
    return real_.Offload(kj::mv(work));
  }

 private:
  Machine& real_;
  const std::shared_ptr<BlobFiles> files_;
};

inline std::string RandomText(uint64_t seed, size_t size) {
  Random random(seed);
  std::string text(size + 8, 0);
  for (size_t at = 0; at < size; at += 8) {
    const uint64_t word = random.Next();
    std::memcpy(&text[at], &word, sizeof word);
  }
  text.resize(size);
  return text;
}

// Returns the message of the task's error, or an empty text if the task succeeds.
template <typename T>
std::string ErrorOf(sim::Cluster& cluster, Task<T> task) {
  try {
    cluster.Await(kj::mv(task), absl::Minutes(2));
  } catch (const kj::Exception& error) {
    return Words(error);
  }
  return "";
}

enum class WithFiles { kNo, kYes };  // With Program::Files(), all nodes need a data directory.

// The programs and blob files of the nodes. They must outlive the cluster, so this struct is the
// first base class of BlobCluster.
struct NodePrograms {
  sim::ClusterOptions Prepare(sim::ClusterOptions options, WithFiles with_files) {
    for (const std::string name : {"a", "b", "c", "d", "e", "f"}) {
      files[name] = std::make_shared<SimBlobFiles>();
      Registry& registry = registries[name] = Program().registry();
      if (with_files == WithFiles::kYes) HostStoredFiles(registry);
      Registry other;
      registry.Extend(HostJobs(other), [this, name](Machine& machine) {
        machines.push_back(std::make_unique<MachineWithFiles>(machine, files[name]));
        return std::make_unique<ComputeNode>(*machines.back(), std::make_shared<Functions>());
      });
      options.registries[name] = &registry;
    }
    return options;
  }
  std::map<std::string, std::shared_ptr<SimBlobFiles>> files;
  std::map<std::string, Registry> registries;
  std::vector<std::unique_ptr<MachineWithFiles>> machines;
};

class BlobCluster : public NodePrograms, public sim::Cluster {
 public:
  explicit BlobCluster(sim::ClusterOptions options = {}, WithFiles with_files = WithFiles::kYes)
      : sim::Cluster(Prepare(std::move(options), with_files), registries["a"]),
        blobs(AddClient("user")) {
    EXPECT_TRUE(AwaitStable()) << Describe();
  }

  Blob Put(std::string text, PutOptions options = {}) {
    return Await(blobs.Put(std::move(text), options));
  }
  std::string Get(const Blob& blob) { return std::string(Await(blobs.Get(blob)).text()); }
  template <typename T>
  std::string ErrorOf(Task<T> task) {
    return blob_test::ErrorOf(*this, kj::mv(task));
  }
  // Returns whether `get` fails with an error whose code says that the blob is lost.
  bool FindsLost(Task<SharedBytes> get) {
    const auto error = kj::runCatchingExceptions([&] { Await(kj::mv(get), absl::Minutes(2)); });
    KJ_IF_MAYBE (thrown, error) return IsBlobLost(*thrown);
    return false;
  }
  // Returns the running nodes that have a file of the blob.
  std::vector<std::string> Holders(const Blob& blob) {
    std::vector<std::string> holders;
    for (const auto& [name, of_node] : files) {
      if (has(name) && of_node->Count(blob.id.ToString()) > 0) holders.push_back(name);
    }
    return holders;
  }
  size_t CountFiles() {
    size_t count = 0;
    for (const auto& [name, of_node] : files) count += has(name) ? of_node->Count() : 0;
    return count;
  }
  void LoseFiles(const std::string& name) { files[name] = std::make_shared<SimBlobFiles>(); }

  Blobs blobs;
};

}  // namespace troupe::blob_test
