#include "troupe/runtime/error.h"

#include <cstdlib>
#include <cstring>

#include "kj/debug.h"
#include "kj/encoding.h"
#include "troupe/runtime/caught_observer.h"
#include "troupe/runtime/fail.h"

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

const internal::ErrorClass& ClassOf(const kj::Exception& error) {
  const auto* context = ContextWithValue(error);
  return context == nullptr ? kUnknownClass
                            : *reinterpret_cast<const internal::ErrorClass*>(context->file);
}

static_assert(static_cast<ErrorKind>(kj::Exception::Type::FAILED) == ErrorKind::kFailed &&
              static_cast<ErrorKind>(kj::Exception::Type::OVERLOADED) == ErrorKind::kOverloaded &&
              static_cast<ErrorKind>(kj::Exception::Type::DISCONNECTED) ==
                  ErrorKind::kDisconnected &&
              static_cast<ErrorKind>(kj::Exception::Type::UNIMPLEMENTED) ==
                  ErrorKind::kUnimplemented);

}  // namespace

Error::Error(ErrorKind kind, std::string_view message, std::source_location at)
    : kj::Exception(static_cast<Type>(kind), at.file_name(), static_cast<int>(at.line()),
                    kj::heapString(message.data(), message.size())) {}

// The message is the end of the description, so a zero byte follows it.
const char* Error::what() const noexcept { return internal::MessageOf(*this).data(); }
ErrorCode Error::code() const { return ErrorCodeOf(*this); }
bool Error::from_callee() const { return IsFromCallee(*this); }
bool Error::is_bug() const { return IsBug(*this); }

std::string_view internal::MessageOf(const kj::Exception& error) {
  std::string_view message(error.getDescription().cStr(), error.getDescription().size());
  for (const std::string_view prefix : {"remote exception: ", "std::exception: "}) {
    if (message.starts_with(prefix)) message.remove_prefix(prefix.size());
  }
  return message;
}

void internal::ThrowFailed(std::string_view message) { Throw(Failed(message)); }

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

bool internal::IsCancellation(const kj::Exception& error) { return ClassOf(error).is_cancellation; }

void Throw(const kj::Exception& error) {
  if (const auto raise = ClassOf(error).raise) raise(error);
  throw Error(kj::cp(error));
}

kj::Exception internal::CaughtException() {
  auto caught = kj::runCatchingExceptions([] { throw; });
  kj::Exception& error = KJ_ASSERT_NONNULL(caught);
  if (CaughtObserver* observer = CaughtObserver::OfThisThread()) observer->OnCaught(error);
  return kj::mv(error);
}

void internal::LogCaughtException() { KJ_LOG(ERROR, CaughtException()); }

}  // namespace troupe
