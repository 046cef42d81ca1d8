#include "troupe/runtime/task_group.h"

namespace troupe {

TaskGroup::Note TaskGroup::Add(const kj::Exception& error, std::any source) const {
  if (shared_ == nullptr || !shared_->is_open) return {};
  if (shared_->errors == nullptr)
    shared_->errors = std::make_unique<std::map<uint64_t, Unawaited>>();
  shared_->errors->emplace(++shared_->last_number, Unawaited{kj::cp(error), std::move(source)});
  return {*this, shared_->last_number};
}

std::vector<TaskGroup::Unawaited> TaskGroup::TakeErrors() const {
  const auto errors = std::move(shared_->errors);
  std::vector<Unawaited> out;
  out.reserve(errors->size());
  for (auto& [number, unawaited] : *errors) out.push_back(std::move(unawaited));
  return out;
}

}  // namespace troupe
