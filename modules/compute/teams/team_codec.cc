#include "troupe/compute/teams/team_codec.h"

#include <algorithm>

#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using PartList = capnp::List<compute::RankPart>;
using ResultList = capnp::List<compute::RankResult>;

void WriteTexts(const std::vector<std::string>& texts, capnp::List<capnp::Text>::Builder out) {
  for (unsigned i = 0; const auto& text : texts) out.set(i++, {text.c_str(), text.size()});
}
std::vector<std::string> ReadTexts(capnp::List<capnp::Text>::Reader in) {
  std::vector<std::string> texts;
  for (auto text : in) texts.emplace_back(text.begin(), text.size());
  return texts;
}

void WriteNodes(const std::vector<TeamNode>& nodes, capnp::List<compute::TeamNode>::Builder out) {
  for (unsigned i = 0; const auto& node : nodes) {
    out[i].setName(node.name.c_str());
    out[i].setBoot(node.boot);
    out[i].setZone(node.zone.c_str());
    out[i++].setAddress(node.address.c_str());
  }
}
std::vector<TeamNode> ReadNodes(capnp::List<compute::TeamNode>::Reader in) {
  std::vector<TeamNode> nodes;
  for (auto node : in)
    nodes.push_back({node.getName(), node.getBoot(), node.getAddress(), node.getZone()});
  return nodes;
}

void WriteCandidates(const TeamCandidates& candidates, compute::TeamCandidates::Builder out) {
  out.setMapVersion(candidates.map_version);
  WriteNodes(candidates.nodes, out.initNodes(candidates.nodes.size()));
}
TeamCandidates ReadCandidates(compute::TeamCandidates::Reader in) {
  return {in.getMapVersion(), ReadNodes(in.getNodes())};
}

void WriteParts(const std::map<uint32_t, RankPart>& parts, PartList::Builder out) {
  for (unsigned i = 0; const auto& [rank, part] : parts) {
    out[i].setRank(rank);
    out[i].setStep(part.step);
    part.blob.Write(out[i].initBlob());
    out[i++].setOrigin(part.origin);
  }
}
std::map<uint32_t, RankPart> ReadParts(PartList::Reader in) {
  std::map<uint32_t, RankPart> parts;
  for (auto part : in) {
    parts[part.getRank()] = {part.getStep(), Blob::Read(part.getBlob()), part.getOrigin()};
  }
  return parts;
}

void WriteResults(const std::map<uint32_t, std::string>& results, ResultList::Builder out) {
  for (unsigned i = 0; const auto& [rank, text] : results) {
    out[i].setRank(rank);
    out[i++].setText(kj::arrayPtr(text.data(), text.size()).asBytes());
  }
}
std::map<uint32_t, std::string> ReadResults(ResultList::Reader in) {
  std::map<uint32_t, std::string> results;
  for (auto result : in) {
    results[result.getRank()].assign(result.getText().begin(), result.getText().end());
  }
  return results;
}

std::string ReadReason(capnp::Text::Reader in) {
  return {in.begin(), std::min(in.size(), kFailureTextBytesMax)};
}

void WriteTeamOptions(const TeamOptions& options, compute::TeamRecord::Builder out) {
  out.setFunction(options.function.c_str());
  out.setRanks(options.ranks);
  WriteTexts(options.arguments, out.initArguments(options.arguments.size()));
  WriteTexts(options.nodes, out.initFirstNodes(options.nodes.size()));
  out.setWaitLimitMs(absl::ToInt64Milliseconds(std::max(options.wait_limit, absl::ZeroDuration())));
  out.setRestartsMax(options.restarts_max);
  out.setReplicas(options.replicas);
  auto slots = out.initSlots(options.slots.size());
  for (unsigned i = 0; const TeamSlots& machine : options.slots) {
    WriteTexts(machine.nodes, slots[i].initNodes(machine.nodes.size()));
    slots[i++].setCount(machine.count);
  }
  out.setSaveDir(options.save_dir.c_str());
  out.setRestartWithoutCheckpoints(options.restart_without_checkpoints);
  out.setResume(options.resume);
  out.setBuild(options.build);
  out.setRun(options.run);
  out.setOutputDir(options.output_dir.c_str());
  WriteTexts(options.may_differ, out.initMayDiffer(options.may_differ.size()));
  out.setRehearse(options.rehearse);
  out.setPrivateNetwork(options.private_network);
  out.setFixedSums(options.fixed_sums);
  out.setHangLimitMs(absl::ToInt64Milliseconds(std::max(options.hang_limit, absl::ZeroDuration())));
}

