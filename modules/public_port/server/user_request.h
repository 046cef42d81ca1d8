// UserRequest: answers one HTTP request that the public rules judge.
//
// For one event loop only. All arguments outlive this object, which outlives its promise.
#pragma once

#include <string>

#include "troupe/http/server/http_connection.h"
#include "troupe/public_port/worker/public_worker.h"

namespace troupe {

// Returns what a request costs before its body is read (PublicLimits::Take()).
size_t CostOfHead(const HttpRequest& request);

class UserRequest {
 public:
  // Streams of events end when `draining` resolves.
  UserRequest(PublicWorker& worker, HttpConnection& http, Seat& seat, const std::string& address,
              kj::ForkedPromise<void>& draining)
      : worker_(worker), http_(http), seat_(seat), address_(address), draining_(draining) {}
  KJ_DISALLOW_COPY(UserRequest);

  Task<HttpReply> Answer(Verb verb);
  std::string user_name() const { return user_ ? user_->name : ""; }

 private:
  RefusedClient client() const { return {user_ ? std::string_view(user_->name) : "", address_}; }
  HttpReply Refuse(const Refusal& refusal) { return worker_.refusals.Refuse(refusal, client()); }
  void ReadQueryOfEvents();
  Task<HttpReply> Send(JsonCalls::SharedSchema schema, std::string body);
  Task<HttpReply> Stream(std::string token);

  PublicWorker& worker_;
  HttpConnection& http_;
  HttpRequest& request_ = http_.request();
  Seat& seat_;
  const std::string& address_;
  Owner owner_{"", address_};  // The user, once that is known.
  kj::ForkedPromise<void>& draining_;
  SharedUser user_;
  Wish wish_;
  // Neither the token nor a trace that the client has chosen goes any further.
  const Identify identify_ = [this](const CallMetadata&) { return user_->metadata; };
};

}  // namespace troupe
