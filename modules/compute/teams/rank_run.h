// RankRun: runs the function of one rank in one epoch of a team. Rank (rank.h) is its public face.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "troupe/actors/client.h"
#include "troupe/compute/program.h"
#include "troupe/compute/ranks/checkpoints.h"
#include "troupe/compute/ranks/node_channel.h"

namespace troupe {

class RankRun {
 public:
  // Without `blobs`, the rank reaches blobs as a client does.
  RankRun(BlockingThread& thread, RankHost& host, const Welcome& welcome,
          std::optional<Blobs> blobs)
      : thread(thread), host(host), welcome(welcome), blobs_(std::move(blobs)) {}

  void Run(const RankFunction& function);
  Client& client();
  Blobs blobs();

  BlockingThread& thread;
  RankHost& host;
  const Welcome& welcome;
  Checkpoints checkpoints{host};
  std::string result;

 private:
  std::unique_ptr<Client> client_;  // Null before its first use.
  std::optional<Blobs> blobs_;
};

// Calls `work`. If it throws anything but ThreadStopped, returns what the node must hear.
std::optional<std::pair<RankReport, std::string>> ErrorOfRank(const std::function<void()>& work);

bool LinksMpi();  // True if this program calls an MPI library.

// Runs the rank for which a node has started this process, and exits.
[[noreturn]] void RunAsRank(const Functions& functions);

}  // namespace troupe