void WriteNumbers(const std::set<uint32_t>& numbers, capnp::List<uint32_t>::Builder out) {
  for (unsigned i = 0; const uint32_t number : numbers) out.set(i++, number);
}
std::set<uint32_t> ReadNumbers(capnp::List<uint32_t>::Reader in) {
  std::set<uint32_t> numbers;
  for (const uint32_t number : in) numbers.insert(number);
  return numbers;
}

void WriteFault(const RankFault& fault, compute::RankFault::Builder out) {
  out.setWhy(fault.why.c_str());
  out.setExitCode(fault.exit_code);
  if (fault.crashed_rank) out.setCrashedRank(*fault.crashed_rank);
}
RankFault ReadFault(compute::RankFault::Reader in) {
  RankFault fault{ReadReason(in.getWhy()), in.getExitCode()};
  if (in.getCrashedRank() >= 0) fault.crashed_rank = in.getCrashedRank();
  return fault;
}

// What the team knows about the programs of its ranks.
void WriteRankFacts(const TeamState& team, RecordFor reader, compute::TeamRecord::Builder out) {
  out.setUsesMpi(team.uses_mpi);
  out.setUsesOutput(team.uses_output);
  out.setFinishedEpoch(team.finished_epoch);
  out.setHasRehearsed(team.has_rehearsed);
  if (reader == RecordFor::kClient) return;
  if (team.fault) WriteFault(*team.fault, out.initFault());
  WriteResults(team.rehearsed, out.initRehearsed(team.rehearsed.size()));
  auto fence = out.initFence();
  fence.setDone(team.fence.done);
  fence.setResult(kj::arrayPtr(team.fence.result.data(), team.fence.result.size()).asBytes());
  if (reader == RecordFor::kNode) return;
  WriteNumbers(team.fence.readers, fence.initReaders(team.fence.readers.size()));
  WriteResults(team.fence.shares, fence.initShares(team.fence.shares.size()));
  out.setMayHaveStoppedEarly(team.may_have_stopped_early);
  WriteNumbers(team.well, out.initWell(team.well.size()));
  WriteResults(team.rehearsing, out.initRehearsing(team.rehearsing.size()));
  auto watchdog = out.initWatchdog();
  watchdog.setSavedAtMs(absl::ToUnixMillis(team.watchdog.saved_at));
  watchdog.setLongestMs(absl::ToInt64Milliseconds(team.watchdog.longest));
  watchdog.setSteps(team.watchdog.steps);
  watchdog.setHangs(team.watchdog.hangs);
}

void ReadRankFacts(compute::TeamRecord::Reader in, TeamState& team) {
  team.uses_mpi = in.getUsesMpi();
  team.uses_output = in.getUsesOutput();
  team.finished_epoch = in.getFinishedEpoch();
  team.has_rehearsed = in.getHasRehearsed();
  if (in.hasFault()) team.fault = ReadFault(in.getFault());
  team.rehearsed = ReadResults(in.getRehearsed());
  const auto fence = in.getFence();
  team.fence = {fence.getDone(), std::string(fence.getResult().begin(), fence.getResult().end()),
                ReadNumbers(fence.getReaders()), ReadResults(fence.getShares())};
  team.may_have_stopped_early = in.getMayHaveStoppedEarly();
  team.well = ReadNumbers(in.getWell());
  team.rehearsing = ReadResults(in.getRehearsing());
  const auto watchdog = in.getWatchdog();
  team.watchdog = {absl::FromUnixMillis(watchdog.getSavedAtMs()),
                   absl::Milliseconds(watchdog.getLongestMs()), watchdog.getSteps(),
                   watchdog.getHangs()};
}

}  // namespace

