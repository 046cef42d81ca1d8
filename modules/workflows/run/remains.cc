#include "troupe/workflows/run/remains.h"

#include <map>
#include <set>

namespace troupe::workflows {
namespace {

bool IsOutcome(const Input& input) {
  return input.kind == Input::Kind::kValue || input.kind == Input::Kind::kError;
}

// Keeps the same books as an Execution that skips its code.
class RemainsReader {
 public:
  RemainsReader(const Histories& histories, const std::string& id, const Record& record)
      : histories_(histories), id_(id), record_(record) {}

  Remains Read() && {
    for (uint32_t number = 0; number < record_.inputs; ++number) ReadInput(number);
    for (uint32_t number = 0; number < record_.steps; ++number) ReadStep(number);
    if (running_) {
      running_->end_step = record_.steps;
      out_.owed.push_back(*std::move(running_));
    }
    while (std::optional<Owed> next = TakeNextDue(record_.inputs))
      out_.owed.push_back(*std::move(next));
    for (const std::string& child : children_)
      out_.children.push_back(OtherWorkflow::Decode(child));
    return std::move(out_);
  }

 private:
  using Kind = Step::Kind;
  struct Known {
    uint32_t input;
    Effect effect;
    bool has_failed;
  };

  void ReadInput(uint32_t number) {
    const Input input = histories_.ReadInput(id_, number);
    if (input.kind == Input::Kind::kChild) children_.insert(input.value);
    if (IsOutcome(input))
      outcomes_.emplace(input.step, Known{number, input.effect, input.kind == Input::Kind::kError});
  }

  void ReadStep(uint32_t number) {
    const Step step = histories_.ReadStep(id_, number);
    if (is_between_sections_ && step.kind != Kind::CANCEL_CHILD) {
      is_between_sections_ = false;
      running_ = TakeNextDue(step.heard);
      if (running_) running_->first_step = number;
    }
    switch (step.kind) {
      case Kind::NOTE:
        notes_.emplace(number, step);
        break;
      case Kind::WITHDRAW:
        notes_.erase(step.link);
        break;
      case Kind::COMMIT:
        notes_.clear();
        break;
      case Kind::END:
        running_.reset();
        is_between_sections_ = true;
        break;
      case Kind::EFFECT:
        if (!outcomes_.contains(number)) out_.open_effects.push_back(number);
        break;
      default:
        if (!step.value.empty()) ReadStepOfChild(number, step);
    }
  }

  void ReadStepOfChild(uint32_t number, const Step& step) {
    if (step.kind == Kind::CALL) {
      children_.insert(step.value);
      last_starts_[step.value] = number;
    } else if (step.kind == Kind::CANCEL_CHILD) {
      children_.erase(step.value);
    } else if (step.kind == Kind::RESULT) {
      // The await of a start that is refused has had no effect, whatever its own outcome is.
      const auto start = last_starts_.find(step.value);
      const Known* const answer = start == last_starts_.end() ? nullptr : Find(start->second);
      if (answer != nullptr && answer->has_failed && answer->input >= step.heard) {
        outcomes_.insert_or_assign(number, Known{answer->input, Effect::kNone, true});
      } else if (const Known* end = Find(number);
                 end != nullptr && end->effect != Effect::kUnknown) {
        children_.erase(step.value);
      }
    }
  }

  const Known* Find(uint32_t step) const {
    const auto found = outcomes_.find(step);
    return found == outcomes_.end() ? nullptr : &found->second;
  }

  // Returns the compensation that a workflow begins next when it has heard so many inputs.
  std::optional<Owed> TakeNextDue(uint32_t heard) {
    while (!notes_.empty()) {
      const Step note = std::move(notes_.extract(std::prev(notes_.end())).mapped());
      Owed owed{UndoOfNote(note)};
      if (note.link == kNoStep) return owed;
      if (const Known* known = Find(note.link); known != nullptr && known->input < heard) {
        if (known->effect == Effect::kNone) continue;
        owed.effect = known->effect;
        return owed;
      }
      owed.effect = Effect::kUnknown;
      const Step undone = histories_.ReadStep(id_, note.link);
      if (undone.kind == Kind::EFFECT && undone.link == kNothingHasLeft) continue;
      if (undone.kind == Kind::CALL || undone.kind == Kind::RESULT) owed.open_step = undone.name;
      return owed;
    }
    return std::nullopt;
  }

  const Histories& histories_;
  const std::string& id_;
  const Record& record_;
  std::map<uint32_t, Known> outcomes_;  // By step.
  std::map<uint32_t, Step> notes_;
  std::set<std::string> children_;
  std::map<std::string, uint32_t> last_starts_;
  std::optional<Owed> running_;
  bool is_between_sections_ = false;
  Remains out_;
};

}  // namespace

Remains RemainsOf(const Histories& histories, const std::string& id, const Record& record) {
  return RemainsReader(histories, id, record).Read();
}

std::optional<Input> OutcomeOf(const Histories& histories, const std::string& id,
                               const Record& record, uint32_t step) {
  for (uint32_t number = histories.ReadStep(id, step).heard; number < record.inputs; ++number) {
    Input input = histories.ReadInput(id, number);
    if (IsOutcome(input) && input.step == step) return input;
  }
  return std::nullopt;
}

}  // namespace troupe::workflows
