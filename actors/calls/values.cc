#include "troupe/actors/calls/values.h"

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/error.h"

namespace troupe {
namespace {

constexpr size_t kListBytesMax = 128 << 20;  // 16 times the largest state.
constinit thread_local size_t open_lists = 0, list_bytes = 0;

}  // namespace

ListBudget::ListBudget(size_t bytes) {
  list_bytes = (open_lists == 0 ? 0 : list_bytes) + bytes;
  if (list_bytes > kListBytesMax)
    Throw(Failed(absl::StrCat("a list would take more than ", kListBytesMax >> 20,
                              " MiB as a std::vector")));
  ++open_lists;
}

ListBudget::~ListBudget() { --open_lists; }

void ThrowNotChosen(const char* member) {
  Throw(Failed(absl::StrCat(member,
                            " is set, but `which` of its union names another member: set `which`, "
                            "and clear the other members")));
}

}  // namespace troupe
