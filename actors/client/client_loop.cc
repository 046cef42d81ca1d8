#include "troupe/actors/client/client_loop.h"

#include "troupe/actors/client/certificate_renewal.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

std::optional<Certificates> CertificatesOfClient(const std::string& directory) {
  if (directory.empty()) return std::nullopt;
  auto read = ReadCertificates(directory);
  if (!read.ok()) Throw(WithPrefix("certs: ", ToException(read.status())));
  return *std::move(read);
}

ClientOptions WithoutThoseOfLoop(ClientOptions options) {
  options.certs.clear();
  options.log_to = nullptr;
  return options;
}

}  // namespace

ThreadOwner::Shared Client::Loop::OwnerOf(const ClientOptions& options) {
  auto sink = options.log_to == nullptr ? nullptr : MakeLogSink(options.log_to, LogLevel::kInfo);
  return std::make_shared<const ThreadOwner>(ThreadOwner{options.name, std::move(sink)});
}

Client::Loop::Loop(ThreadOwner::Shared thread_owner, const ClientOptions& options)
    : owner(std::move(thread_owner)),
      certificates(CertificatesOfClient(options.certs)),
      // Only a disk could make this fail.
      machine(UvMachine::Create(
                  {.node = options.name, .log = &owner->log(), .certificates = certificates})
                  .value()),
      client(machine->control(), WithoutThoseOfLoop(options)),
      tasks(machine->control().log(), "a task of the client failed") {
  if (!certificates) return;
  auto renewal =
      kj::heap<CertificateRenewal>(*machine, options.certs, *certificates, &CheckCertificates);
  auto renewing = renewal->Run();
  tasks.add(renewing.attach(kj::mv(renewal)));
}

}  // namespace troupe
