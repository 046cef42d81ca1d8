// DevOptions: the command line of `troupe dev`.
#pragma once

#include <string>
#include <vector>

namespace troupe {

struct DevOptions {
  std::string program;                  // The file that the user's build writes.
  std::vector<std::string> node_flags;  // In these, {n} stands for the number of the node.
  std::vector<std::string> addresses;   // One for each node.
  std::string cluster_name = "troupe";
  bool reset = false;  // Deletes the data of the nodes first.
};

}  // namespace troupe
