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
#include "troupe/compute/os/sim_blob_files.h"
#include "troupe/compute/program/compute_node.h"
#include "troupe/runtime/fail.h"
#include "troupe/sim/cluster.h"

namespace troupe::blob_test {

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
      registry.With<Compute>(std::make_shared<Functions>(), files[name]);
      options.registries[name] = &registry;
    }
    return options;
  }
  std::map<std::string, std::shared_ptr<SimBlobFiles>> files;
  std::map<std::string, Registry> registries;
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
    KJ_IF_MAYBE (thrown, error) return IsBlobLost(Error(kj::cp(*thrown)));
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
  void LoseFiles(const std::string& name) {
    files[name] = std::make_shared<SimBlobFiles>();
    registries[name].With<Compute>(std::make_shared<Functions>(), files[name]);
  }

  Blobs blobs;
};

}  // namespace troupe::blob_test
