// IndexFiller: enters the stored actors of one worker's shards into each new edition of an index,
// says when an edition is complete, and erases the entries of past ones (README.md, I4 and I5).
//
// Used on the worker's event loop. It works on one shard at a time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "troupe/queries/shard/kept_indexes.h"
#include "troupe/runtime/task.h"

namespace troupe {

class IndexFiller {
 public:
  IndexFiller(WorkerSelf& self, LocalShards& local_shards, KeptIndexes& indexes)
      : self_(self), local_shards_(local_shards), indexes_(indexes) {}

  void Tick();
  void OnReceipt(uint64_t receipt);
  void OnReport() { settled_ = nullptr; }
  // Returns the entries that `from` has found for the shard `to`, but not sent. The caller must
  // send them, ahead of its own changes.
  std::string TakeUnsent(const ServingShard& from, uint64_t edition, uint64_t to);

 private:
  // Work on one edition in one shard, for as long as this node stays its primary.
  struct Job {
    ShardId shard = 0;
    Epoch epoch = 0;
    uint64_t edition = 0;
  };
  // The entries that are sent together, and then confirmed by their shards.
  struct Round {
    std::map<uint64_t, std::string> unsent = {};  // By shard. Stays listed after TakeUnsent().
    size_t bytes = 0;
    uint64_t receipt = 0;
    size_t awaited = 0;
  };
  using Visit = void (IndexFiller::*)(ServingShard&, const ActorId&, const StoredActor&);

  std::optional<Job> FindFilling(ServingShard& shard);
  std::optional<Job> FindJob(ServingShard& shard);
  bool ProposeComplete(ServingShard& shard);
  ServingShard* ShardOf(const Job& job) const;  // Null if the job cannot go on.

  Task<void> Work();
  Task<bool> Fill();
  Task<bool> Sweep();
  Task<bool> FinishRound();
  // Visits the first entries of `range`. Resolves to what is left of it, or to nothing if the job
  // cannot go on.
  kj::Promise<std::optional<IdRange>> Step(IdRange range, Visit visit);
  void Gather(ServingShard& shard, const ActorId& actor, const StoredActor& stored);
  void Erase(ServingShard& shard, const ActorId& entry, const StoredActor& stored);
  kj::Promise<void> Pause(absl::Duration time);

  WorkerSelf& self_;
  LocalShards& local_shards_;
  KeptIndexes& indexes_;
  SharedMap settled_;  // The map under which nothing was left to do.
  Job job_;
  Round round_;
  absl::Time next_proposal_ = absl::InfinitePast();
  bool is_working_ = false;
  kj::Promise<void> working_ = nullptr;
};

}  // namespace troupe
