#include "taken_names.h"

#include <set>
#include <sstream>
#include <string>

namespace troupe::capnpc {
namespace {

std::set<std::string, std::less<>> Words(const char* text) {
  std::istringstream in(text);
  std::set<std::string, std::less<>> out;
  for (std::string word; in >> word;) out.insert(word);
  return out;
}

// Keywords, and words such as `and` that stand for operators.
constexpr const char* kKeywords = R"(
alignas alignof and and_eq asm auto bitand bitor bool break case catch char char16_t char32_t
char8_t class co_await co_return co_yield compl concept const const_cast consteval constexpr
constinit continue decltype default delete do double dynamic_cast else enum explicit export
extern false float for friend goto if inline int long mutable namespace new noexcept not not_eq
nullptr operator or or_eq private protected public register reinterpret_cast requires return
short signed sizeof static static_assert static_cast struct switch template this thread_local
throw true try typedef typeid typename typeof union unsigned using virtual void volatile
wchar_t while xor xor_eq
)";

// Keywords of C++20 and of g++ that capnpc-c++ does not know.
constexpr const char* kNewKeywords = R"(
char8_t co_await co_return co_yield concept consteval constinit requires typeof
)";

// The dispatch functions that capnpc-c++ generates have parameters with these names. In such a
// function, the parameter would hide an interface method of the same name.
constexpr const char* kParameters = R"(
context methodId
)";

// Types and namespaces that generated code uses. If a parameter had one of these names, it would
// hide the type or namespace.
constexpr const char* kUsed = R"(
absl capnp int16_t int32_t int64_t int8_t kj std troupe uint16_t uint32_t uint64_t uint8_t
)";

// Macros that are defined in every program that includes generated code. The list comes from `g++
// -std=gnu++20 -dM -E`, without macros whose names cannot result from a name in a schema.
constexpr const char* kMacros = R"(
BIG_ENDIAN BOOL_MAX BUFSIZ BYTE_ORDER CHAR_BIT CHAR_MAX CHAR_MIN CLOCKS_PER_SEC
CLOCK_BOOTTIME CLOCK_BOOTTIME_ALARM CLOCK_MONOTONIC CLOCK_MONOTONIC_COARSE CLOCK_MONOTONIC_RAW
CLOCK_PROCESS_CPUTIME_ID CLOCK_REALTIME CLOCK_REALTIME_ALARM CLOCK_REALTIME_COARSE CLOCK_TAI
CLOCK_THREAD_CPUTIME_ID CPU_SETSIZE CSIGNAL DELAYTIMER_MAX E2BIG EACCES EADDRINUSE EADDRNOTAVAIL
EADV EAFNOSUPPORT EAGAIN EALREADY EBADE EBADF EBADFD EBADMSG EBADR EBADRQC EBADSLT EBFONT
EBUSY ECANCELED ECHILD ECHRNG ECOMM ECONNABORTED ECONNREFUSED ECONNRESET EDEADLK EDEADLOCK
EDESTADDRREQ EDOM EDOTDOT EDQUOT EEXIST EFAULT EFBIG EHOSTDOWN EHOSTUNREACH EHWPOISON
EIDRM EILSEQ EINPROGRESS EINTR EINVAL EIO EISCONN EISDIR EISNAM EKEYEXPIRED EKEYREJECTED
EKEYREVOKED EL2HLT EL2NSYNC EL3HLT EL3RST ELIBACC ELIBBAD ELIBEXEC ELIBMAX ELIBSCN ELNRNG
ELOOP EMEDIUMTYPE EMFILE EMLINK EMSGSIZE EMULTIHOP ENAMETOOLONG ENAVAIL ENETDOWN ENETRESET
ENETUNREACH ENFILE ENOANO ENOBUFS ENOCSI ENODATA ENODEV ENOENT ENOEXEC ENOKEY ENOLCK ENOLINK
ENOMEDIUM ENOMEM ENOMSG ENONET ENOPKG ENOPROTOOPT ENOSPC ENOSR ENOSTR ENOSYS ENOTBLK ENOTCONN
ENOTDIR ENOTEMPTY ENOTNAM ENOTRECOVERABLE ENOTSOCK ENOTSUP ENOTTY ENOTUNIQ ENXIO EOF EOPNOTSUPP
EOVERFLOW EOWNERDEAD EPERM EPFNOSUPPORT EPIPE EPROTO EPROTONOSUPPORT EPROTOTYPE ERANGE EREMCHG
EREMOTE EREMOTEIO ERESTART ERFKILL EROFS ESHUTDOWN ESOCKTNOSUPPORT ESPIPE ESRCH ESRMNT ESTALE
ESTRPIPE ETIME ETIMEDOUT ETOOMANYREFS ETXTBSY EUCLEAN EUNATCH EUSERS EWOULDBLOCK EXDEV
EXFULL EXIT_FAILURE EXIT_SUCCESS FD_SETSIZE FILENAME_MAX FOPEN_MAX HOST_NAME_MAX INFINITY
INT16_MAX INT16_MIN INT32_MAX INT32_MIN INT64_MAX INT64_MIN INT8_MAX INT8_MIN INTMAX_MAX
INTMAX_MIN INTPTR_MAX INTPTR_MIN INT_MAX INT_MIN IOV_MAX ITIMER_PROF ITIMER_REAL ITIMER_VIRTUAL
LINE_MAX LITTLE_ENDIAN LLONG_MAX LLONG_MIN LOGIN_NAME_MAX LONG_BIT LONG_LONG_MAX LONG_LONG_MIN
LONG_MAX LONG_MIN MATH_ERREXCEPT MATH_ERRNO MAXFLOAT MAX_CANON MAX_INPUT MB_CUR_MAX MB_LEN_MAX
MQ_PRIO_MAX NAME_MAX NAN NFDBITS NGROUPS_MAX NZERO PATH_MAX PDP_ENDIAN PIPE_BUF PTRDIFF_MAX
PTRDIFF_MIN RAND_MAX RE_DUP_MAX RTSIG_MAX SCHAR_MAX SCHAR_MIN SCHED_BATCH SCHED_DEADLINE
SCHED_FIFO SCHED_IDLE SCHED_ISO SCHED_OTHER SCHED_RESET_ON_FORK SCHED_RR SEEK_CUR SEEK_DATA
SEEK_END SEEK_HOLE SEEK_SET SEM_VALUE_MAX SHRT_MAX SHRT_MIN SIG_ATOMIC_MAX SIG_ATOMIC_MIN
SIZE_MAX SSIZE_MAX STDERR_FILENO STDIN_FILENO STDOUT_FILENO TIMER_ABSTIME TIME_UTC TMP_MAX
TTY_NAME_MAX UCHAR_MAX UINT16_MAX UINT32_MAX UINT64_MAX UINT8_MAX UINTMAX_MAX UINTPTR_MAX
UINT_MAX ULLONG_MAX ULONG_LONG_MAX ULONG_MAX USHRT_MAX WCHAR_MAX WCHAR_MIN WCONTINUED WEOF
WEXITED WINT_MAX WINT_MIN WNOHANG WNOWAIT WORD_BIT WSTOPPED WUNTRACED alloca assert be16toh
be32toh be64toh errno h_errno htobe16 htobe32 htobe64 htole16 htole32 htole64 i386 issubnormal
le16toh le32toh le64toh linux math_errhandling offsetof setjmp st_atime st_ctime st_mtime
strdupa strndupa timeradd timerclear timercmp timerisset timersub unix
)";