void WriteTeam(const TeamState& team, RecordFor reader, compute::TeamRecord::Builder out) {
  out.setIdHi(team.id.hi);
  out.setIdLo(team.id.lo);
  WriteTeamOptions(team.options, out);
  WriteRankFacts(team, reader, out);
  out.setState(static_cast<uint8_t>(team.state));
  out.setEpoch(team.epoch);
  out.setPhase(static_cast<uint8_t>(team.phase));
  out.setBeganMs(absl::ToUnixMillis(team.began));
  out.setEpochBeganMs(absl::ToUnixMillis(team.epoch_began));
  out.setSetbacks(team.setbacks);
  out.setReturns(team.returns);
  out.setCrashed(kj::arrayPtr(team.crashed.data(), team.crashed.size()));
  out.setExitCode(team.exit_code);
  out.setWarning(team.warning.c_str());
  out.setAbsence(team.absence.c_str());
  out.setUsesCheckpoints(team.uses_checkpoints);
  out.setHasNotice(team.has_notice);
  out.setStopping(static_cast<uint8_t>(team.stopping));
  out.setSavedAwaitsDisk(team.saved_awaits_disk);
  out.setHasRestoredStep(team.restored_step.has_value());
  out.setRestoredStep(team.restored_step.value_or(0));
  out.setWhy(team.why.c_str());
  WriteNodes(team.nodes, out.initNodes(team.nodes.size()));
  out.setNodeOfRank(kj::arrayPtr(team.node_of_rank.data(), team.node_of_rank.size()));
  if (reader != RecordFor::kClient) {
    out.setSecretHi(team.secret.hi);
    out.setSecretLo(team.secret.lo);
    WriteParts(team.saved, out.initSaved(team.saved.size()));
    WriteParts(team.unwritten, out.initUnwritten(team.unwritten.size()));
  } else if (const auto step = team.saved_step()) {
    out.initSaved(1)[0].setStep(*step);
  }
  if (reader == RecordFor::kActor) {
    WriteCandidates(team.candidates, out.initCandidates());
    WriteParts(team.saving, out.initSaving(team.saving.size()));
  } else {
    out.initCandidates().setMapVersion(team.candidates.map_version);
  }
  if (reader == RecordFor::kActor || (reader == RecordFor::kClient && !team.running())) {
    WriteResults(team.results, out.initResults(team.results.size()));
  }
}

TeamState ReadTeam(compute::TeamRecord::Reader in) {
  TeamState team;
  team.id = {in.getIdHi(), in.getIdLo()};
  team.secret = {in.getSecretHi(), in.getSecretLo()};
  team.options = {in.getFunction(),
                  static_cast<int>(in.getRanks()),
                  ReadTexts(in.getArguments()),
                  ReadTexts(in.getFirstNodes()),
                  absl::Milliseconds(in.getWaitLimitMs()),
                  static_cast<int>(in.getRestartsMax()),
                  in.getRestartWithoutCheckpoints(),
                  in.getReplicas()};
  for (auto machine : in.getSlots()) {
    team.options.slots.push_back({ReadTexts(machine.getNodes()), machine.getCount()});
  }
  team.options.save_dir = in.getSaveDir();
  team.options.resume = in.getResume();
  team.options.build = in.getBuild();
  team.options.run = in.getRun();
  team.options.output_dir = in.getOutputDir();
  team.options.may_differ = ReadTexts(in.getMayDiffer());
  team.options.rehearse = in.getRehearse();
  team.options.private_network = in.getPrivateNetwork();
  team.options.fixed_sums = in.getFixedSums();
  team.options.hang_limit = absl::Milliseconds(in.getHangLimitMs());
  ReadRankFacts(in, team);
  team.state = static_cast<TeamStatus::State>(in.getState());
  team.epoch = in.getEpoch();
  team.phase = static_cast<TeamPhase>(in.getPhase());
  team.began = absl::FromUnixMillis(in.getBeganMs());
  team.epoch_began = absl::FromUnixMillis(in.getEpochBeganMs());
  team.setbacks = in.getSetbacks();
  team.returns = in.getReturns();
  for (uint16_t rank : in.getCrashed()) team.crashed.push_back(rank);
  team.exit_code = in.getExitCode();
  team.warning = in.getWarning();
  team.absence = in.getAbsence();
  team.uses_checkpoints = in.getUsesCheckpoints();
  team.has_notice = in.getHasNotice();
  team.stopping = static_cast<Stopping>(in.getStopping());
  team.saved_awaits_disk = in.getSavedAwaitsDisk();
  team.unwritten = ReadParts(in.getUnwritten());
  if (in.getHasRestoredStep()) team.restored_step = in.getRestoredStep();
  team.why = in.getWhy();
  team.candidates = ReadCandidates(in.getCandidates());
  team.nodes = ReadNodes(in.getNodes());
  for (uint16_t node : in.getNodeOfRank()) team.node_of_rank.push_back(node);
  team.saved = ReadParts(in.getSaved());
  team.saving = ReadParts(in.getSaving());
  team.results = ReadResults(in.getResults());
  return team;
}

