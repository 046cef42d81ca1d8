#include "caf_peer.h"

#include "absl/strings/str_cat.h"
#include "capnp/dynamic.h"
#include "kj/debug.h"

CafPeer::CafPeer(const BenchSettings& settings)
    : process_({settings.programs + "/troupe-bench-caf"}, -1) {}

double CafPeer::Run(const Jobs& jobs) {
  const auto kind = kj::str(capnp::toDynamic(jobs.kind));
  process_.WriteLine(absl::StrCat(kind.cStr(), " ", jobs.clerks, " ", jobs.calls, " ", jobs.width,
                                  " ", jobs.count));
  const double seconds = process_.ReadNumber();
  const auto sum = static_cast<uint64_t>(process_.ReadNumber());
  KJ_REQUIRE(sum == jobs.all_calls(), "the sum of the peer is wrong", sum, jobs.all_calls());
  return seconds;
}
