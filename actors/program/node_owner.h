// NodeOwner: the program for which Main runs a node. It is either a process that does nothing else,
// or an EmbeddedNode within another program.
//
// Called on the control loop.
#pragma once

#include <string>

#include "kj/async.h"

namespace troupe {

class UvMachine;

class NodeOwner {
 public:
  virtual bool handles_crashes() const = 0;

  // Resolves to the name of the cause, such as "SIGTERM", when the node should leave its cluster.
  virtual kj::Promise<std::string> AskedToLeave(UvMachine& machine) = 0;
  virtual kj::Promise<void> AskedToEndAtOnce() { return kj::NEVER_DONE; }
  virtual kj::Promise<void> AskedToReloadKeys(UvMachine&) { return kj::NEVER_DONE; }

  virtual void OnRefused(const std::string& complaint) = 0;  // The node cannot start.
  virtual void OnListening(const std::string& /*address*/) {}
  virtual void OnReady() {}
  virtual void OnFailure(const std::string& /*why*/) {}  // The reason is in the log already.
  // Called if the node has ended while a worker is blocked. The destructor of the node will wait
  // for that worker, perhaps for ever.
  virtual void OnBlockedEnd(int exit_code) = 0;

 protected:
  ~NodeOwner() = default;
};

}  // namespace troupe
