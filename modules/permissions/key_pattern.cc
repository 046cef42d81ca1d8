#include "troupe/permissions/key_pattern.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/ascii.h"

namespace troupe {

bool Subject::Has(std::string_view claim, std::string_view value) const {
  if (value.empty()) return false;
  if (claim == "user") return value == name;
  if (claims == nullptr) return false;
  const auto [begin, end] = claims->equal_range(claim);
  return std::any_of(begin, end, [value](const auto& entry) { return entry.second == value; });
}

absl::StatusOr<KeyPattern> KeyPattern::Parse(std::string_view text) {
  if (text.empty()) return absl::InvalidArgumentError("expected a key after the slash");
  KeyPattern out;
  out.open_ = text.ends_with('*');
  if (out.open_) text.remove_suffix(1);
  for (size_t used = 1; !text.empty(); text.remove_prefix(std::exchange(used, 1))) {
    if (text[0] == '*') return absl::InvalidArgumentError("* can only be the end of a key");
    if (text[0] == '\\') {
      uint8_t byte = 0;
      used = 4;
      if (text.size() < used || text[1] != 'x' ||
          std::from_chars(&text[2], text.data() + used, byte, 16).ptr != text.data() + used)
        return absl::InvalidArgumentError("expected a byte such as \\x20 at the backslash");
      out.end_ += static_cast<char>(byte);
      continue;
    }
    const size_t brace = text.find_first_of("{}", 1);
    if (text[0] == '{' && (brace == text.npos || text[1] == '}'))
      return absl::InvalidArgumentError("expected a claim in braces, such as {user}");
    if (text[0] == '{' && text[brace] == '}') {
      out.parts_.push_back({std::exchange(out.end_, ""), std::string(text.substr(1, brace - 1))});
      used = brace + 1;
    } else {
      out.end_ += text[0];
    }
  }
  for (size_t i = 0; i < out.parts_.size(); ++i) {
    const std::string& after = out.After(i);
    const bool is_last = i + 1 == out.parts_.size() && !out.open_;
    if (after.empty() ? is_last : !absl::ascii_isalnum(static_cast<unsigned char>(after[0])))
      continue;
    return absl::InvalidArgumentError("expected a separator such as / after {" +
                                      out.parts_[i].claim + "}, or ann would get the keys of anna");
  }
  out.YieldTo(out);
  return out;
}

const std::string& KeyPattern::After(size_t part) const {
  return part + 1 < parts_.size() ? parts_[part + 1].before : end_;
}

void KeyPattern::YieldTo(const KeyPattern& other) {
  for (size_t i = 0; i < std::min(parts_.size(), other.parts_.size()); ++i) {
    Part& part = parts_[i];
    if (const std::string& before = other.parts_[i].before; before != part.before) {
      if (before.starts_with(part.before)) part.taken.push_back(before);
      return;
    }
    const std::string stop = other.After(i).substr(0, 1);
    if (part.stops.find(stop) == std::string::npos) part.stops += stop;
  }
}

std::optional<std::string_view> KeyPattern::Match(std::string_view key, const Subject& who) const {
  const auto comes_next = [&key](const std::string& text) { return key.starts_with(text); };
  for (const Part& part : parts_) {
    if (!comes_next(part.before) || std::ranges::any_of(part.taken, comes_next)) return {};
    key.remove_prefix(part.before.size());
    const std::string_view value = key.substr(0, key.find_first_of(part.stops));
    if (!who.Has(part.claim, value)) return {};
    key.remove_prefix(value.size());
  }
  if (open_ ? !comes_next(end_) : key != end_) return {};
  return key.substr(end_.size());
}

std::optional<std::string> KeyPattern::KeyFor(const Subject& who, std::string_view rest) const {
  std::string key;
  for (const Part& part : parts_) key.append(part.before).append(who.name);
  key.append(end_).append(open_ ? rest : "");
  if (!Match(key, who)) return std::nullopt;
  return key;
}

std::vector<std::string> KeyPattern::claims() const {
  std::vector<std::string> out;
  for (const Part& part : parts_) out.push_back(part.claim);
  return out;
}

}  // namespace troupe
