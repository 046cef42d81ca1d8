// Describes the messages between replicas, for the output of tests.
#pragma once

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/replica_message.h"

namespace troupe {

inline std::string DescribeBody(const Heartbeat&) { return "heartbeat"; }
inline std::string DescribeBody(const Batch& batch) {
  return absl::StrCat("batch ", batch.seq, " chunk ", batch.chunk, "/", batch.chunks, " of ",
                      batch.updates.bytes().size(), " bytes");
}
inline std::string DescribeBody(const ReportRequest& request) {
  bool all = request.scope == ReportRequest::Scope::kAll;
  return absl::StrCat("report request ", request.request, all ? " for all" : " above the mark");
}
inline std::string DescribeBody(const Snapshot& snapshot) {
  return absl::StrCat("snapshot ", snapshot.request, " at ", snapshot.seq, " chunk ",
                      snapshot.chunk, snapshot.last ? " (last)" : "");
}
inline std::string DescribeBody(const Ack& ack) {
  static constexpr const char* kSync[] = {"none", "synced", "lost"};
  return absl::StrCat("ack ", kSync[static_cast<int>(ack.sync)], " ", ack.seq, " request ",
                      ack.request, " next chunk ", ack.next_chunk);
}
inline std::string DescribeBody(const Reject& reject) {
  return absl::StrCat("reject, promised ", reject.promised);
}
inline std::string DescribeBody(const Report& report) {
  return absl::StrCat("report ", report.request, " chunk ", report.chunk,
                      report.last ? " (last)" : "", " of ", report.entries.size(),
                      " actors above (", report.mark.epoch, ",", report.mark.seq, ")");
}

inline std::string Describe(const ReplicaMessage& message) {
  return absl::StrCat(
      "shard ", message.shard, " epoch ", message.epoch, " of ", message.primary, " to ",
      message.target, ": ",
      std::visit([](const auto& body) { return DescribeBody(body); }, message.body));
}

}  // namespace troupe
