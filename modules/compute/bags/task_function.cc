#include "troupe/compute/task_function.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/bag.h"
#include "troupe/compute/bags/bag_messages.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

RunOutcome TaskThrew(const std::string& error) {
  return {RunOutcome::Kind::kThrew, error.substr(0, kTaskErrorBytesMax)};
}

std::string NoSuchTaskFunction(const TaskFunctions& functions, const std::string& function) {
  std::string names;
  for (const auto& [name, _] : functions) absl::StrAppend(&names, " \"", name, "\"");
  return absl::StrCat(
      "the program has no task function \"", function,
      "\": register it with Program::Tasks(). It has:", names.empty() ? " none" : names);
}

}  // namespace

void TaskContext::Sleep(absl::Duration time) {
  Wait(thread().host().timer().afterDelay(ToKj(time)));
}

void internal::ThrowWrongSize(size_t bytes, size_t element_bytes) {
  Throw(Failed(absl::StrCat("an input or a result of ", bytes,
                            " bytes does not fit its type, whose elements have ", element_bytes,
                            " bytes: the driver and the task function must use the same types")));
}

RunOutcome RunTask(const TaskFunctions& functions, const std::string& function, TaskContext& task,
                   std::string_view input) {
  const auto found = functions.find(function);
  if (found == functions.end()) return TaskThrew(NoSuchTaskFunction(functions, function));
  try {
    std::string result = found->second(task, input);
    if (result.size() <= kTaskBytesMax) return {RunOutcome::Kind::kResult, std::move(result)};
    return TaskThrew(absl::StrCat("the result may have ", kTaskBytesMax, " bytes, got ",
                                  result.size(), ": put large data into a blob"));
  } catch (const ThreadStopped&) {
    throw;
  } catch (const kj::Exception& error) {
    return TaskThrew(Words(error));
  } catch (const std::exception& error) {
    return TaskThrew(error.what());
  } catch (...) {
    return TaskThrew("the function threw an object that is no exception");
  }
}

}  // namespace troupe
