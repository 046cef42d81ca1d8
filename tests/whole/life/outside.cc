#include "outside.h"

#include <stdexcept>

#include "absl/strings/str_cat.h"

namespace troupe::life {

std::string AccountKey(uint64_t number) { return absl::StrCat("account", number); }

void Outside::ChangeTroubles() {
  using enum Site;
  EndTroubles();
  build_ = random_.Next();
  for (const Site site : {kAccount, kMethod, kReminder, kNotice, kOffload, kWorkflow, kStep}) {
    if (random_.Chance(site == kAccount ? 0.2 : 0.4)) bugs_.insert(site);
  }
  if (random_.Chance(0.7)) frozen_account_ = AccountKey(random_.Below(kAccounts));
  provider_ = static_cast<Provider>(random_.Below(static_cast<int>(Provider::kRefusesRefunds) + 1));
}

void Outside::EndTroubles() {
  bugs_.clear();
  frozen_account_.clear();
  provider_ = Provider::kWorks;
}

void Outside::MeetBug(Site site, const std::string& payment) const {
  if (bugs_.contains(site) && Random(build_ + static_cast<int>(site)).Fork(payment).Chance(0.4))
    throw std::logic_error("a bad build");
}

bool Outside::Refuse(const std::string& payment) {
  if (spared_.contains(payment)) return false;
  refused_.insert(payment);
  return true;
}

bool Outside::Refuses(const std::string& account, const std::string& payment) {
  return account == frozen_account_ && Refuse(payment);
}

unsigned Outside::Answer(const std::string& url, const std::string& body, const std::string& key) {
  if (provider_ == Provider::kIsDown) return 503;
  const auto [answer, is_new] = answers_.try_emplace(key);
  if (is_new) answer->second = Serve(url, body);
  return provider_ == Provider::kLosesAnswers && random_.Chance(0.8) ? 504 : answer->second;
}

unsigned Outside::Serve(const std::string& url, const std::string& body) {
  const std::string payment = body.substr(0, body.find(' '));
  const int64_t cents = std::stoll(body.substr(payment.size()));
  if (url == kPayouts) {
    if (provider_ == Provider::kRefusesPayouts && Refuse(payment)) return 402;
    paid_out_[payment] += cents;
    return 200;
  }
  if (provider_ == Provider::kRefusesRefunds && Refuse(payment)) return 422;
  if (paid_out_[payment] < cents) return 404;
  paid_out_[payment] -= cents;
  return 200;
}

}  // namespace troupe::life
