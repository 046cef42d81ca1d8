// Lets `troupe sql` see which of the locks in a backup belong to committed transactions.
#include "module_commands.h"
#include "troupe/actors/calls/call.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/transactions/protocol/transaction_message.h"
#include "troupe/transactions/transaction.capnp.h"

namespace troupe {
namespace {

// Finish counts only from the lock's decider, and for the grant that it names (P6.15).
bool FinishesLock(const Letter& letter, const Savepoint& savepoint) {
  const Letter::Content content = letter.content();
  if (!letter.told() || content.interface_id != kActivationInterface ||
      content.method_id != kFinishMethod)
    return false;
  const MessageIn<wire::LockNote> note(savepoint.note);
  const LockName name = DecodeLockName(letter.params());
  return name.id == savepoint.claim && name.grant == Grant{note->getLineage(), savepoint.turn} &&
         ActorId(content.caller) == DecodeActor(note->getDecider());
}

}  // namespace

void AddTransactionsCommands(ModuleCommands& modules) {
  modules.savepoint_judges[Transactions::kTable] = FinishesLock;
}

}  // namespace troupe
