// Outside: all that the payment service meets and no node stores. That is the payment provider, the
// accounts that refuse bookings, and the bugs of the build that is deployed.
//
// Single-threaded, like the simulation.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "troupe/runtime/random.h"

namespace troupe::life {

inline constexpr char kProvider[] = "provider";  // The payee of all that is paid by a request.
inline constexpr char kPayouts[] = "http://provider.example/payouts";
inline constexpr char kRefunds[] = "http://provider.example/refunds";
inline constexpr uint64_t kAccounts = 4;

std::string AccountKey(uint64_t number);

// The places at which a build may have a bug.
enum class Site : uint8_t { kAccount, kMethod, kReminder, kNotice, kOffload, kWorkflow, kStep };

class Outside {
 public:
  explicit Outside(Random random) : random_(random) {}

  // ---- For the test
  void ChangeTroubles();  // Chooses other bugs, refusals and failures of the provider.
  void EndTroubles();
  // Returns true if an account or the provider has ever said no to this payment.
  bool HasRefused(const std::string& payment) const { return refused_.contains(payment); }
  void NeverRefuse(const std::string& payment) { spared_.insert(payment); }
  // The idempotency keys of all requests that nodes have sent, in their order.
  std::vector<std::string>& fetched() { return fetched_; }
  // How many cents of each payment the provider has.
  std::map<std::string, int64_t>& paid_out() { return paid_out_; }

  // ---- For the service
  // Throws a std::logic_error if the present build has a bug here that this payment meets.
  void MeetBug(Site site, const std::string& payment) const;
  bool Refuses(const std::string& account, const std::string& payment);
  bool IsFirstExecution(const std::string& payment) { return executed_.insert(payment).second; }
  // The provider. The body of a request is the name of a payment and its cents. Like a real one, it
  // repeats its answer for a known idempotency key, even if that was a refusal.
  unsigned Answer(const std::string& url, const std::string& body, const std::string& key);

 private:
  enum class Provider : uint8_t {
    kWorks,
    kIsDown,
    kLosesAnswers,
    kRefusesPayouts,
    kRefusesRefunds
  };

  bool Refuse(const std::string& payment);
  unsigned Serve(const std::string& url, const std::string& body);

  Random random_;
  std::set<Site> bugs_;
  uint64_t build_ = 0;
  std::string frozen_account_;
  Provider provider_ = Provider::kWorks;
  std::set<std::string> refused_, spared_, executed_;  // Names of payments.
  std::map<std::string, unsigned> answers_;            // By idempotency key.
  std::map<std::string, int64_t> paid_out_;
  std::vector<std::string> fetched_;
};

}  // namespace troupe::life
