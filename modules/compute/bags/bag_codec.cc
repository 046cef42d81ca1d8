#include "troupe/compute/bags/bag_codec.h"

#include "capnp/message.h"
#include "capnp/serialize-packed.h"
#include "kj/io.h"

namespace troupe {
namespace {

// Most tasks have only an input. Their records are this byte and the input. A packed message never
// begins with a zero byte, because the size of its first segment is not zero.
constexpr char kOnlyInput = '\0';

std::string CopyOfData(capnp::Data::Reader data) { return std::string(ViewOfData(data)); }

absl::Duration ReadTimeLimit(int64_t nanos) {
  return nanos == INT64_MAX ? absl::InfiniteDuration() : absl::Nanoseconds(nanos);
}

template <typename Struct, typename Fill>
std::string PackStruct(Fill fill) {
  capnp::word scratch[64] = {};
  capnp::MallocMessageBuilder message(scratch);
  fill(message.initRoot<Struct>());
  kj::VectorOutputStream out(256);
  capnp::writePackedMessage(out, message);
  return CopyOfData(out.getArray());
}

template <typename Struct, typename Use>
void UnpackStruct(std::string_view bytes, Use use) {
  kj::ArrayInputStream in(DataOfView(bytes));
  capnp::PackedMessageReader message(in, {.traversalLimitInWords = 1 << 20});
  use(message.getRoot<Struct>());
}

void WriteNames(const std::vector<std::string>& names, capnp::List<capnp::Data>::Builder out) {
  for (unsigned i = 0; i < names.size(); ++i) out.set(i, DataOfView(names[i]));
}

std::vector<std::string> ReadNames(capnp::List<capnp::Data>::Reader in) {
  std::vector<std::string> names;
  for (auto name : in) names.push_back(CopyOfData(name));
  return names;
}

void WriteTaskEnd(const TaskEnd& end, compute::BagEnd::Builder out) {
  out.setNumber(end.number);
  out.setFailed(end.failed);
  out.setResult(DataOfView(end.result));
  if (end.failed) out.setError(DataOfView(end.error));
  out.setTries(end.tries);
  WriteNames(end.workers, out.initWorkers(end.workers.size()));
}

TaskEnd ReadTaskEnd(compute::BagEnd::Reader in) {
  return {in.getNumber(),
          in.getFailed(),
          CopyOfData(in.getResult()),
          CopyOfData(in.getError()),
          in.getTries(),
          ReadNames(in.getWorkers())};
}

}  // namespace

void ToWire(const WorkerReport& report, compute::BagReport::Builder out) {
  out.setName(DataOfView(report.worker.name));
  out.setSession(report.session);
  out.setBag(report.bag);
  out.setHeld(kj::arrayPtr(report.held.data(), report.held.size()));
  auto finished = out.initFinished(report.finished.size());
  for (unsigned i = 0; const auto& [ticket, outcome] : report.finished) {
    finished[i].setTicket(ticket);
    finished[i].setKind(static_cast<uint8_t>(outcome.kind));
    finished[i++].setBytes(DataOfView(outcome.bytes));
  }
  out.setMore(report.more);
  out.setNodes(report.nodes);
  out.setLeaving(report.leaving);
}

WorkerReport FromWire(compute::BagReport::Reader in) {
  KJ_REQUIRE(in.getHeld().size() <= kBagBatchTasks && in.getFinished().size() <= kBagBatchTasks,
             "the report has too many tickets");
  WorkerReport report{{CopyOfData(in.getName())}, in.getSession(), in.getBag()};
  for (const uint64_t ticket : in.getHeld()) report.held.push_back(ticket);
  size_t bytes = 0;
  for (auto one : in.getFinished()) {
    bytes += one.getBytes().size();
    KJ_REQUIRE(bytes <= 2 * kBagBatchBytes, "the report has too many bytes");
    const auto kind = static_cast<RunOutcome::Kind>(one.getKind());
    report.finished.push_back({one.getTicket(), {kind, CopyOfData(one.getBytes())}});
  }
  report.more = in.getMore();
  report.nodes = in.getNodes();
  report.leaving = in.getLeaving();
  return report;
}

void ToWire(const WorkerOrders& orders, compute::BagOrders::Builder out) {
  out.setRefusal(orders.refusal.c_str());
  out.setBag(orders.bag);
  out.setFunction(DataOfView(orders.function));
  out.setCommon(DataOfView(orders.common));
  out.setTimeLimitNanos(absl::ToInt64Nanoseconds(orders.time_limit));
  auto tasks = out.initTasks(orders.tasks.size());
  for (unsigned i = 0; const auto& task : orders.tasks) {
    tasks[i].setTicket(task.ticket);
    tasks[i].setNumber(task.number);
    tasks[i++].setInput(DataOfView(task.input));
  }
  out.setDropped(kj::arrayPtr(orders.dropped.data(), orders.dropped.size()));
  out.setAskAgainMillis(
      absl::ToInt64Milliseconds(absl::Ceil(orders.ask_again, absl::Milliseconds(1))));
}

WorkerOrders FromWire(compute::BagOrders::Reader in) {
  WorkerOrders orders;
  orders.refusal = in.getRefusal();
  orders.bag = in.getBag();
  orders.function = CopyOfData(in.getFunction());
  orders.common = CopyOfData(in.getCommon());
  orders.time_limit = ReadTimeLimit(in.getTimeLimitNanos());
  for (auto task : in.getTasks()) {
    orders.tasks.push_back({task.getTicket(), task.getNumber(), CopyOfData(task.getInput())});
  }
  for (const uint64_t ticket : in.getDropped()) orders.dropped.push_back(ticket);
  orders.ask_again = absl::Milliseconds(in.getAskAgainMillis());
  return orders;
}

void ToWire(const EndBatch& batch, compute::BagEnds::Builder out) {
  out.setRefusal(batch.refusal.c_str());
  auto ends = out.initEnds(batch.ends.size());
  for (unsigned i = 0; i < ends.size(); ++i) WriteTaskEnd(batch.ends[i], ends[i]);
  out.setWait(batch.wait);
}

EndBatch FromWire(compute::BagEnds::Reader in) {
  EndBatch batch{in.getRefusal(), {}, in.getWait()};
  for (auto end : in.getEnds()) batch.ends.push_back(ReadTaskEnd(end));
  return batch;
}

void ToWire(const BagStatus& status, compute::BagFigures::Builder out) {
  out.setTasks(status.tasks);
  out.setDone(status.done);
  out.setFailed(status.failed);
  out.setRunning(status.running);
  out.setWorkers(status.workers);
  WriteNames(status.set_aside, out.initSetAside(status.set_aside.size()));
}

BagStatus FromWire(compute::BagFigures::Reader in) {
  return {in.getTasks(),   in.getDone(),    in.getFailed(),
          in.getRunning(), in.getWorkers(), ReadNames(in.getSetAside())};
}

void ToWire(const BagHead& head, compute::TaskBagState::Builder out) {
  out.setId(head.id);
  out.setTasks(head.tasks);
  out.setEnded(head.ended);
  out.setCounter(head.counter);
  out.setTypicalNanos(absl::ToInt64Nanoseconds(head.typical));
  out.setListed(head.listed);
}

BagHead FromWire(compute::TaskBagState::Reader in) {
  return {in.getId(),
          in.getTasks(),
          in.getEnded(),
          in.getCounter(),
          absl::Nanoseconds(in.getTypicalNanos()),
          in.getListed()};
}

std::string PackValue(const BagOptions& options) {
  return PackStruct<compute::BagSettings>([&](compute::BagSettings::Builder out) {
    out.setFunction(DataOfView(options.function));
    out.setCommon(DataOfView(options.common));
    out.setWorkers(static_cast<uint8_t>(options.workers));
    out.setVotes(options.votes);
    out.setTries(options.tries);
    out.setSecondCopies(options.second_copies);
    out.setVolunteerSilenceNanos(absl::ToInt64Nanoseconds(options.volunteer_silence));
    out.setTimeLimitNanos(absl::ToInt64Nanoseconds(options.time_limit));
  });
}

void UnpackValue(std::string_view bytes, BagOptions& out) {
  UnpackStruct<compute::BagSettings>(bytes, [&](compute::BagSettings::Reader in) {
    out = {CopyOfData(in.getFunction()),
           CopyOfData(in.getCommon()),
           static_cast<BagOptions::Workers>(in.getWorkers()),
           in.getVotes(),
           in.getTries(),
           in.getSecondCopies(),
           absl::Nanoseconds(in.getVolunteerSilenceNanos()),
           ReadTimeLimit(in.getTimeLimitNanos())};
  });
}

std::string PackValue(const TaskRecord& record) {
  if (!record.end && record.runs.empty() && record.queued == 0 && record.input_sum == 0) {
    return kOnlyInput + record.input;
  }
  return PackStruct<compute::BagTask>([&](compute::BagTask::Builder out) {
    out.setInputSum(record.input_sum);
    if (record.end) return WriteTaskEnd(*record.end, out.initEnd());
    out.setInput(DataOfView(record.input));
    auto runs = out.initRuns(record.runs.size());
    for (unsigned i = 0; const PastRun& run : record.runs) {
      runs[i].setWorker(DataOfView(run.worker.name));
      runs[i].setVolunteer(run.worker.volunteer);
      runs[i].setKind(static_cast<uint8_t>(run.kind));
      runs[i++].setDigest(DataOfView(run.digest));
    }
    out.setError(DataOfView(record.error));
    out.setQueued(record.queued);
  });
}

void UnpackValue(std::string_view bytes, TaskRecord& out) {
  if (bytes.starts_with(kOnlyInput)) {
    out = {std::string(bytes.substr(1))};
    return;
  }
  UnpackStruct<compute::BagTask>(bytes, [&](compute::BagTask::Reader in) {
    out = {CopyOfData(in.getInput()), {}, CopyOfData(in.getError()), in.getQueued()};
    for (auto run : in.getRuns()) {
      out.runs.push_back({{CopyOfData(run.getWorker()), run.getVolunteer()},
                          static_cast<RunOutcome::Kind>(run.getKind()),
                          CopyOfData(run.getDigest())});
    }
    out.input_sum = in.getInputSum();
    if (in.hasEnd()) out.end = ReadTaskEnd(in.getEnd());
  });
}

std::string PackValue(const WorkerRecord& record) {
  return PackStruct<compute::BagWorkerRecord>([&](compute::BagWorkerRecord::Builder out) {
    out.setName(DataOfView(record.id.name));
    out.setVolunteer(record.id.volunteer);
    out.setSession(record.session);
    out.setCursor(record.cursor);
    auto leases = out.initLeases(record.leases.size());
    for (unsigned i = 0; const auto& [ticket, lease] : record.leases) {
      leases[i].setTicket(ticket);
      leases[i].setNumber(lease.number);
      leases[i++].setInputBytes(lease.input_bytes);
    }
  });
}

void UnpackValue(std::string_view bytes, WorkerRecord& out) {
  UnpackStruct<compute::BagWorkerRecord>(bytes, [&](compute::BagWorkerRecord::Reader in) {
    out = {{CopyOfData(in.getName()), in.getVolunteer()}, in.getSession(), in.getCursor()};
    for (auto one : in.getLeases()) {
      out.leases[one.getTicket()] = {one.getNumber(), one.getInputBytes()};
    }
  });
}

std::string PackValue(const std::vector<uint64_t>& numbers) {
  return PackStruct<compute::BagNumbers>([&](compute::BagNumbers::Builder out) {
    out.setNumbers(kj::arrayPtr(numbers.data(), numbers.size()));
  });
}

void UnpackValue(std::string_view bytes, std::vector<uint64_t>& out) {
  UnpackStruct<compute::BagNumbers>(bytes, [&](compute::BagNumbers::Reader in) {
    out.clear();
    for (const uint64_t number : in.getNumbers()) out.push_back(number);
  });
}

}  // namespace troupe
