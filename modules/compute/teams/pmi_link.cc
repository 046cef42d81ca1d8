#include "troupe/compute/teams/pmi_link.h"

#include <fcntl.h>
#include <openssl/hmac.h>
#include <sys/socket.h>

#include <array>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "troupe/compute/pmi/mpi_variables.h"
#include "troupe/compute/pmi/pmi_server.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// The server starts in milliseconds, unless the program's main() works long before Program::Run().
constexpr absl::Duration kPmiServerStartLimit = absl::Minutes(10);

}  // namespace

std::string SecretName(const TeamState& team, const std::string& purpose) {
  const std::array<uint64_t, 3> secret = {team.secret.hi, team.secret.lo, team.epoch};
  std::array<unsigned char, 32> sum = {};
  if (HMAC(EVP_sha256(), secret.data(), sizeof secret,
           reinterpret_cast<const unsigned char*>(purpose.data()), purpose.size(), sum.data(),
           nullptr) == nullptr) {
    throw RankError("OpenSSL has no SHA-256");
  }
  return absl::BytesToHexString(std::string(sum.begin(), sum.begin() + 16));
}

PmiLink::PmiLink(const TeamState& team, int rank) : team_(team), rank_(rank) {
  job_.name = "troupe" + SecretName(team, "job").substr(0, 16);
  job_.hosts = team.Machines();
  for (size_t one = 0; one < team.node_of_rank.size(); ++one) {
    const auto host = std::ranges::find(job_.hosts, team.NodeOf(one).machine());
    job_.machines.push_back(static_cast<int>(host - job_.hosts.begin()));
  }
  job_.machine = job_.machines[rank];
  job_.socket = "troupe-pmi-" + SecretName(team, absl::StrCat("server ", job_.machine));
  job_.scratch = MpiScratch::PathFor(SecretName(team, absl::StrCat("scratch ", job_.machine)));
  if (job_.RanksOn(job_.machine).front() == rank) StartServer();
}

void PmiLink::StartServer() {
  scratch_.emplace(job_.scratch);
  const OwnFd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  auto server = ChildProcess::Start(
      {kOwnProgram, OwnArguments(), kPmiServerVariable, SOCK_SEQPACKET, input.get()});
  if (!server.ok()) throw RankError(std::string(server.status().message()));
  server_ = *std::move(server);
  SendNote(server_->channel(), {NoteHead::kAnswer}, "", FileOfFields(job_).fd.get());
}

bool PmiLink::ServerHasDied() {
  if (server_ == nullptr || !server_->ended()) return false;
  const auto note = ReceiveNote(server_->channel());
  const int status = server_->End();
  if (WasKilled(status)) return true;
  throw RankError("its PMI server has failed: " + (note ? note->text : "it " + HowItEnded(status)));
}

std::optional<std::vector<std::string>> PmiLink::Connect(BlockingThread& thread) {
  const absl::Time began = thread.host().clock().Now();
  std::optional<Note> answer;
  while (!answer) {
    const absl::Duration waited = thread.host().clock().Now() - began;
    if (waited > kPmiServerStartLimit) {
      throw RankError(
          "the PMI server of its machine does not start (nodes with the same address "
          "must run as one user, and share /dev/shm)");
    }
    const auto pause = std::clamp(waited / 16, absl::Milliseconds(1), absl::Milliseconds(100));
    thread.Wait(thread.host().timer().afterDelay(ToKj(pause)));
    if (ServerHasDied()) return std::nullopt;
    if (!socket_) {
      socket_ = DialForNotes(job_.socket);
      if (socket_) SendNote(socket_.get(), {NoteHead::kPrepare, static_cast<uint64_t>(rank_)});
      continue;
    }
    answer = ReceiveNote(socket_.get());
    // The link that has started the server waits for its end, which tells why.
    if (!answer && errno != EAGAIN && server_ == nullptr) return std::nullopt;
  }
  const auto sums = team_.options.fixed_sums ? SumOrder::kFixed : SumOrder::kFastest;
  std::vector<std::string> variables = MpiVariables(job_, rank_, sums, SecretName(team_, "key"));
  const std::vector<std::string> of_server =
      absl::StrSplit(MemoryFile(std::move(answer->file)).Text(), '\0', absl::SkipEmpty());
  variables.insert(variables.end(), of_server.begin(), of_server.end());
  return variables;
}

}  // namespace troupe
