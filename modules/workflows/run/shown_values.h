// ShownValues: the arguments and answers in one history, as text without secrets (README.md, W17).
//
// Reads the whole history when it is made, because a value that is secret in one step must not
// show in another. Used on the actor's event loop, within one turn.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/workflows/redaction.h"
#include "troupe/workflows/run/workflow_part.h"

namespace troupe::workflows {

class ShownValues {
 public:
  // The arguments must outlive this object.
  ShownValues(WorkflowPart& part, const std::string& id, const Record& record);

  const std::vector<Input>& inputs() const { return inputs_; }
  const std::vector<Step>& steps() const { return steps_; }
  const Input* OutcomeOf(uint32_t step) const;  // Of a call or an effect. Null until it has one.

  struct OfStep {
    std::string request = {};
    std::string arguments = {};
    uint16_t status = 0;
    std::string answer = {};
  };
  // Each text is empty if there is no such value.
  OfStep Show(uint32_t step);
  std::string Arguments();
  std::string Result();
  std::string Signal(const Input& signal);
  std::string Prose(std::string_view text, size_t bytes_max = 1000) const;  // Such as an error.

 private:
  enum class Pass : uint8_t { kLearns, kShows };
  enum class Texts : uint8_t { kShown, kHidden };

  OfStep OfNote(const Step& note, std::string_view tag);
  OfStep OfRequest(const std::string& line, std::string_view body);
  const MethodInfo* FindMethod(uint64_t type, uint64_t interface_id, uint16_t method_id) const;
  std::string Message(capnp::StructSchema schema, std::string_view bytes);
  std::string Recorded(std::string_view tag, std::string_view bytes, Texts texts);
  std::string TakeRecorded(std::string_view& tag, std::string_view& bytes, Texts texts);
  std::string TakeItems(std::string_view& tag, std::string_view& bytes, Texts texts);
  std::string Finish(std::string_view text, size_t bytes_max = kShownBytesMax) const;

  WorkflowPart& part_;
  const std::string& id_;
  const Record& record_;
  std::vector<Input> inputs_;
  std::vector<Step> steps_;
  std::map<uint32_t, uint32_t> outcomes_;  // The number of the input, by step.
  Pass pass_ = Pass::kLearns;
  std::vector<std::pair<capnp::StructSchema, bool>> has_secrets_;
  Redaction redaction_;
};

}  // namespace troupe::workflows
