#include "troupe/testing/local_node.h"

#include <stdlib.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/log.h"

namespace troupe::testing {
namespace {

// Writes only warnings and errors, so that the test's output stays readable.
class WarningsOnly final : public LogSink {
 public:
  bool Wants(LogLevel level) const override { return level >= LogLevel::kWarning; }
  void Write(LogLevel level, std::string_view node, std::string_view event,
             std::span<const LogField> fields) override {
    StandardErrorLog().Write(level, node, event, fields);
  }
};

}  // namespace

LocalNode::~LocalNode() noexcept {
  client_ = nullptr;
  node_ = nullptr;
  machine_ = nullptr;
  std::error_code ignored;
  if (!data_directory_.empty()) std::filesystem::remove_all(data_directory_, ignored);
}

void LocalNode::RequireNotStarted() const {
  if (node_.get() == nullptr) return;
  Throw(
      Failed("LocalNode: Host() comes before the first Get(), because a node cannot host further "
             "types after it has started"));
}

void LocalNode::Start() {
  if (node_.get() != nullptr) return;
  static WarningsOnly log;
  UvMachineOptions machine_options{.node = "test", .log = &log};
  if (registry_.FindDurable() != nullptr) {
    data_directory_ = (std::filesystem::temp_directory_path() / "troupe-test-XXXXXX").string();
    if (mkdtemp(data_directory_.data()) == nullptr) {
      Throw(Failed(absl::StrCat("LocalNode: cannot make ", data_directory_, ": ",
                                std::system_category().message(errno))));
    }
    machine_options.disk = MachineDisk{data_directory_};
    for (const auto& module : registry_.modules()) module->AddStores(*machine_options.disk, 0);
  }
  auto machine = [&] {
    const ThrowsErrors throws_errors;  // KJ refuses a second event loop on this thread.
    return UvMachine::Create(std::move(machine_options));
  }();
  if (!machine.ok()) Throw(ToException(machine.status()));
  machine_ = std::move(*machine);
  NodeOptions options;
  options.workers = workers_;
  options.membership.node = "test";
  options.membership.listen = "127.0.0.1:0";
  options.membership.config.shards = 4;
  node_ = kj::heap<Node>(*machine_, registry_, options);
  if (auto started = node_->Start(); !started.ok()) Throw(ToException(started));
  auto failure = kj::runCatchingExceptions(
      [this] { node_->Ready().exclusiveJoin(node_->Failed()).wait(machine_->wait_scope()); });
  // The node may fail to get ready, for example because it hosts no actor types.
  KJ_IF_MAYBE (e, failure) {
    node_ = nullptr;
    machine_ = nullptr;
    Throw(kj::mv(*e));
  }
  client_ = kj::heap<Client>(machine_->control(), ClientOptions{.nodes = {node_->address()}});
}

Client& LocalNode::client() {
  Start();
  return *client_;
}

Node& LocalNode::node() {
  Start();
  return *node_;
}

UvMachine& LocalNode::machine() {
  Start();
  return *machine_;
}

void LocalNode::ThrowStillWaiting(absl::Duration limit) const {
  Throw(Overloaded(
      absl::StrCat("Await: no answer after ", absl::FormatDuration(limit),
                   ", although every call with the default deadline has ended by then: the awaited "
                   "promise is not a call, or its call has a longer deadline")));
  KJ_UNREACHABLE;
}

}  // namespace troupe::testing
