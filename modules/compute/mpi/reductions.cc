// The predefined datatypes, their operations, and the operations of users.
#include <complex>

#include "troupe/compute/mpi/datatype.h"

namespace troupe::mpi {
namespace {

template <typename T, typename Op>
void Apply(const std::byte* first, const std::byte* second, MutableBytes out) {
  const auto* a = reinterpret_cast<const T*>(first);
  std::transform(a, a + out.size() / sizeof(T), reinterpret_cast<const T*>(second),
                 reinterpret_cast<T*>(out.data()), Op());
}

template <typename T, typename Op>
Kernel KernelFor(Op) {
#ifdef __x86_64__
  struct Wide {  // The same bits, with wider vectors.
    [[gnu::target("avx2"), gnu::flatten]] static void Run(const std::byte* a, const std::byte* b,
                                                          MutableBytes out) {
      Apply<T, Op>(a, b, out);
    }
  };
  if (std::is_floating_point_v<T> && __builtin_cpu_supports("avx2")) return Wide::Run;
#endif
  return Apply<T, Op>;
}

template <typename T>
Kernel KernelOfNumber(MPI_Op op) {
  if constexpr (std::is_arithmetic_v<T>) {
    if (op == MPI_MIN) return KernelFor<T>([](T a, T b) { return b < a ? b : a; });
    if (op == MPI_MAX) return KernelFor<T>([](T a, T b) { return a < b ? b : a; });
  }
  if constexpr (std::is_unsigned_v<T>) {
    if (op == MPI_BAND) return KernelFor<T>(std::bit_and());
    if (op == MPI_BOR) return KernelFor<T>(std::bit_or());
    if (op == MPI_BXOR) return KernelFor<T>(std::bit_xor());
    if (op == MPI_LAND) return KernelFor<T>([](T a, T b) { return a && b; });
    if (op == MPI_LOR) return KernelFor<T>([](T a, T b) { return a || b; });
    if (op == MPI_LXOR) return KernelFor<T>([](T a, T b) { return !a != !b; });
  }
  if constexpr (std::signed_integral<T>) {
    return KernelOfNumber<std::make_unsigned_t<T>>(op);  // The same bits, and it may overflow.
  } else {
    if (op == MPI_SUM) return KernelFor<T>(std::plus());
    return op == MPI_PROD ? KernelFor<T>(std::multiplies()) : nullptr;
  }
}

template <typename T, typename Place>
Kernel KernelOfPair(MPI_Op op) {
  struct [[gnu::packed]] Pair {
    T value;
    Place place;
  };
  const auto min = [](Pair a, Pair b) {
    return (a.value == b.value ? a.place < b.place : a.value < b.value) ? a : b;
  };
  const auto max = [](Pair a, Pair b) {
    return (a.value == b.value ? a.place < b.place : a.value > b.value) ? a : b;
  };
  if (op == MPI_MINLOC) return KernelFor<Pair>(min);
  return op == MPI_MAXLOC ? KernelFor<Pair>(max) : nullptr;
}

template <typename T>
Datatype Number() {
  Datatype type;
  type.size = type.bounds.high = type.true_bounds.high = sizeof(T);
  type.alignment = alignof(T);
  type.basic_elements = 1;
  type.runs = {{0, sizeof(T)}};
  type.kernel_of = KernelOfNumber<T>;
  return type;
}

template <typename T, typename Place = int>
Datatype Located() {
  Datatype type;
  type.Append(std::make_shared<Datatype>(Number<T>()), 0, 1, 0);
  type.Append(std::make_shared<Datatype>(Number<Place>()), std::max(sizeof(T), alignof(Place)), 1,
              0);
  type.bounds.high = sizeof(std::pair<T, Place>);
  type.kernel_of = KernelOfPair<T, Place>;
  return type;
}

// `names` has those of the handles, with commas between them.
void Predefine(Datatype (*make)(), std::initializer_list<MPI_Datatype> handles,
               std::string_view names) {
  for (const MPI_Datatype handle : handles) {
    const auto type = std::make_shared<Datatype>(make());
    type->is_committed = true;
    type->predefined = handle;
    type->name = names.substr(0, names.find(", "));
    names.remove_prefix(std::min(names.size(), type->name.size() + 2));
    types.Predefine(handle, type);
  }
}

struct UserOp {
  MPI_User_function* function;
  bool commutes;
};
auto& user_ops = *new Handles<MPI_Op, UserOp>(MPI_OP_NULL, MPI_ERR_OP, "operation");

// A user's function takes unpacked elements, and overwrites its second argument.
void CombineBy(MPI_User_function* function, MPI_Datatype handle, const Datatype& type,
               const std::byte* first, const std::byte* second, MutableBytes out) {
  int count = out.size() / type.size;
  const auto [low, high] = type.true_bounds;
  if (!type.HasGaps(2) && out.data() != first) {
    if (out.data() != second) std::copy_n(second, out.size(), out.data());
    return function(Shifted(first, -low), Shifted(out.data(), -low), &count, &handle);
  }
  // The function may also touch the padding of the elements, and expects them to be aligned.
  const MPI_Aint last = (count - 1) * type.extent();
  const MPI_Aint begin = (std::min(low, type.bounds.low) + std::min<MPI_Aint>(last, 0)) & -16;
  const MPI_Aint end = std::max(high, type.bounds.high) + std::max<MPI_Aint>(last, 0);
  std::vector<std::byte> a(end - begin), b(end - begin);
  type.Unpack({first, out.size()}, Shifted(a.data(), -begin));
  type.Unpack({second, out.size()}, Shifted(b.data(), -begin));
  function(Shifted(a.data(), -begin), Shifted(b.data(), -begin), &count, &handle);
  type.Pack(Shifted(b.data(), -begin), out);
}

}  // namespace

void PredefineTypes() {
#define TYPES(make, ...) Predefine(make, {__VA_ARGS__}, #__VA_ARGS__)
  TYPES(Number<char>, MPI_CHAR, MPI_CHARACTER);
  TYPES(Number<int8_t>, MPI_SIGNED_CHAR, MPI_INT8_T, MPI_INTEGER1);
  TYPES(Number<uint8_t>, MPI_UNSIGNED_CHAR, MPI_UINT8_T, MPI_BYTE, MPI_PACKED, MPI_C_BOOL,
        MPI_CXX_BOOL);
  TYPES(Number<int16_t>, MPI_SHORT, MPI_INT16_T, MPI_INTEGER2);
  TYPES(Number<uint16_t>, MPI_UNSIGNED_SHORT, MPI_UINT16_T);
  TYPES(Number<int32_t>, MPI_INT, MPI_INT32_T, MPI_WCHAR, MPI_INTEGER, MPI_INTEGER4, MPI_LOGICAL);
  TYPES(Number<uint32_t>, MPI_UNSIGNED, MPI_UINT32_T);
  TYPES(Number<long>, MPI_LONG, MPI_AINT);
  TYPES(Number<unsigned long>, MPI_UNSIGNED_LONG);
  TYPES(Number<int64_t>, MPI_LONG_LONG_INT, MPI_INT64_T, MPI_COUNT, MPI_OFFSET, MPI_INTEGER8);
  TYPES(Number<uint64_t>, MPI_UNSIGNED_LONG_LONG, MPI_UINT64_T);
  TYPES(Number<float>, MPI_FLOAT, MPI_REAL, MPI_REAL4);
  TYPES(Number<double>, MPI_DOUBLE, MPI_DOUBLE_PRECISION, MPI_REAL8);
  TYPES(Number<long double>, MPI_LONG_DOUBLE);
  TYPES(Number<std::complex<float>>, MPI_C_COMPLEX, MPI_CXX_FLOAT_COMPLEX, MPI_COMPLEX,
        MPI_COMPLEX8);
  TYPES(Number<std::complex<double>>, MPI_C_DOUBLE_COMPLEX, MPI_CXX_DOUBLE_COMPLEX,
        MPI_DOUBLE_COMPLEX, MPI_COMPLEX16);
  TYPES(Number<std::complex<long double>>, MPI_C_LONG_DOUBLE_COMPLEX, MPI_CXX_LONG_DOUBLE_COMPLEX);
  TYPES(Located<short>, MPI_SHORT_INT);
  TYPES(Located<int>, MPI_2INT, MPI_2INTEGER);
  TYPES(Located<long>, MPI_LONG_INT);
  TYPES(Located<float>, MPI_FLOAT_INT);
  TYPES(Located<double>, MPI_DOUBLE_INT);
  TYPES(Located<long double>, MPI_LONG_DOUBLE_INT);
  TYPES((Located<float, float>), MPI_2REAL);
  TYPES((Located<double, double>), MPI_2DOUBLE_PRECISION);
#undef TYPES
}

Reduction ReductionOf(MPI_Op op, MPI_Datatype handle) {
  const Datatype::Shared& type = types[handle];
  const size_t bytes = std::max<size_t>(type->size, 1);
  if (op == MPI_OP_NULL || !user_ops.IsPredefined(op)) {
    return {bytes, [function = user_ops[op]->function, handle, type](auto... data) {
              // The program may have freed the handle since it started the collective.
              const bool is_freed = !types.Has(handle) || types[handle] != type;
              MPI_Datatype valid = is_freed ? types.Add(type) : handle;
              CombineBy(function, valid, *type, data...);
              if (is_freed) types.Remove(valid);
            }};
  }
  if (const Kernel kernel = type->kernel_of ? type->kernel_of(op) : nullptr) return {bytes, kernel};
  Refuse(MPI_ERR_OP, "got an operation that is not defined for ",
         type->name.empty() ? "this datatype" : type->name, ": use MPI_Op_create()");
}

extern "C" {

int MPI_Op_create(MPI_User_function* function, int commutes, MPI_Op* op) {
  return Call([&] { At(op) = user_ops.Add(UserOp{&At(function), commutes != 0}); });
}
int MPI_Op_free(MPI_Op* op) {
  return Call([&] { user_ops.Remove(At(op)); });
}
int MPI_Op_commutative(MPI_Op op, int* commutes) {
  return Call([&] { At(commutes) = user_ops.IsPredefined(op) || user_ops[op]->commutes; });
}
int MPI_Reduce_local(const void* in, void* out, int count, MPI_Datatype type, MPI_Op op) {
  return Call([&] {
    const Buffer first(in, count, type), second(out, count, type);
    if (first.bytes().empty()) return;
    ReductionOf(op, type).combine(first.Pack().data(), second.Pack().data(), second.bytes());
    second.Unpack(second.bytes().size());
  });
}

}  // extern "C"
}  // namespace troupe::mpi
