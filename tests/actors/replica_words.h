// Describes the messages between replicas, for the output of tests.
#pragma once

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/replica_frame.h"

namespace troupe {

inline std::string DescribeBody(const MendRequest&) { return "mend request"; }
inline std::string DescribeBody(const MendPage&) { return "mend page"; }
inline std::string DescribeBody(const Heartbeat&) { return "heartbeat"; }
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

inline std::string Describe(const ReplicaFrame& frame) {
  const FrameHead& head = frame.head();
  std::string text = absl::StrCat("frame ", head.number, " taken ", head.taken, " with ",
                                  head.exceptions, " exceptions, written ", head.written);
  frame.TakeBatches(0, [&text](const Batch& batch) {
    absl::StrAppend(&text, ", batch (", batch.head.epoch, ",", batch.head.seq, ")");
    return true;
  });
  return text;
}

}  // namespace troupe
