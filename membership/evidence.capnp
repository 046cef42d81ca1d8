# The kinds of evidence that a node, the subject, may be dead (docs/protocol.md P5). The node that
# has seen the evidence is the reporter.

@0x853d2841eb0d5c7d;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");

enum Evidence {
  # ---- The reporter sends these kinds to the voters, in an EvidenceReport (control.capnp).

  lost @0;      # A link between the reporter and the subject was closed or reset.
  refused @1;   # The subject's port has refused a new connection, and the reporter has heard
                # nothing from the subject since.
  exited @2;    # Proof of death: the reporter is on the same machine, and saw the process exit.
  vanished @3;  # The subject's kernel has acknowledged nothing for two heartbeats.
  unlinked @4;  # The subject's datagrams arrive, but dials to it have failed for a second.
  cutOff @5;    # Dials fail and no datagrams arrive, but other nodes gossip that it is alive.

  # ---- Each voter learns these kinds from its own gossip. A report of them is ignored.

  dead @6;       # Gossip has declared the subject dead.
  suspected @7;  # Gossip suspects the subject. That alone marks no node down, but the MarkDown of
                 # other nodes may wait until the suspicion is refuted or confirmed.
  stranded @8;   # The subject itself says that no majority of the voters answers it.

  # ---- These kinds are weak, and only make the reporter probe the subject. A report of them is
  # ignored, too.

  silent @9;        # The reporter has closed a link, because nothing arrived on it any more.
  unreachable @10;  # A dial has failed without a refusal, or heartbeats get no answer.
}
