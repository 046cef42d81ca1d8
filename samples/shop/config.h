// ShopConfig: the shop's own flags.
#pragma once

#include "troupe/actors/program_flags.h"

struct ShopConfig {
  absl::Duration hold_time = absl::Minutes(30);
  absl::Duration shipping_time = absl::Hours(72);
  std::string payments = "http://127.0.0.1:8900";

  void AddFlags(troupe::ProgramFlags& flags) {
    flags.Add("hold-time", hold_time, "How long an untouched cart holds its products.");
    flags.Add("shipping-time", shipping_time, "How long a paid order waits to be shipped.");
    flags.Add("payments", payments, "The URL of the payment provider.");
  }
};
