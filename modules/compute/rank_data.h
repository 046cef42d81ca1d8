// Preview: the module compute may change its API in a later release.
//
// The types by which checkpoints (rank.h) and tasks (task_function.h) take their data.
//
// Programs rarely name these types, because their own data converts to them.
#pragma once

#include <cstddef>
#include <functional>
#include <ranges>
#include <span>
#include <stdexcept>
#include <type_traits>

namespace troupe {

// A mistake of a rank, such as a wrong argument.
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

// Data that Rank::Save() reads.
struct Input {
  template <PlainData Data>
  Input(const Data& data) : bytes(std::as_bytes(ElementsOf(data))) {}

  std::span<const std::byte> bytes;
};

// Data that Rank::Restore() fills.
struct RestoreTarget {
  template <PlainData Data>
  explicit RestoreTarget(Data& data)
      : fit([&data]([[maybe_unused]] size_t bytes) {
          if constexpr (requires { data.resize(0); }) data.resize(bytes / sizeof(ElementOf<Data>));
          return std::span<std::byte>(std::as_writable_bytes(ElementsOf(data)));
        }) {}

  // Resizes the data to `bytes` if it can be resized, and returns its memory.
  std::function<std::span<std::byte>(size_t bytes)> fit;
};

}  // namespace troupe
