#include "troupe/runtime/call_error.h"

#include <cstdlib>
#include <cstring>

#include "kj/debug.h"
#include "kj/encoding.h"

namespace troupe {
namespace {

constexpr internal::ErrorClass kUnknownClass;

const kj::Exception::Context* ContextWithValue(const kj::Exception& error) {
  const kj::Exception::Context* context = nullptr;
  KJ_IF_MAYBE (first, error.getContext()) context = first;
  while (context != nullptr && std::strcmp(context->file, kUnknownClass.mark) != 0)
    context = context->next.map([](auto& next) { return next.get(); }).orDefault(nullptr);
  return context;
}

}  // namespace

void internal::AttachValue(kj::Exception& error, const ErrorValue& value, const ErrorClass* known) {
  const auto bytes = kj::arrayPtr(value.message.data(), value.message.size()).asBytes();
  error.wrapContext((known != nullptr ? *known : kUnknownClass).mark, 0,
                    kj::str(value.id, " ", kj::encodeBase64(bytes)));
}

std::optional<internal::ErrorValue> internal::FindValue(const kj::Exception& error) {
  const auto* context = ContextWithValue(error);
  if (context == nullptr) return std::nullopt;
  char* rest = nullptr;
  const uint64_t id = std::strtoull(context->description.cStr(), &rest, 10);
  const auto bytes = kj::decodeBase64(kj::StringPtr(rest));
  return ErrorValue{id, {bytes.begin(), bytes.end()}};
}

void internal::ThrowIfDeclared(const kj::Exception& error) {
  const auto* context = ContextWithValue(error);
  if (context == nullptr) return;
  if (const auto raise = reinterpret_cast<const ErrorClass*>(context->file)->raise) raise(error);
}

void Throw(const kj::Exception& error) {
  internal::ThrowIfDeclared(error);
  throw CallError(kj::cp(error));
}

kj::Exception internal::CaughtException() {
  auto caught = kj::runCatchingExceptions([] { throw; });
  return kj::mv(KJ_ASSERT_NONNULL(caught));
}

void internal::LogCaughtException() { KJ_LOG(ERROR, CaughtException()); }

}  // namespace troupe
