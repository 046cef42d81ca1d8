#include "troupe/compute/bags/lease_list.h"

#include <algorithm>

namespace troupe {
namespace {

// Once volunteers have given a task back unfinished this often, handing it to a volunteer no longer
// resets its age (lease_list.h). Honest volunteers rarely give the same task back this often.
constexpr size_t kTaskGiveUpsMax = 3;

LeaseList::Name NameInLeaseList(const WorkerId& id, uint64_t session) {
  return {id.volunteer, id.name, id.volunteer ? session : 0};
}

}  // namespace

LeaseList::LeaseList(BagTables& tables, absl::Time now) : tables_(tables) {
  for (auto entry = tables.workers.From(0); entry; entry = tables.workers.From(entry->first + 1)) {
    Insert(now, entry->first, std::move(entry->second));
  }
}

LeaseList::Worker& LeaseList::Insert(absl::Time now, uint64_t key, WorkerRecord record) {
  volunteer_names_ += record.id.volunteer && SessionsOf(record.id) == 0;
  Worker& worker = workers_[NameInLeaseList(record.id, record.session)];
  worker = {std::move(record), key, now};
  nodes_ += !worker.id.volunteer;
  for (const auto& [ticket, lease] : worker.leases) {
    worker.input_bytes += lease.input_bytes;
    Index(ticket, {&worker, lease.number, now});
  }
  return worker;
}

void LeaseList::Index(uint64_t ticket, Held held) {
  by_ticket_.emplace_hint(by_ticket_.end(), ticket, held);
  Holding& task = by_number_[held.number];
  if (!task.tickets.empty()) by_age_.erase({task.since, held.number});
  if (!held.worker->id.volunteer || task.give_ups < kTaskGiveUpsMax) task.since = held.since;
  task.tickets.insert(ticket);
  by_age_.emplace_hint(by_age_.end(), task.since, held.number);
}

LeaseList::Worker* LeaseList::Find(const WorkerId& id, uint64_t session) {
  const auto found = workers_.find(NameInLeaseList(id, session));
  return found == workers_.end() ? nullptr : &found->second;
}

size_t LeaseList::SessionsOf(const WorkerId& id) const {
  return std::distance(workers_.lower_bound(NameInLeaseList(id, 0)),
                       workers_.upper_bound(NameInLeaseList(id, UINT64_MAX)));
}

LeaseList::Worker& LeaseList::AddWorker(absl::Time now, const WorkerId& id, uint64_t session) {
  Worker& worker = Insert(now, ++tables_.head.counter, {id, session});
  changed_[worker.key] = &worker;
  return worker;
}

void LeaseList::RemoveWorker(Worker& worker) {
  changed_.erase(worker.key);
  tables_.workers.Erase(worker.key);
  nodes_ -= !worker.id.volunteer;
  volunteer_names_ -= worker.id.volunteer && SessionsOf(worker.id) == 1;
  workers_.erase(NameInLeaseList(worker.id, worker.session));
}

void LeaseList::MoveCursor(Worker& worker, uint64_t cursor) {
  worker.cursor = cursor;
  changed_[worker.key] = &worker;
}

uint64_t LeaseList::Grant(absl::Time now, Worker& worker, TaskLease lease) {
  const uint64_t ticket = ++tables_.head.counter;
  worker.leases.emplace_hint(worker.leases.end(), ticket, lease);
  worker.input_bytes += lease.input_bytes;
  Index(ticket, {&worker, lease.number, now});
  changed_[worker.key] = &worker;
  return ticket;
}

LeaseList::Held LeaseList::Revoke(uint64_t ticket) {
  const Held held = by_ticket_.extract(ticket).mapped();
  held.worker->input_bytes -= held.worker->leases.extract(ticket).mapped().input_bytes;
  Holding& task = by_number_.at(held.number);
  task.tickets.erase(ticket);
  if (task.tickets.empty()) {
    by_age_.erase({task.since, held.number});
    if (task.give_ups == 0) by_number_.erase(held.number);
  }
  changed_[held.worker->key] = held.worker;
  return held;
}

LeaseList::Held LeaseList::GiveUp(uint64_t ticket) {
  const Held& held = by_ticket_.at(ticket);
  by_number_.at(held.number).give_ups += held.worker->id.volunteer;
  return Revoke(ticket);
}

void LeaseList::ForgetGiveUps(uint64_t number) {
  const auto found = by_number_.find(number);
  if (found == by_number_.end()) return;
  found->second.give_ups = 0;
  if (found->second.tickets.empty()) by_number_.erase(found);
}

std::vector<uint64_t> LeaseList::TicketsOf(uint64_t number) const {
  const auto found = by_number_.find(number);
  if (found == by_number_.end()) return {};
  return {found->second.tickets.begin(), found->second.tickets.end()};
}

bool LeaseList::Holds(const WorkerId& id, uint64_t number) const {
  return std::ranges::any_of(
      TicketsOf(number), [&](uint64_t ticket) { return by_ticket_.at(ticket).worker->id == id; });
}

size_t LeaseList::VolunteersHolding(uint64_t number) const {
  return std::ranges::count_if(TicketsOf(number), [&](uint64_t ticket) {
    return by_ticket_.at(ticket).worker->id.volunteer;
  });
}

absl::Duration LeaseList::AgeOf(absl::Time now, uint64_t number) const {
  const auto found = by_number_.find(number);
  return found == by_number_.end() ? absl::ZeroDuration() : now - found->second.since;
}

void LeaseList::Save() {
  for (const auto& [key, worker] : std::exchange(changed_, {})) tables_.workers.Put(key, *worker);
}

}  // namespace troupe
