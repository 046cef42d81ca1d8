#include "troupe/compute/bags/lease_list.h"

#include <algorithm>

namespace troupe {
namespace {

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
    by_ticket_[ticket] = {&worker, lease.number, now};
    by_number_[lease.number].insert(ticket);
  }
  return worker;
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
  by_ticket_.emplace_hint(by_ticket_.end(), ticket, Held{&worker, lease.number, now});
  by_number_[lease.number].insert(ticket);
  changed_[worker.key] = &worker;
  return ticket;
}

LeaseList::Held LeaseList::Revoke(uint64_t ticket) {
  const Held held = by_ticket_.extract(ticket).mapped();
  held.worker->input_bytes -= held.worker->leases.extract(ticket).mapped().input_bytes;
  const auto tickets = by_number_.find(held.number);
  tickets->second.erase(ticket);
  if (tickets->second.empty()) by_number_.erase(tickets);
  changed_[held.worker->key] = held.worker;
  return held;
}

std::vector<uint64_t> LeaseList::TicketsOf(uint64_t number) const {
  const auto found = by_number_.find(number);
  if (found == by_number_.end()) return {};
  return {found->second.begin(), found->second.end()};
}

bool LeaseList::Holds(const WorkerId& id, uint64_t number) const {
  return std::ranges::any_of(
      TicketsOf(number), [&](uint64_t ticket) { return by_ticket_.at(ticket).worker->id == id; });
}

void LeaseList::Save() {
  for (const auto& [key, worker] : std::exchange(changed_, {})) tables_.workers.Put(key, *worker);
}

}  // namespace troupe
