// Ledger: what the customers of the payment service were told, and so where each cent belongs. It
// is kept outside the cluster. Survey: where the cents are, and what troupe shows to an operator.
//
// Plain values. The functions do no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "life.troupe.h"
#include "troupe/queries/repairs.h"

namespace troupe::life {

enum class Claim : uint8_t {
  kPaid,    // The payer has paid, and the payee has the cents.
  kUnpaid,  // Nothing has moved.
  kEither,  // One of the two, but nothing in between.
};

struct Entry {
  Payment::Value payment;
  Claim claim = Claim::kEither;
  bool is_open = true;           // Its customer has not had all answers yet.
  bool awaits_approval = false;  // Its workflow may hold the payer's cents.
  bool is_half_done = false;     // Somebody was told that it has failed after an effect.
  std::string story = {};        // For the report of a failure.
};

using Ledger = std::map<std::string, Entry>;  // By the name of the payment.
// What a payment has changed, by the key of an account or kProvider. No value is zero.
using Cents = std::map<std::string, int64_t>;

struct Survey {
  Ledger ledger;                       // As it was when the survey began.
  std::map<std::string, Cents> cents;  // By payment.
  std::vector<RepairEntry> dead_letters, paused_runs;
  std::vector<std::string> suspended;  // As `status` names these actors.
  // Workflows, by the key of their Order.
  std::map<std::string, std::string> running, stuck;  // With their details.
  // `status` counts the work that keeps failing, but names only an example.
  uint64_t failing_reminders = 0, failing_steps = 0;
  std::string status;
};

// Returns true if an operator can see from `record` that it concerns this payment.
bool Names(const RepairEntry& record, const std::string& payment);
bool HasOpenWorkflow(const Survey& survey, const std::string& payment);
Cents CentsOf(const Survey& survey, const std::string& payment);
Cents CentsIfPaid(const Payment::Value& payment);
bool IsAsClaimed(const Entry& entry, const Cents& cents);

// Each of these returns what is wrong, or an empty text.
// No payment may move its cents twice, or backwards, whatever the records say.
std::string FindMadeMoney(const Survey& survey);
// Each cent is where the ledger says, or is named in a record.
std::string FindUnseenMoney(const Survey& survey);
// Each cent is where the ledger says, and neither a record nor any work is left.
std::string FindImbalance(const Survey& survey);

}  // namespace troupe::life
