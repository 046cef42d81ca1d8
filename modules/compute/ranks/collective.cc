#include "troupe/compute/ranks/collective.h"

#include <cstring>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

const char* NameOfCollective(uint32_t kind) {
  static constexpr const char* kNames[] = {
      "Barrier",   "Broadcast", "Scatter",   "Gather",        "AllToAll", "Neighbors",
      "AllGather", "Reduce",    "AllReduce", "ReduceScatter", "Scan",     "ExclusiveScan"};
  return kind < std::size(kNames) ? kNames[kind] : "Unknown";
}

}  // namespace

RankGroup RankGroup::OfAll(const Messenger& messenger, uint32_t context) {
  RankGroup group = {{}, messenger.index()};
  for (int rank = 0; rank < messenger.size(); ++rank) group.members.push_back({rank, context});
  return group;
}

Collective::Collective(Messenger& messenger, const RankGroup& group, uint32_t lane, int32_t tag)
    : messenger_(messenger),
      group_(group),
      me_(group.me),
      ranks_(static_cast<int>(group.members.size())),
      lane_(lane),
      tag_(tag) {}

const Transfer* Collective::Advance() {
  for (; next_ < steps_.size(); ++next_) {
    const Step& step = steps_[next_];
    switch (step.action) {
      case Step::kSend:
      case Step::kReceive:
        Start(step);
        break;
      case Step::kWait:
        for (; done_ < started_; ++done_) {
          const auto& [transfer, its_step] = *transfers_[done_];
          if (!transfer.done()) return &transfer;
          if (its_step->action == Step::kReceive) Check(transfer.arrival(), its_step->out.size());
        }
        done_ = started_ = 0;
        break;
      case Step::kCopy:
        Check({{messenger_.index(), kind_}, step.in.size()}, step.out.size());
        std::memmove(step.out.data(), step.in.data(), step.in.size());
        break;
      case Step::kCombine:
        reduction_->combine(step.in.data(), step.second, step.out);
    }
  }
  return nullptr;
}

void Collective::Start(const Step& step) {
  if (started_ == transfers_.size()) transfers_.push_back(std::make_unique<Started>());
  Started& started = *transfers_[started_++];
  started.step = &step;
  started.transfer.collective = NameOfCollective(kind_);
  const auto [peer, context] = group_.members[step.rank];
  if (step.action == Step::kSend) {
    const int32_t tag = tag_ == kAnyTag ? kind_ : tag_;
    messenger_.StartSend(started.transfer, {peer, tag, context + lane_}, step.in);
  } else {
    const Envelope from = {peer, tag_, group_.members[me_].context + lane_};
    messenger_.StartReceive(started.transfer, from, step.out);
  }
}

void Collective::Check(const Arrival& arrival, size_t expected) {
  const Envelope& from = arrival.envelope;
  if (tag_ == kAnyTag && from.tag != kind_) {
    messenger_.Fail(absl::StrCat(
        "all ranks must call the same collectives in the same order, but it has called ",
        NameOfCollective(kind_), "(), and ", messenger_.NameOf(from.peer), " has called ",
        NameOfCollective(from.tag), "()"));
  }
  if (arrival.size == expected || (arrival.size < expected && allows_shorter_)) return;
  messenger_.Fail(absl::StrCat("it expects ", expected, " bytes for ", NameOfCollective(kind_),
                               "(), but ", messenger_.NameOf(from.peer), " has sent ",
                               arrival.size));
}

}  // namespace troupe
