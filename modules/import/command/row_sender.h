// RowSender: calls the method for rows, so that each runs at most once, and those of one actor in
// their order (../README.md I1 to I4).
//
// The calls are one session, which lets another process ask for their answers, and yet leaves
// nothing in the cluster for each row (docs/channels.md C25).
//
// Runs the event loop of its Connection. Errors: whatever ends an import early is in stopped().
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "connection.h"
#include "import_record.h"
#include "row_calls.h"
#include "troupe/actors/call_options.h"
#include "troupe/actors/client_access.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/runtime/task.h"

namespace troupe {

// Returns a number that changes when actors of this type may have lost changes, or gone back.
uint64_t HistoryOfType(uint64_t type, const ClusterState& map);

inline constexpr int kRowCallsMax = 1000;  // Fewer than a session may have open.

struct RowSenderOptions {
  std::string type, method, token;
  absl::Duration timeout = kDeadlineMax;  // From a row's first attempt to the end of its last.
  int calls = kRowCallsMax;               // At the same time.
  bool is_unordered = false;
};

struct RowToSend {
  uint64_t index = 0;  // In the record.
  uint64_t line = 0;
  RowEntry entry;
  RowCall call;
};

class RowSender final : private kj::TaskSet::ErrorHandler {
 public:
  // All arguments but `options` outlive this object.
  RowSender(Connection& connection, JsonCalls& json, const TypeSchema& type, ImportRecord& record,
            RowSenderOptions options);
  ~RowSender() noexcept(false);
  KJ_DISALLOW_COPY(RowSender);

  // Gets the outcomes of the rows that an earlier process has left open. Call it before Send().
  void Resume(std::vector<RowToSend> open);
  // Sends waiting rows until `next` returns nothing, or until the import is stopped.
  using NextRow = std::function<std::optional<RowToSend>()>;
  void Send(const NextRow& next);
  // Begins no more rows. Those that are open still get their answers.
  void Stop(const std::string& why);

  std::function<void(RowState)> on_answer = [](RowState) {};  // kImported or kRejected.
  // Called before a retry, and while no answers come.
  std::function<void(const std::string&)> on_trouble = [](const std::string&) {};
  const std::string& stopped() const { return stopped_; }  // Why, or empty.
  std::vector<RowToSend> TakeUnknown() { return std::exchange(unknown_, {}); }

 private:
  struct Attempts {
    bool may_have_run = false;
    uint64_t count = 0;
    std::string trouble;
  };

  void taskFailed(kj::Exception&& error) override;
  void Run(const NextRow& next);
  std::optional<RowToSend> NextReady(const NextRow& next);
  Task<void> Carry(RowToSend row, Attempts attempts);
  kj::Promise<Payload> Call(const RowToSend& row);
  std::optional<RowState> Judge(const kj::Exception& error, const RowToSend& row,
                                Attempts& attempts);
  bool MayTry(const RowToSend& row, const Attempts& attempts);
  bool HasSameHistory();
  void AwaitAnswers(kj::Promise<void> answered);
  void End(RowToSend row, RowState state, const std::string& reason);

  Connection& connection_;
  const ClientAccess client_;
  JsonCalls& json_;
  ImportRecord& record_;
  const uint64_t type_;
  const TypeSchema::Method& method_;
  const RowSenderOptions options_;
  const CallMetadata credentials_;
  SharedMap checked_;  // The last map that was found to have the record's history.

  // Rows that are read, but not open yet. An actor has an entry in `behind_` while one of its rows
  // is ready or open.
  std::deque<RowToSend> ready_;
  absl::flat_hash_map<std::string, std::list<RowToSend>> behind_;
  size_t held_bytes_ = 0;  // Of all rows that have not ended.

  std::set<uint32_t> open_;  // The numbers of the calls.
  uint32_t oldest_ = 1;      // The disk has the outcomes of all calls before this one.
  std::vector<RowToSend> unknown_;
  std::string stopped_;
  std::optional<kj::Exception> failure_;
  kj::Own<kj::PromiseFulfiller<void>> wake_;
  kj::TaskSet calls_{*this};
};

}  // namespace troupe
