#include "troupe/fetch/recorded_answer.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace troupe {

// As HTTP itself writes it: the status, a line for each header, an empty line, and the body.
std::string EncodeAnswer(const WebAnswer& answer) {
  std::string out = absl::StrCat(answer.status);
  for (const auto& [name, value] : answer.headers) absl::StrAppend(&out, "\n", name, ":", value);
  return absl::StrCat(out, "\n\n", answer.body);
}

WebAnswer DecodeAnswer(std::string_view bytes) {
  const std::string head(bytes.substr(0, bytes.find("\n\n")));
  const std::vector<std::string> lines = absl::StrSplit(head, '\n');
  WebAnswer answer{static_cast<unsigned>(std::stoul(lines[0])), {}, {}};
  for (size_t i = 1; i < lines.size(); ++i)
    answer.headers.push_back(absl::StrSplit(lines[i], absl::MaxSplits(':', 1)));
  answer.body = bytes.substr(head.size() + 2);
  return answer;
}

}  // namespace troupe
