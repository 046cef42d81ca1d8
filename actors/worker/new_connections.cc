#include "troupe/actors/worker/new_connections.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

std::pair<int64_t, uint64_t> MostThenOldest(const std::set<uint64_t>& numbers) {
  return {-std::ssize(numbers), *numbers.begin()};
}

}  // namespace

void LogRefusal(Host& host, const std::string& peer_address, const std::string& why) {
  StrangerLog(host).Info("connection refused", {{"peer", peer_address}, {"reason", why}});
}

uint64_t NewConnections::Add(std::string_view peer_address, Close close) {
  if (waiting_.size() >= most_) CloseOne();
  std::string address = CountedPart(peer_address);
  auto& numbers = of_address_[address];
  if (!numbers.empty()) order_.erase(MostThenOldest(numbers));
  numbers.insert(++last_number_);
  order_.insert(MostThenOldest(numbers));
  waiting_.emplace(last_number_, Entry{std::move(address), kj::mv(close)});
  return last_number_;
}

void NewConnections::Remove(uint64_t number) {
  auto it = waiting_.find(number);
  if (it == waiting_.end()) return;
  auto& numbers = of_address_[it->second.address];
  order_.erase(MostThenOldest(numbers));
  numbers.erase(number);
  if (numbers.empty()) {
    of_address_.erase(it->second.address);
  } else {
    order_.insert(MostThenOldest(numbers));
  }
  waiting_.erase(it);
}

void NewConnections::CloseOne() {
  const auto oldest = waiting_.find(order_.begin()->second);
  auto close = kj::mv(oldest->second.close);
  Remove(oldest->first);
  close(Failed(absl::StrCat("the connection was closed to make room for newer ones, because ",
                            most_, " had not said yet who they are")));
}

}  // namespace troupe
