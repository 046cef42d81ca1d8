// ImportRequest: what the command line of `troupe import` asks for.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "connection.h"
#include "row_calls.h"
#include "row_sender.h"

namespace troupe {

// Lines such as 17,20-31, or all.
struct ChosenLines {
  bool Read(const std::string& text);
  int WeightOf(uint64_t line) const;  // A line that is named counts more than `all`.

  bool is_all = false;
  std::vector<std::pair<uint64_t, uint64_t>> ranges;
};

struct ImportRequest {
  ClusterAccess cluster;
  RowFileOptions file;
  RowCallOptions calls;
  RowSenderOptions sending;
  std::string directory, again;
  ChosenLines resend, assume_ran;
  bool is_dry = false, shows_calls = false, trusts_record = false;
};

// Errors: InvalidArgument, with a text for the user.
absl::Status ReadImportRequest(const std::vector<std::string>& arguments, ImportRequest& request);

}  // namespace troupe
