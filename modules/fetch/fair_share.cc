#include "troupe/fetch/fair_share.h"

namespace troupe {

FairShare::Ticket::Ticket(FairShare& share, std::string service)
    : share_(share), service_(std::move(service)), number_(++share.tickets_) {
  share_.Unlist(service_).waiting.emplace(number_, this);
  share_.List(service_);
  share_.GivePlaces();
}

FairShare::Ticket::~Ticket() {
  Service& service = share_.Unlist(service_);
  if (has_place_) {
    --service.held;
    ++share_.free_;
  } else {
    service.waiting.erase(number_);
  }
  share_.List(service_);
  share_.GivePlaces();
}

kj::Promise<void> FairShare::Ticket::WaitForPlace() {
  if (has_place_) return kj::READY_NOW;
  auto pair = kj::newPromiseAndFulfiller<void>();
  waiter_ = kj::mv(pair.fulfiller);
  return kj::mv(pair.promise);
}

FairShare::Service& FairShare::Unlist(const std::string& name) {
  Service& service = services_[name];
  if (!service.waiting.empty()) queue_.erase({service.held, service.waiting.begin()->first});
  return service;
}

void FairShare::List(const std::string& name) {
  const Service& service = services_[name];
  if (!service.waiting.empty()) {
    const auto [number, ticket] = *service.waiting.begin();
    queue_[{service.held, number}] = ticket;
  } else if (service.held == 0) {
    services_.erase(name);
  }
}

void FairShare::GivePlaces() {
  while (!queue_.empty()) {
    const auto [position, ticket] = *queue_.begin();
    if (position.first >= free_) return;
    Service& service = Unlist(ticket->service_);
    service.waiting.erase(ticket->number_);
    ++service.held;
    --free_;
    List(ticket->service_);
    ticket->has_place_ = true;
    if (ticket->waiter_.get() != nullptr) ticket->waiter_->fulfill();
  }
}

}  // namespace troupe
