#include "troupe/actors/replication/store_seal.h"

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/record_store.h"

namespace troupe {
namespace {

constexpr char kName[] = "records-seal";  // The seal's file in the data directory.
// The key of the seal in the record store. The keys of shards begin with another letter.
constexpr char kKey[] = "i";

using Token = std::string;  // The seal, a random text. Empty if there is no seal yet.

absl::StatusOr<Token> Beside(Machine& machine) {
  auto read = machine.data_directory()->Read(kName);
  if (!read.ok()) return read.status();
  if (!read->has_value()) return Token();
  return Token(reinterpret_cast<const char*>((*read)->data()), (*read)->size());
}

absl::StatusOr<Token> Within(Machine& machine) {
  Token token;
  const std::string end = absl::StrCat(kKey, std::string(1, '\0'));
  const auto status = machine.record_store()->Scan(
      kKey, end, [&](std::string_view, std::string_view value) { token = Token(value); });
  if (!status.ok()) return status;
  return token;
}

}  // namespace

absl::Status CheckSeal(Machine& machine) {
  const auto beside = Beside(machine);
  if (!beside.ok()) return beside.status();
  // A node writes its seal file, which ties the data directory to the record store, before it
  // acknowledges its first change. So if the file does not exist, the store cannot have lost
  // acknowledged data, and there is nothing to check.
  if (beside->empty()) return absl::OkStatus();
  if (machine.record_store() == nullptr) {
    return absl::FailedPreconditionError(
        "the data directory has durable actors, but this program lacks the module for that: link "
        "troupe::all, or add With<troupe::Disk>(). Or start the node on an empty data directory");
  }
  const auto within = Within(machine);
  if (!within.ok()) return within.status();
  if (*within == *beside) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the folder \"records\" of the data directory ",
                   within->empty() ? "is missing" : "was replaced",
                   ", so it does not have the state of durable actors that this node has "
                   "acknowledged. Put the original folder back, or start the node on an empty data "
                   "directory: it then gets new copies from the other nodes"));
}

kj::Promise<void> Seal(Machine& machine) {
  auto within = Within(machine);
  if (!within.ok()) return Failed(std::string(within.status().message()));
  kj::Promise<void> written = kj::READY_NOW;
  Token token = *within;
  if (token.empty()) {
    token = machine.control().RandomId().ToString();
    written = machine.record_store()->Write(machine.control(), {PutRecord{kKey, token}});
  } else if (const auto beside = Beside(machine); beside.ok() && *beside == token) {
    return written;
  }
  return written.then([&machine, token] {
    const auto* begin = reinterpret_cast<const std::byte*>(token.data());
    return machine.data_directory()->Write(kName, {begin, begin + token.size()});
  });
}

}  // namespace troupe
