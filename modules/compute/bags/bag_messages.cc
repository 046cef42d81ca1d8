#include "troupe/compute/bags/bag_messages.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace troupe {

std::string WhyNoVolunteerName(std::string_view name) {
  constexpr size_t kNameBytesMax = 64;
  const auto allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view(".-_@").find(c) != std::string_view::npos;
  };
  if (!name.empty() && name.size() <= kNameBytesMax && std::ranges::all_of(name, allowed))
    return "";
  return absl::StrCat("the name of a volunteer must have 1 to 64 letters, digits and .-_@, got \"",
                      absl::CEscape(std::string(name.substr(0, 2 * kNameBytesMax))), "\"");
}

}  // namespace troupe
