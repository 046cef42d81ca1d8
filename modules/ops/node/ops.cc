#include "troupe/ops/ops.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/worker/worker.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/backup/shard_import.h"
#include "troupe/ops/backup/worker_cuts.h"
#include "troupe/ops/backup/worker_feed.h"
#include "troupe/ops/check/backup_check.h"
#include "troupe/ops/config/settings_file.h"
#include "troupe/ops/spans/span_export.h"
#include "troupe/ops/status/build_watch.h"
#include "troupe/ops/status/cluster_log.h"
#include "troupe/ops/trace/call_tracer.h"
#include "troupe/ops/waits/waits.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

class OpsOfNode final : public BuildWatch {
 public:
  OpsOfNode(NodeSelf& node, SpanExport* spans) : BuildWatch(node), host_(node.machine().control()) {
    if (spans == nullptr) return;
    sending_ =
        spans->Run(host_).eagerlyEvaluate([&node](kj::Exception&& e) { node.Fail(Words(e)); });
  }

 private:
  void OnMap(const SharedMap& map, const Introduction& self) override {
    BuildWatch::OnMap(map, self);
    log_.OnMap(map, host_.clock().Now());
  }
  void AddStatus(StatusOfNode& status) const override {
    BuildWatch::AddStatus(status);
    auto events = status.frame.initEvents(static_cast<unsigned>(log_.events().size()));
    for (unsigned i = 0; i < events.size(); ++i) {
      const ClusterEvent& event = log_.events()[i];
      events[i].setAgo(static_cast<uint64_t>(absl::ToInt64Milliseconds(status.now - event.at)));
      events[i].setSubject(event.subject.c_str());
      events[i].setText(event.text.c_str());
      events[i].setIsTrouble(event.grade != Grade::kGood);
    }
  }

  Host& host_;
  ClusterLog log_;
  kj::Promise<void> sending_ = nullptr;
};

class OpsOfWorker final : public WorkerExtension {
 public:
  explicit OpsOfWorker(const WorkerParts& parts)
      : self_(parts.self),
        local_shards_(parts.local_shards),
        hold_(self_, parts.local_shards),
        cuts_(self_, parts.local_shards, hold_),
        feed_(self_, parts.local_shards, hold_),
        tracer_(self_.host.clock()) {}

 private:
  void OnShardCall(ServingShard& shard, kj::Own<InboundCall>& offered) override {
    auto call = kj::mv(offered);
    if (call->header().method_id == kExportMethod)
      return FailIfMalformed(call, [&] { cuts_.Answer(shard, call); });
    if (call->header().method_id == kFeedMethod)
      return FailIfMalformed(call, [&] { feed_.Answer(shard, call); });
    if (call->header().method_id == kImportMethod)
      return FailIfMalformed(call, [&] { Import(self_, shard, call); });
    FailIfMalformed(call, [&] { AnswerTrace(shard, call); });
  }
  void AnswerTrace(ServingShard& shard, kj::Own<InboundCall>& call) {
    const MessageIn<wire::TraceRequest> request(call->params().bytes());
    if (request->hasWaits()) return AnswerWaits(shard, *self_.map, request->getWaits(), call);
    self_.tracer = this;
    call->Finish(tracer_.Answer(call->header().actor, call->params()));
  }
  void OnPlannedMoves(std::vector<WantedMove>& moves) override { feed_.PostponeMoves(moves); }
  bool Traces(const ActorId& actor) const override { return tracer_.traces(actor); }
  void Trace(kj::Own<InboundCall>& call) override {
    const auto* by = std::get_if<ActorCall>(&call->header().id);
    call = tracer_.Trace(kj::mv(call), by != nullptr ? self_.NameOf(by->caller) : "a client");
  }
  void Tick(absl::Time now) override {
    cuts_.ForgetUnused(now);
    feed_.Tick(now);
    if (self_.tracer != this) return;
    tracer_.ForgetUnasked();
    if (!tracer_.traces_any()) self_.tracer = nullptr;
  }
  void AddStatus(WorkerStatus& status) const override {
    for (const auto& local_shard : local_shards_.all()) {
      if (local_shard == nullptr) continue;
      status.last_backup =
          std::max(status.last_backup, LastBackupOf(local_shard->replica().store()));
    }
  }

