// DiskProcessFixture: real nodes with data directories, and a client.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>

#include "cluster_processes.h"
#include "node_ending.h"
#include "node_output.h"
#include "troupe/actors/client.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {

class DiskProcessFixture : public ::testing::Test {
 protected:
  explicit DiskProcessFixture(std::string binary) : binary_(std::move(binary)) {
    SetStandardErrorLogLevel(LogLevel::kError);
    machine_ = std::move(UvMachine::Create({.node = "test"})).value();
    char directory[] = "/tmp/troupe-durable-test-XXXXXX";
    directory_ = mkdtemp(directory);
  }
  ~DiskProcessFixture() noexcept override {
    client_ = nullptr;
    nodes_ = nullptr;
    if (!HasFailure()) std::filesystem::remove_all(directory_);
  }
  void TearDown() override { EXPECT_THAT(EndNodes(*nodes_), ::testing::IsEmpty()); }

  void Start(int count) {
    auto places = ClusterProcesses::OnLoopback(count);
    for (int i = 0; i < count; ++i) {
      places[static_cast<size_t>(i)].arguments = {"--data-dir=" + DataOf(i)};
    }
    nodes_ = std::make_unique<ClusterProcesses>(
        ClusterPlan{.binary = binary_, .directory = directory_, .places = places, .arguments = {}});
    nodes_->StartAll();
    client_ =
        std::make_unique<Client>(machine_->control(), ClientOptions{.nodes = nodes_->addresses()});
  }
  std::string DataOf(int node) const { return directory_ + "/data" + std::to_string(node); }
  std::string LogOf(size_t node) const {
    std::ostringstream text;
    text << std::ifstream(nodes_->nodes()[node].log_file).rdbuf();
    return text.str();
  }

  size_t TimesReady(size_t node) const {
    size_t times = 0;
    std::istringstream log(LogOf(node));
    for (std::string line; std::getline(log, line);) times += line.find(" ready ") != line.npos;
    return times;
  }

  template <typename T>
  T Await(kj::Promise<T> promise) {
    auto late = machine_->control().timer().afterDelay(ToKj(kLimit)).then([]() -> kj::Promise<T> {
      return KJ_EXCEPTION(FAILED, "no answer in time");
    });
    return promise.exclusiveJoin(kj::mv(late)).wait(machine_->wait_scope());
  }
  void Wait(absl::Duration duration) {
    machine_->control().timer().afterDelay(ToKj(duration)).wait(machine_->wait_scope());
  }

  void KillAll(int signal) {
    for (size_t i = 0; i < nodes_->nodes().size(); ++i) nodes_->Kill(i, signal);
  }

  const std::string binary_;
  kj::Own<UvMachine> machine_;
  std::string directory_;
  std::unique_ptr<ClusterProcesses> nodes_;
  std::unique_ptr<Client> client_;
  bool stop_ = false;
};

}  // namespace troupe
