#include "troupe/actors/worker/redaction.h"

#include "capnp/serialize.h"
#include "troupe/actors/call.capnp.h"

namespace troupe {

// The old texts do not stay in the message, because Cap'n Proto overwrites replaced values with
// zeros.
Payload RedactStatus(const Payload& status) {
  capnp::MallocMessageBuilder message;
  capnp::initMessageBuilderFromFlatArrayCopy(status.words(), message);
  auto out = message.getRoot<wire::StatusFrame>();
  if (out.getNotice().size() > 0) out.setNotice(kRedacted);
  auto suspended = out.getSuspendedActors();
  for (unsigned i = 0; i < suspended.size(); ++i) suspended.set(i, kRedacted);
  for (auto turn : out.getLongTurns()) turn.setText(kRedacted);
  for (auto figures : out.getCallFigures()) figures.setLastFailure("");
  out.getPausedRuns().initExamples(0);
  out.getDeadLetters().initExamples(0);
  out.initTop(0);
  return Payload::Of(message);
}

ClusterState RedactMap(ClusterState map) {
  for (Bug& bug : map.bugs) {
    bug.key = kRedacted;
    bug.place = "code";
    bug.call = 0;
    bug.suspects.clear();
  }
  return map;
}

}  // namespace troupe
