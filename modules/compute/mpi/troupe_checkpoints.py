"""Checkpoints for Python programs that `troupe run` starts. A preview: it may change within 1.x.

The functions wrap the calls of troupe_checkpoints.h, whose rules they share. They need mpi4py, with
any MPI. An error ends the run with a message. See modules/compute/docs/mpi.md.
"""

import ctypes
import io
import os
import pickle
import sys
from typing import Any, TypeVar

from mpi4py import MPI

_State = TypeVar("_State")
_STATE_ID = 0

_library = ctypes.CDLL(os.path.join(os.path.dirname(os.path.realpath(__file__)), "../lib/libtroupe_mpi.so"))
_library.MPIX_Output_directory.restype = ctypes.c_char_p


def _sum_over_world(mine: int) -> int:
    numbers = (ctypes.c_int * 1)(mine)
    try:
        MPI.COMM_WORLD.Allreduce(MPI.IN_PLACE, [numbers, MPI.INT])
    except BaseException as error:  # ctypes would drop it, and go on with a wrong sum.
        print(f"troupe_checkpoints: {error!r}", file=sys.stderr, flush=True)
        MPI.COMM_WORLD.Abort(1)
    return int(numbers[0])


_sum = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_int)(_sum_over_world)


def output_directory() -> str:
    """Returns the directory for output files, which is part of each checkpoint."""
    return os.fsdecode(_library.MPIX_Output_directory())


def enter_output() -> None:
    """Makes that directory the working directory."""
    _library.MPIX_Enter_output()


def restore(state: _State) -> tuple[int, _State]:
    """Returns the last saved step and its state. Without one, returns 0 and the given state."""
    size, step = ctypes.c_size_t(0), ctypes.c_int64(0)
    _library.MPIX_Saved_size(_STATE_ID, ctypes.byref(size))
    data = ctypes.create_string_buffer(size.value)
    _library.MPIX_Protect(_STATE_ID, data, size)
    _library.MPIX_Restore_with(_sum, ctypes.byref(step))
    return step.value, pickle.loads(data.raw) if size.value else state


def _by_value(state: object) -> bytes:
    """A pickle also records which objects are identical, and a restore may change that."""
    out = io.BytesIO()
    pickler = pickle.Pickler(out, 4)
    pickler.fast = True
    try:
        pickler.dump(state)
    except (RecursionError, ValueError):  # The state contains itself.
        return pickle.dumps(pickle.loads(pickle.dumps(state)))
    return out.getvalue()


def save(step: int, state: object) -> None:
    """Saves the output directory, and anything that pickle can write, such as NumPy arrays.

    Call it after the work of a step, with the number of the next one.
    """
    data = pickle.dumps(state, pickle.HIGHEST_PROTOCOL)
    _library.MPIX_Protect(_STATE_ID, data, ctypes.c_size_t(len(data)))
    if _library.MPIX_Is_rehearsing():
        values = _by_value(state)
        _library.MPIX_Compare_instead(_STATE_ID, values, ctypes.c_size_t(len(values)))
    sys.stdout.flush()
    _library.MPIX_Save_with(_sum, ctypes.c_int64(step))


def should_save() -> bool:
    """Returns True at all ranks if a machine or the whole run will end soon."""
    flag = ctypes.c_int(0)
    _library.MPIX_Should_save_with(_sum, ctypes.byref(flag))
    return flag.value != 0


def open(path: str, *arguments: Any, **options: Any) -> None:
    """Ends the run, and tells how to use enter_output() instead."""
    _library.MPIX_Protect_file(os.fsencode(path))
