// StepDetails: what a history keeps of a step only so that operators can read it (README.md, W17).
// No replay depends on it.
//
// Pure. The bytes are stored. Further members go to their end, where older programs ignore them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "troupe/workflows/recorded_value.h"
#include "troupe/workflows/redaction.h"

namespace troupe::workflows {

// From this format level on, histories have details, and their trees the further indexes.
inline constexpr uint32_t kLevelOfDetails = 2;

struct StepDetails {
  // ---- Of a call
  uint64_t callee_type = 0;
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  std::string params = {};  // Its message. If that is empty, `arguments` stands for it.

  // ---- Of a lambda: the recorded::TagOf() its result, or of the arguments of a compensation
  std::string tag = {};
  // The secrets of the state that its result contains. They stay secret when the state has others.
  std::vector<std::string> secrets = {};

  // ---- Of a request. These have no credentials.
  std::string request = {};  // See ShownRequest::line.
  std::string arguments = {};
  uint16_t status = 0;  // Of the last answer.
  std::string answer = {};

  // Details do not count against kWorkflowBytesMax. So a long history keeps less of each step, and
  // all of them take about as much again at worst.
  static size_t BytesMaxOfStep(uint32_t number) { return number < 1000 ? kShownBytesMax : 200; }

  // Cuts the texts to what the step with this number may keep.
  std::string Encode(uint32_t number) const {
    const size_t most = BytesMaxOfStep(number);
    return recorded::Encode(Members(callee_type, interface_id, method_id, params, tag,
                                    CutText(request, most), CutText(arguments, most), status,
                                    CutText(answer, most), secrets));
  }
  static StepDetails Decode(std::string_view bytes) {
    StepDetails out;
    if (bytes.empty()) return out;
    std::tie(out.callee_type, out.interface_id, out.method_id, out.params, out.tag, out.request,
             out.arguments, out.status, out.answer, out.secrets) = recorded::Decode<Members>(bytes);
    return out;
  }

 private:
  using Members = std::tuple<uint64_t, uint64_t, uint16_t, std::string, std::string, std::string,
                             std::string, uint16_t, std::string, std::vector<std::string>>;
};

}  // namespace troupe::workflows
