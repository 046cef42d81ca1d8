// ChecksRows: lets a module take part when a new build checks itself against a backup
// (--check-backup, docs/guide/updates.md). A module derives from it, too, if a change of the user's
// code can make its rows useless, as it can the history of a workflow.
//
//   void CheckRows(CheckedActor& actor) const override {
//     const Row plan = actor.access().rows(kTable).Read(kHeadRow);
//     actor.Check("plans", "its plan", [&] { Parse(*plan); });  // Throws if this build cannot.
//   }
//
// No node runs meanwhile, so nothing can be changed, called or sent.
//
// Used on one event loop, in a child process that is replaced if it crashes.
#pragma once

#include <string>
#include <string_view>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/actor_part.h"
#include "troupe/actors/call_origin.h"

namespace troupe {

class Host;
class Registry;

// One actor of the backup.
class CheckedActor {
 public:
  // Gives the actor's name, type and rows, except the cold ones. Its time is that of the backup.
  virtual ActorAccess& access() = 0;
  virtual Host& host() = 0;
  virtual kj::WaitScope& wait_scope() = 0;
  virtual const Registry& registry() const = 0;
  virtual std::string NameOf(const ActorId& other) const = 0;
  // Returns an origin for the refs in stored messages. Their calls fail.
  virtual kj::Own<CallOrigin> Origin() = 0;
  // Returns a new object of the actor's class, without its state. Call it only within Check().
  virtual kj::Own<ActorBase> MakeObject() = 0;

  // Runs `check`, and reports a problem if that throws, crashes, or does not end. The report names
  // the actor and the `item`, such as `workflow "17"`, and counts the items of each `kind`, such as
  // "workflows". Run all code of the user within such a call.
  //
  // After a crash, CheckRows() is called again, and the checks up to the fatal one are skipped. So
  // it must make the same calls each time, whatever the checks have done.
  virtual void Check(std::string_view kind, std::string_view item,
                     kj::FunctionParam<void()> check) = 0;

 protected:
  ~CheckedActor() = default;
};

class ChecksRows {
 public:
  // Called for each actor that has rows in the module's table.
  virtual void CheckRows(CheckedActor&) const {}
  // True if the module's part needs nothing but the actor's rows. The check then makes one if the
  // actor's Load() uses the module, and to ask it for unknown fields.
  virtual bool part_needs_only_rows() const { return false; }

 protected:
  ~ChecksRows() = default;
};

}  // namespace troupe
