// Error handlers, and the functions of mpi.h for errors. Each error code is its own class.
#include "troupe/compute/mpi/communicator.h"

namespace troupe::mpi {
namespace {

// A handler stays for ever, because communicators may use it after MPI_Errhandler_free().
using ErrorHandler = MPI_Comm_errhandler_function*;
auto& handlers =
    *new Handles<MPI_Errhandler, ErrorHandler>(MPI_ERRHANDLER_NULL, MPI_ERR_ARG, "error handler");
auto& last_error = *new Refusal{MPI_SUCCESS, "no error"};

bool IsBuiltIn(MPI_Errhandler it) {
  return it == MPI_ERRORS_ARE_FATAL || it == MPI_ERRORS_ABORT || it == MPI_ERRORS_RETURN;
}

int Raise(MPI_Comm comm, int code, const std::string& text) {
  if (!messenger) ProcessHost::Abort(text, 1);
  last_error = {code, text};
  if (!comms.Has(comm)) comm = MPI_COMM_WORLD;
  const MPI_Errhandler handler = comms[comm]->on_error;
  if (!IsBuiltIn(handler)) {
    (*handlers[handler])(&comm, &code);
  } else if (handler != MPI_ERRORS_RETURN) {
    ProcessHost::Abort(text, 1);
  }
  return code;
}

}  // namespace

int HandleError(const char* function, MPI_Comm comm) {
  try {
    throw;
  } catch (const Refusal& refusal) {
    if (refusal.comm != MPI_COMM_NULL) comm = refusal.comm;
    return Raise(comm, refusal.code, absl::StrCat(function, "() ", refusal.text));
  } catch (const std::exception& error) {
    ProcessHost::Abort(absl::StrCat("in ", function, "(), ", error.what()), 1);
  }
}

extern "C" {

int MPI_Abort(MPI_Comm, int code) {
  ProcessHost::Abort(absl::StrCat("it has called MPI_Abort() with the code ", code), code);
}
int MPIX_Missing(const char* why) { ProcessHost::Abort(why, 1); }
int MPI_Error_class(int code, int* result) {
  *result = code;
  return MPI_SUCCESS;
}
int MPI_Error_string(int code, char* text, int* length) {
  const Turn turn;
  const std::string general = code == MPI_SUCCESS ? "no error" : absl::StrCat("MPI error ", code);
  *length =
      CopyText(code == last_error.code ? last_error.text : general, text, MPI_MAX_ERROR_STRING);
  return MPI_SUCCESS;
}
int MPI_Comm_create_errhandler(MPI_Comm_errhandler_function* function, MPI_Errhandler* result) {
  return Call([&] { At(result) = handlers.Add(&At(function)); });
}
int MPI_Comm_set_errhandler(MPI_Comm comm, MPI_Errhandler it) {
  return Call(comm, [&] {
    if (IsBuiltIn(it) || handlers[it]) comms[comm]->on_error = it;
  });
}
int MPI_Comm_get_errhandler(MPI_Comm comm, MPI_Errhandler* result) {
  return Call(comm, [&] { At(result) = comms[comm]->on_error; });
}
int MPI_Comm_call_errhandler(MPI_Comm comm, int code) {
  return Call(comm, [&] { Raise(comm, code, absl::StrCat("it has raised the error ", code)); });
}
int MPI_Errhandler_free(MPI_Errhandler* handler) {
  return Call([&] { At(handler) = MPI_ERRHANDLER_NULL; });
}

}  // extern "C"
}  // namespace troupe::mpi
