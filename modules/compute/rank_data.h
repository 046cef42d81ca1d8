// The types by which the functions of Rank (rank.h) take their data, and the usual reductions.
//
// Programs rarely name these types, because their own data converts to them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <ranges>
#include <span>
#include <stdexcept>
#include <type_traits>

namespace troupe {

// A mistake of a rank, such as a wrong argument or a message of the wrong size.
struct RankError : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// A type whose bytes mean the same in another process.
template <typename T>
concept PlainElement = std::is_trivially_copyable_v<T> && !std::is_pointer_v<T>;

// A plain object, or a contiguous range of plain objects.
template <typename Data>
concept PlainData = (std::ranges::contiguous_range<Data&> &&
                     PlainElement<std::ranges::range_value_t<Data&>>) ||
                    (!std::ranges::range<Data&> && PlainElement<std::remove_cvref_t<Data>>);

// Returns the elements of a range, or a single object as one element.
template <PlainData Data>
auto ElementsOf(Data& data) {
  if constexpr (std::ranges::range<Data&>) {
    return std::span(std::ranges::data(data), std::ranges::size(data));
  } else {
    return std::span(&data, 1);
  }
}
template <PlainData Data>
using ElementOf = typename decltype(ElementsOf(std::declval<Data&>()))::element_type;

// Data that a function reads.
struct Input {
  Input() = default;
  template <PlainData Data>
  Input(const Data& data)
      : bytes(std::as_bytes(ElementsOf(data))), element_bytes(sizeof(ElementOf<const Data>)) {}

  std::span<const std::byte> bytes;
  size_t element_bytes = 1;
};

// Data that a function fills: a variable, or a view such as a std::span.
struct Output {
  Output() = default;
  template <PlainData Data>
  requires(!std::is_same_v<std::remove_cvref_t<Data>, Output> &&
           !std::is_const_v<ElementOf<Data>> &&
           (std::is_lvalue_reference_v<Data> || std::ranges::borrowed_range<Data>))
      Output(Data&& data)
      : bytes(std::as_writable_bytes(ElementsOf(data))), element_bytes(sizeof(ElementOf<Data>)) {}

  std::span<std::byte> bytes;
  size_t element_bytes = 1;
};

// Data that Rank::Restore() fills.
struct RestoreTarget {
  template <PlainData Data>
  explicit RestoreTarget(Data& data)
      : fit([&data]([[maybe_unused]] size_t bytes) {
          if constexpr (requires { data.resize(0); }) data.resize(bytes / sizeof(ElementOf<Data>));
          return Output(data).bytes;
        }) {}

  // Resizes the data to `bytes` if it can be resized, and returns its memory.
  std::function<std::span<std::byte>(size_t bytes)> fit;
};

inline constexpr auto kSum = [](const auto& a, const auto& b) { return a + b; };
inline constexpr auto kProduct = [](const auto& a, const auto& b) { return a * b; };
inline constexpr auto kMin = [](const auto& a, const auto& b) { return std::min(a, b); };
inline constexpr auto kMax = [](const auto& a, const auto& b) { return std::max(a, b); };

// Combines arrays element by element: out[i] = op(first[i], second[i]). `out` may be `first` or
// `second`.
struct Reduction {
  size_t element_bytes;
  std::function<void(const std::byte* first, const std::byte* second, std::span<std::byte> out)>
      combine;
};

// `op` must outlive the result.
template <PlainData Data, typename Op>
Reduction ReductionOf(Op& op) {
  using T = ElementOf<Data>;
  static_assert(alignof(T) <= 64, "the elements of a reduction may be aligned to at most 64 bytes");
  return {sizeof(T),
          [&op](const std::byte* first, const std::byte* second, std::span<std::byte> out) {
            const auto* a = reinterpret_cast<const T*>(first);
            std::transform(a, a + out.size() / sizeof(T), reinterpret_cast<const T*>(second),
                           reinterpret_cast<T*>(out.data()), std::ref(op));
          }};
}

}  // namespace troupe