// Names that a method cannot have: members that the generated classes Actor, Ref and Tell have
// already, and the names of these classes.
constexpr const char* kReserved = R"(
Actor ActorInterface Attach Dispatch Interface Load LoadState OnActivate OnDeactivate OnNotice
OnReminder Ref Save SaveState Self Serves Task Tell ToString UnknownMethod WithDeadline
WithMetadata ListErrors WithState CallWorkflow Unwrapped
)";

// Names that a method in the generated class Writer cannot have, because the class uses them
// already.
constexpr const char* kReservedInWriter = R"(
Done NewStreamCall SendStreamCall Stream Writer
)";

// Further names that exist within the generated classes: inherited members that the lists above do
// not contain, and names that capnpc-c++ declares.
constexpr const char* kMembers = R"(
Builder Client DispatchCallResult Ended Errors HasRoom Launch Misused Of Pipeline Proceed Reader
Server Value With Workflow Write
)";

}  // namespace

bool IsKeyword(std::string_view name) {
  static const auto kWords = Words(kKeywords);
  return kWords.contains(name);
}

bool IsMacro(std::string_view name) {
  static const auto kWords = Words(kMacros);
  return kWords.contains(name);
}

bool IsTaken(std::string_view name) {
  static const auto kWords = Words(kUsed);
  return IsKeyword(name) || IsMacro(name) || kWords.contains(name);
}

bool IsTakenOfMethod(std::string_view name) {
  static const auto kNew = Words(kNewKeywords);
  static const auto kHidden = Words(kParameters);
  return IsMacro(name) || kNew.contains(name) || kHidden.contains(name);
}

bool IsMember(std::string_view name) {
  static const auto kWords = Words(kMembers);
  return IsReserved(name, true) || kWords.contains(name);
}

bool IsReserved(std::string_view method, bool stream) {
  static const auto kWords = Words(kReserved);
  static const auto kOfWriter = Words(kReservedInWriter);
  return kWords.contains(method) || (stream && kOfWriter.contains(method));
}

}  // namespace troupe::capnpc
