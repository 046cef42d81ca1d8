// NodeOwner: for whom Main runs a node: a process that does nothing else, or an EmbeddedNode.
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

  virtual kj::Promise<std::string> AskedToLeave(UvMachine& machine) = 0;  // Says by what.
  virtual kj::Promise<void> AskedToEndAtOnce() { return kj::NEVER_DONE; }
  virtual kj::Promise<void> AskedToReloadKeys(UvMachine&) { return kj::NEVER_DONE; }

  virtual void OnRefused(const std::string& complaint) = 0;  // The node cannot start.
  virtual void OnListening(const std::string& /*address*/) {}
  virtual void OnReady() {}
  virtual void OnFailure(const std::string& /*why*/) {}  // The log has it, too.
  // The node has ended, but a worker is blocked, for which its destructor will wait.
  virtual void OnBlockedEnd(int exit_code) = 0;

 protected:
  ~NodeOwner() = default;
};

}  // namespace troupe
