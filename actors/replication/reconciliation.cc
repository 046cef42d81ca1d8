#include "troupe/actors/replication/reconciliation.h"

#include <algorithm>
#include <map>
#include <set>

namespace troupe {

void ReportAssembly::Begin(uint64_t request) {
  *this = ReportAssembly();
  request_ = request;
}

void ReportAssembly::Take(const Report& chunk) {
  if (whole_ || chunk.request != request_ || chunk.chunk != next_chunk_) return;
  if (report_.entries.size() + chunk.entries.size() > kReportEntriesMax) return;
  ++next_chunk_;
  report_.mark = chunk.mark;
  report_.position = chunk.position;
  report_.entries.insert(report_.entries.end(), chunk.entries.begin(), chunk.entries.end());
  whole_ = chunk.last;
}

std::vector<ActorId> DifferingActors(const ActorStore& own,
                                     const std::vector<ReplicaReport>& reports) {
  std::set<ActorId> candidates;
  for (const Report::Entry& entry : own.ListAboveMark()) candidates.insert(entry.actor);
  std::vector<std::map<ActorId, Version>> reported(reports.size());
  for (size_t i = 0; i < reports.size(); ++i) {
    for (const Report::Entry& entry : reports[i].entries) {
      candidates.insert(entry.actor);
      reported[i][entry.actor] = entry.version;
    }
  }
  std::vector<ActorId> out;
  for (const ActorId& actor : candidates) {
    Version mine = own.VersionOf(actor);
    for (size_t i = 0; i < reports.size(); ++i) {
      auto theirs = reported[i].find(actor);
      bool differs = theirs == reported[i].end() ? mine > reports[i].mark : theirs->second != mine;
      if (!differs) continue;
      out.push_back(actor);
      break;
    }
  }
  return out;
}

LearnerDifference CompareLearner(std::vector<Report::Entry> own,
                                 const std::vector<Report::Entry>& theirs, Version mark) {
  LearnerDifference out;
  auto other = theirs.begin();
  bool extends = false;  // The last range of `send` ends with the actor before this one.
  for (Report::Entry& entry : own) {
    for (; other != theirs.end() && other->actor < entry.actor; ++other)
      out.restamp.push_back({other->actor, {}});
    const bool reported = other != theirs.end() && other->actor == entry.actor;
    const Version held = reported ? other++->version : std::min(mark, entry.version);
    const bool sends = held < entry.version;
    if (sends && extends) {
      out.send.back().end = IdRange::Only(entry.actor).end;
    } else if (sends) {
      out.send.push_back(IdRange::Only(entry.actor));
    } else if (held > entry.version || entry.version == Version()) {
      out.restamp.push_back(std::move(entry));
    }
    extends = sends && mark == Version();
  }
  for (; other != theirs.end(); ++other) out.restamp.push_back({other->actor, {}});
  return out;
}

std::vector<Report> ReportInChunks(uint64_t request, Version mark,
                                   const std::vector<Report::Entry>& entries) {
  std::vector<Report> out;
  auto begin = [&] {
    Report& report = out.emplace_back();
    report.request = request;
    report.chunk = static_cast<uint32_t>(out.size() - 1);
    report.mark = mark;
  };
  begin();
  size_t bytes = 0;
  for (const Report::Entry& entry : entries) {
    size_t more = entry.actor.key.size() + 48;
    if (bytes + more > kChunkBytes) {
      begin();
      bytes = 0;
    }
    out.back().entries.push_back(entry);
    bytes += more;
  }
  out.back().last = true;
  return out;
}

}  // namespace troupe
