#include "ledger.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "capnp/dynamic.h"
#include "service.h"

namespace troupe::life {
namespace {

std::string Describe(const RepairEntry& record) {
  return absl::StrCat(record.what, ": ", record.trouble,
                      " [effects: ", absl::StrJoin(record.effects, ", "), "]");
}

// Returns a line for each record that names the payment.
std::string RecordsOf(const Survey& survey, const std::string& payment) {
  std::string lines;
  for (const RepairEntry& dead : survey.dead_letters) {
    if (Names(dead, payment)) absl::StrAppend(&lines, "\n  dead letter: ", Describe(dead));
  }
  for (const RepairEntry& run : survey.paused_runs) {
    if (Names(run, payment)) absl::StrAppend(&lines, "\n  paused run: ", Describe(run));
  }
  for (const std::string& actor : survey.suspended) {
    if (absl::StrContains(actor, payment)) absl::StrAppend(&lines, "\n  suspended: ", actor);
  }
  for (const auto& [key, detail] : survey.stuck) {
    if (key.starts_with(payment)) absl::StrAppend(&lines, "\n  stuck: ", key, ": ", detail);
  }
  return lines;
}

std::string Describe(const Survey& survey, const Entry& entry) {
  constexpr const char* kClaims[] = {"paid", "unpaid", "paid or unpaid"};
  const Payment::Value& payment = entry.payment;
  const auto way = capnp::Schema::from<Way>().getEnumerants()[static_cast<uint16_t>(payment.way)];
  std::string text =
      absl::StrCat(payment.name, " (", way.getProto().getName().cStr(), ", ", payment.cents,
                   " cents from ", payment.payer, " to ", payment.payee, ") should be ",
                   kClaims[static_cast<int>(entry.claim)], ", and has moved {",
                   absl::StrJoin(CentsOf(survey, payment.name), ", ", absl::PairFormatter(": ")),
                   "}", entry.story, entry.is_open ? "\n  its customer still waits" : "",
                   RecordsOf(survey, payment.name));
  for (const auto& [key, detail] : survey.running) {
    if (key.starts_with(payment.name)) absl::StrAppend(&text, "\n  running: ", key, ": ", detail);
  }
  return text + "\n";
}

// An order that waits for its approval has taken the payer's cents, and no more.
bool IsHeld(const Survey& survey, const Entry& entry) {
  const Payment::Value& payment = entry.payment;
  return entry.awaits_approval && survey.running.contains(payment.name) &&
         CentsOf(survey, payment.name) == Cents{{payment.payer, -payment.cents}};
}

}  // namespace

bool Names(const RepairEntry& record, const std::string& payment) {
  return absl::StrContains(absl::StrCat(record.actor, record.what, record.params), payment);
}

bool HasOpenWorkflow(const Survey& survey, const std::string& payment) {
  return std::ranges::any_of(std::array{payment, KeyOfChild(payment)}, [&](const std::string& key) {
    return survey.running.contains(key) || survey.stuck.contains(key);
  });
}

Cents CentsOf(const Survey& survey, const std::string& payment) {
  const auto found = survey.cents.find(payment);
  return found == survey.cents.end() ? Cents() : found->second;
}

Cents CentsIfPaid(const Payment::Value& payment) {
  return {{payment.payer, -payment.cents}, {payment.payee, payment.cents}};
}

bool IsAsClaimed(const Entry& entry, const Cents& cents) {
  if (cents.empty()) return entry.claim != Claim::kPaid;
  return entry.claim != Claim::kUnpaid && cents == CentsIfPaid(entry.payment);
}

std::string FindMadeMoney(const Survey& survey) {
  std::string wrong;
  for (const auto& [name, entry] : survey.ledger) {
    if (!std::ranges::includes(CentsIfPaid(entry.payment), CentsOf(survey, name)))
      wrong += Describe(survey, entry);
  }
  return wrong;
}

std::string FindUnseenMoney(const Survey& survey) {
  // The payments that only failing work can explain.
  std::vector<std::string> of_reminders, of_steps;
  std::string wrong;
  for (const auto& [name, entry] : survey.ledger) {
    if (IsAsClaimed(entry, CentsOf(survey, name)) || IsHeld(survey, entry)) continue;
    if (entry.is_half_done || !RecordsOf(survey, name).empty()) continue;
    if (entry.payment.way == Way::REMINDER && CentsOf(survey, name).empty()) {
      of_reminders.push_back(Describe(survey, entry));
    } else if (PaysTheProvider(entry.payment.way) && survey.running.contains(name)) {
      of_steps.push_back(Describe(survey, entry));
    } else {
      wrong += Describe(survey, entry);
    }
  }
  if (of_reminders.size() > survey.failing_reminders) wrong += absl::StrJoin(of_reminders, "");
  if (of_steps.size() > survey.failing_steps) wrong += absl::StrJoin(of_steps, "");
  return wrong;
}

std::string FindImbalance(const Survey& survey) {
  std::string wrong;
  for (const auto& [name, entry] : survey.ledger) {
    const bool is_over =
        !entry.is_open && !HasOpenWorkflow(survey, name) && RecordsOf(survey, name).empty();
    if (!is_over || !IsAsClaimed(entry, CentsOf(survey, name))) wrong += Describe(survey, entry);
  }
  if (wrong.empty() && !survey.dead_letters.empty())
    return "a dead letter names no payment: " + Describe(survey.dead_letters.front());
  return wrong;
}

}  // namespace troupe::life
