// CrashReports: brings the notes of crashed processes into the cluster map (docs/protocol.md P8.2).
//
// Prepares the note that this process sends to the voters if it crashes. Checks the notes of other
// processes. Reports the note that this node's last process has left on the disk.
//
// Threads: use it only on the control loop.
#pragma once

#include "kj/async.h"
#include "troupe/membership/evidence/evidence_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/crash_note.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class CrashReports {
 public:
  CrashReports(Self& self, MapStore& maps, RegisterShell& shell, EvidenceShell& evidence,
               Announcer& announcer);
  KJ_DISALLOW_COPY(CrashReports);

  // Returns the nonce of this process. It is the hash of a secret that only the crash note reveals,
  // so that nobody else can forge the note.
  Id128 nonce() const;

  void OnNewMap();
  void SetKeys(GossipKeys keys);  // The gossip keys also encrypt the notes.
  void OnNote(const CrashNote& note);
  kj::Promise<void> ReportLastCrash();  // See Membership.

 private:
  std::optional<CrashNote> Decrypt(const CrashNote& note) const;
  kj::Promise<void> Report(Bug bug);

  Self& self_;
  MapStore& maps_;
  RegisterShell& shell_;
  EvidenceShell& evidence_;
  Announcer& announcer_;
  const Id128 secret_;
  GossipKeys keys_ = self_.options.gossip_keys;
  std::set<Boot> reporting_;  // The processes whose crashes this node is reporting.
  Tasks tasks_;
};

}  // namespace troupe