  WorkerSelf& self_;
  const LocalShards& local_shards_;
  WorkerHold hold_;
  WorkerCuts cuts_;
  WorkerFeed feed_;
  CallTracer tracer_;
};

}  // namespace

void Ops::AddSettings(std::vector<SettingInfo>& table, SettingSources& sources) const {
  sources.parse_file = ReadSettingsFile;
  table.insert(table.begin(), {"config", SettingKind::kText, "FILE", "", "the path of a TOML file",
                               "A file with settings."});
  table.push_back({"trace", SettingKind::kText, "FILE|URL", "",
                   "the path of a file, or http://HOST:4318/v1/traces",
                   "For each call that its caller traces (W3C traceparent), the node writes a span "
                   "to this file, as one line of JSON, or sends it to this collector (OTLP)."});
  table.push_back({.name = "trace-headers",
                   .kind = SettingKind::kList,
                   .placeholder = "NAME=VALUE,...",
                   .fallback = "",
                   .expected = "headers, such as x-api-key=1234",
                   .help = "Headers of the requests to the collector of spans.",
                   .secret = true});
  table.push_back({kCheckBackupSetting, SettingKind::kText, "PATH|-", "",
                   "a directory or file of `troupe backup`, or - for the standard input",
                   "Does not start a node, but checks whether this build can take over the actors "
                   "of the backup: it compares the schemas, loads all states, and replays all "
                   "waiting workflows without effects. The exit code is 0 if so, 1 if not, and 2 "
                   "if the backup cannot be checked."});
}

std::optional<int> Ops::RunCommand(const Settings& settings, const Registry& registry) const {
  if (settings.Text(kCheckBackupSetting).empty()) return std::nullopt;
  return CheckBackup(settings, registry);
}

// Tracing begins before the interceptors that the program has so far, so that the calls which they
// refuse are traced, too.
absl::Status Ops::Configure(const Settings& settings, ProgramSetup& setup) {
  const std::string& to = settings.Text("trace");
  if (to.empty()) return absl::OkStatus();
  std::shared_ptr<SpanSink> sink;
  if (to.find("://") != std::string::npos) {
    WebHeaders headers;
    for (const std::string& header : settings.List("trace-headers")) {
      const size_t equals = header.find('=');
      if (equals == header.npos)
        return BadSetting(settings.Find("trace-headers"), "expected NAME=VALUE");
      headers.emplace_back(header.substr(0, equals), header.substr(equals + 1));
    }
    sink = spans_ = std::make_shared<SpanExport>(to, setup.program, std::move(headers));
  } else {
    try {
      sink = std::make_shared<FileSpans>(to);
    } catch (const Error& error) {
      return absl::UnavailableError(absl::StrCat(error.what(), " (setting trace)"));
    }
  }
  setup.registry.Intercept(std::make_shared<Tracing>(sink), Registry::Place::kOutermost);
  return absl::OkStatus();
}

std::unique_ptr<NodeExtension> Ops::Extend(NodeSelf& node) const {
  return std::make_unique<OpsOfNode>(node, spans_.get());
}

void Ops::AddMethods(FrameworkMethods& methods) const {
  using enum FrameworkMethod::Flags;
  methods.Add(*this, {kExportMethod, "a backup", kOpenToOperators | kWhileClosed | kReadOnly});
  methods.Add(*this, {kImportMethod, "a restore", kOpenToOperators | kWhileClosed | kLargeParams});
  methods.Add(*this, {kFeedMethod, "an archive", kOpenToOperators | kWhileClosed | kReadOnly});
  methods.Add(*this, {kTraceMethod, "a trace", kOpenToOperators});
}

std::shared_ptr<WorkerExtension> Ops::StartWorker(const WorkerParts& worker) const {
  return std::make_shared<OpsOfWorker>(worker);
}

}  // namespace troupe