void WriteNews(const NodeNews& news, compute::NodeNews::Builder out) {
  out.setIdHi(news.team.hi);
  out.setIdLo(news.team.lo);
  out.setEpoch(news.epoch);
  out.setInterruption(news.interruption.c_str());
  WriteCandidates(news.candidates, out.initCandidates());
  out.setFailure(news.failure.c_str());
  WriteParts(news.parts, out.initParts(news.parts.size()));
  WriteResults(news.results, out.initResults(news.results.size()));
  out.setExitCode(news.exit_code);
  if (news.crashed_rank) out.setCrashedRank(*news.crashed_rank);
  out.setStepIsLost(news.step_is_lost);
  out.setWarning(news.warning.c_str());
  out.setAbsence(news.absence.c_str());
  out.setUsesCheckpoints(news.uses_checkpoints);
  out.setNodeLeaves(news.node_leaves);
  out.setNode(news.node);
  out.setUsesMpi(news.uses_mpi);
  out.setUsesOutput(news.uses_output);
  out.setMayHaveStoppedEarly(news.may_have_stopped_early);
  if (news.fault) WriteFault(*news.fault, out.initFault());
  out.setIsWell(news.is_well);
  out.setFencesSeen(news.fences_seen);
  out.setHasShare(news.fence.has_value());
  if (news.fence) out.setShare(kj::arrayPtr(news.fence->data(), news.fence->size()).asBytes());
  WriteResults(news.rehearsed, out.initRehearsed(news.rehearsed.size()));
  if (!news.done) return;
  auto done = out.initDone();
  done.setPhase(static_cast<uint8_t>(news.done->phase));
  WriteParts(news.done->parts, done.initParts(news.done->parts.size()));
  done.setNote(news.done->note.c_str());
  done.setRun(news.done->run);
}

NodeNews ReadNews(compute::NodeNews::Reader in) {
  NodeNews news{{in.getIdHi(), in.getIdLo()},     in.getEpoch(),
                ReadReason(in.getInterruption()), ReadCandidates(in.getCandidates()),
                ReadReason(in.getFailure()),      ReadParts(in.getParts()),
                ReadResults(in.getResults()),     in.getExitCode()};
  if (in.getCrashedRank() >= 0) news.crashed_rank = in.getCrashedRank();
  news.step_is_lost = in.getStepIsLost();
  news.warning = ReadReason(in.getWarning());
  news.absence = ReadReason(in.getAbsence());
  news.uses_checkpoints = in.getUsesCheckpoints();
  news.node_leaves = in.getNodeLeaves();
  news.node = in.getNode();
  news.uses_mpi = in.getUsesMpi();
  news.uses_output = in.getUsesOutput();
  news.may_have_stopped_early = in.getMayHaveStoppedEarly();
  if (in.hasFault()) news.fault = ReadFault(in.getFault());
  news.is_well = in.getIsWell();
  news.fences_seen = in.getFencesSeen();
  if (in.getHasShare()) news.fence.emplace(in.getShare().begin(), in.getShare().end());
  news.rehearsed = ReadResults(in.getRehearsed());
  if (const auto done = in.getDone(); in.hasDone()) {
    news.done = DiskChore{static_cast<TeamPhase>(done.getPhase()), ReadParts(done.getParts()),
                          ReadReason(done.getNote()), done.getRun()};
  }
  return news;
}

}  // namespace troupe
