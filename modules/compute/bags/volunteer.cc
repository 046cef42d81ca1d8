#include "troupe/compute/volunteer.h"

#include "troupe/actors/client_access.h"
#include "troupe/compute/bags/bag_worker.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kVolunteerListsEvery = absl::Seconds(1);

ClientOptions WithVolunteerName(ClientOptions client) {
  const std::string why = WhyNoVolunteerName(client.name);
  if (!why.empty()) Throw(Failed(why));
  return client;
}

Task<void> FollowJobsAsVolunteer(Client& client, BagWorker& worker) {
  std::string complaint;
  while (true) {
    auto listing = ListJobs(client);
    auto jobs = co_await Settled(listing);
    if (jobs.ok()) {
      worker.OnJobs(jobs.value());
      complaint.clear();
    } else if (std::exchange(complaint, Words(jobs.error())).empty()) {
      ClientAccess(client).host().log().Warning("the cluster gives no list of bags",
                                                {{"reason", complaint}});
    }
    auto pause = ClientAccess(client).timer().afterDelay(ToKj(kVolunteerListsEvery));
    co_await pause;
  }
}

}  // namespace

struct Volunteer::Parts {
  Parts(Machine& machine, const ClientOptions& reach, TaskFunctions functions,
        TaskWorkerOptions how)
      : client(machine.control(), reach),
        worker(machine, client, {reach.name, true}, machine.control().RandomId().lo,
               {reach.name, std::make_shared<TaskFunctions>(std::move(functions)), std::move(how),
                [reach](BlockingThread& thread, std::unique_ptr<Client>& own) {
                  own = std::make_unique<Client>(thread.host(), reach);
                  return Blobs(*own);
                }}),
        following(FollowJobsAsVolunteer(client, worker)) {}
  ~Parts() noexcept {}

  Client client;
  BagWorker worker;
  Task<void> following;
};

Volunteer::Volunteer(Machine& machine, ClientOptions client, TaskFunctions functions,
                     TaskWorkerOptions options)
    : parts_(std::make_unique<Parts>(machine, WithVolunteerName(std::move(client)),
                                     std::move(functions), std::move(options))) {}

Volunteer::~Volunteer() noexcept(false) = default;

Task<void> Volunteer::Leave() { return parts_->worker.Leave(); }

Client& Volunteer::client() { return parts_->client; }

}  // namespace troupe
