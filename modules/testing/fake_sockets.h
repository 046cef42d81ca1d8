// FakeSockets: lets users join and leave the actors of a Harness (presence/presence.h).
//
//   troupe::testing::FakeSockets sockets(harness);  // Before the first Get().
//   auto room = harness.Get<Room>("lobby");
//   harness.Await(sockets.Join("ann", room));
//   sockets.Vanish("ann");
//   harness.Advance(absl::Seconds(10));             // OnLeave("ann") runs.
//
// Each user has one socket. If its node is killed, it connects to another, as real clients do. No
// public rules are asked.
#pragma once

#include <memory>
#include <string>

#include "troupe/testing/harness.h"

namespace troupe::testing {

class FakeSockets {
 public:
  explicit FakeSockets(Harness& harness);

  // Fails with the error of OnJoin().
  Task<void> Join(const std::string& user, const Whom& actor);
  // These two let a moment pass, in which the actors hear of it.
  void Leave(const std::string& user, const Whom& actor);
  void Vanish(const std::string& user);  // The user loses the connection, until the next Join().

 private:
  struct Sessions;
  class InWorker;
  class InProgram;

  Harness& harness_;
  const std::shared_ptr<Sessions> sessions_;
};

}  // namespace troupe::testing
