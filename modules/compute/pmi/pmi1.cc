#include "troupe/compute/pmi/pmi1.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace troupe {
namespace {

// MPICH reads lines of 1024 bytes. Without a mapping, it compares the names of the hosts instead.
constexpr size_t kMappingBytesMax = 900;
// A rank puts about a kilobyte before a barrier.
constexpr size_t kFreshBytesMax = 4 << 20;
constexpr size_t kValuesMax = 1 << 18;

// Each block says: from this machine on, so many machines get so many of the next ranks each.
std::string ProcessMapping(const std::vector<int>& machines) {
  struct Block {
    int first;
    int count;
    int ranks;
  };
  std::vector<Block> blocks;
  for (auto rank = machines.begin(); rank != machines.end();) {
    const auto end = std::find_if(rank, machines.end(), [&](int one) { return one != *rank; });
    const Block next{*rank, 1, static_cast<int>(end - rank)};
    if (!blocks.empty() && blocks.back().ranks == next.ranks &&
        blocks.back().first + blocks.back().count == next.first) {
      ++blocks.back().count;
    } else {
      blocks.push_back(next);
    }
    rank = end;
  }
  std::string text = "(vector";
  for (const Block& block : blocks) {
    absl::StrAppend(&text, ",(", block.first, ",", block.count, ",", block.ranks, ")");
  }
  return text + ")";
}

// Returns the part before the first `separator` of each piece, and the part after it.
std::map<std::string, std::string> PairsIn(std::string_view text, char between, char separator) {
  std::map<std::string, std::string> pairs;
  const std::vector<std::string> pieces = absl::StrSplit(std::string(text), between);
  for (const std::string& piece : pieces) {
    const size_t at = piece.find(separator);
    if (at != std::string::npos) pairs[piece.substr(0, at)] = piece.substr(at + 1);
  }
  return pairs;
}

}  // namespace

Pmi1::Pmi1(const PmiJob& job, PmiEvents& events, Answer answer)
    : job_(job), events_(events), answer_(std::move(answer)) {
  std::string mapping = ProcessMapping(job.machines);
  if (mapping.size() <= kMappingBytesMax) values_["PMI_process_mapping"] = std::move(mapping);
}

void Pmi1::OnLine(int rank, std::string_view line) {
  auto words = PairsIn(line, ' ', '=');
  const std::string command = words["cmd"];
  const auto say = [&](const auto&... text) { answer_(rank, absl::StrCat("cmd=", text..., "\n")); };
  if (command == "init" && words["pmi_version"] == "1") {
    events_.OnInit(rank);
    has_addresses_ = is_open_ = false;
    say("response_to_init pmi_version=1 pmi_subversion=1 rc=0");
  } else if (command == "get_maxes") {
    say("maxes kvsname_max=256 keylen_max=64 vallen_max=1024");
  } else if (command == "get_appnum") {
    say("appnum appnum=0");
  } else if (command == "get_universe_size") {
    say("universe_size size=", job_.size());
  } else if (command == "get_my_kvsname") {
    say("my_kvsname kvsname=", job_.name);
  } else if (command == "put") {
    say("put_result ", Put(words["key"], words["value"]));
  } else if (command == "get") {
    const auto found = values_.find(words["key"]);
    say("get_result ", found == values_.end() ? "rc=-1 msg=no_such_key value=unknown"
                                              : "rc=0 msg=success value=" + found->second);
  } else if (command == "barrier_in") {
    OnBarrier(rank);
  } else if (command == "finalize") {
    events_.OnFinalize(rank);
    say("finalize_ack");
  } else if (command == "abort") {
    events_.OnAbort(rank, static_cast<int>(std::strtol(words["exitcode"].c_str(), nullptr, 10)),
                    "");
  } else {
    events_.OnAbort(rank, 1,
                    absl::StrCat("its MPI has asked for \"", std::string(line.substr(0, 80)),
                                 "\", but troupe speaks only PMI-1 and PMIx, and can neither spawn "
                                 "processes nor publish names"));
  }
}

std::string Pmi1::Put(const std::string& key, const std::string& value) {
  if (fresh_.size() > kFreshBytesMax || values_.size() > kValuesMax) return "rc=-1 msg=too_much";
  has_addresses_ = is_open_ = false;
  values_[key] = value;
  absl::StrAppend(&fresh_, key, " ", value, "\n");
  return "rc=0 msg=success";
}

void Pmi1::OnBarrier(int rank) {
  if (is_open_) return answer_(rank, "cmd=barrier_out\n");
  if (!waiting_.insert(rank).second || waiting_.size() < ranks_here_) return;
  events_.Fence(std::exchange(fresh_, ""), [this](std::string_view bytes) { OnFenced(bytes); });
}

void Pmi1::OnFenced(std::string_view bytes) {
  for (auto& [key, value] : PairsIn(bytes, '\n', ' ')) values_[key] = std::move(value);
  if (!bytes.empty()) has_addresses_ = bytes.find("-allgather-shm-") != std::string_view::npos;
  for (const int rank : std::exchange(waiting_, {})) answer_(rank, "cmd=barrier_out\n");
}

void Pmi1::OpenLastBarrier() {
  is_open_ = true;
  OnFenced("");
}

}  // namespace troupe
