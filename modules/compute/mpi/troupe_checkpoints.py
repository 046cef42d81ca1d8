"""Checkpoints for Python programs that `troupe run` starts. A preview: it may change within 1.x.

The functions wrap the MPIX_ calls of mpi.h, whose rules they share. MPI must be initialized, which
`from mpi4py import MPI` does. See docs/guide/mpi.md.
"""

import atexit
import builtins
import ctypes
import os
import pickle
import sys

# The library that mpi4py has loaded, or else the one beside this file.
try:
    library = ctypes.CDLL("libtroupe_mpi.so", os.RTLD_NOLOAD)
except OSError:
    library = ctypes.CDLL(os.path.join(os.path.dirname(__file__), "../lib/libtroupe_mpi.so"))

_STATE_ID = 0
_files = []


def _call(name, *arguments):
    """mpi4py lets MPI return errors instead of ending the run."""
    code = getattr(library, name)(*arguments)
    if code != 0:
        text = ctypes.create_string_buffer(4096)
        library.MPI_Error_string(code, text, ctypes.byref(ctypes.c_int()))
        raise RuntimeError(text.value.decode())


@atexit.register
def _flush():
    """The library cannot see the buffers of Python."""
    _files[:] = [file for file in _files if not file.closed]
    for file in [*_files, sys.stdout]:
        file.flush()


def open(path, *arguments, **options):
    """Names an output file, so that a restart sets it back, and opens it like the built-in open()."""
    _call("MPIX_Protect_file", os.fsencode(path))
    _files.append(builtins.open(path, *arguments, **options))
    return _files[-1]


def restore(state):
    """Returns the last saved step and its state. Without one, returns 0 and the given state."""
    size, step = ctypes.c_size_t(0), ctypes.c_int64(0)
    _call("MPIX_Saved_size", _STATE_ID, ctypes.byref(size))
    data = ctypes.create_string_buffer(size.value)
    _call("MPIX_Protect", _STATE_ID, data, size)
    _flush()
    _call("MPIX_Restore", ctypes.byref(step))
    return step.value, pickle.loads(data.raw) if size.value else state


def save(step, state):
    """Saves anything that pickle can write, such as NumPy arrays and random generators.

    Call it after the work of a step, with the number of the next one.
    """
    data = pickle.dumps(state, pickle.HIGHEST_PROTOCOL)
    _call("MPIX_Protect", _STATE_ID, data, ctypes.c_size_t(len(data)))
    _flush()
    _call("MPIX_Save", ctypes.c_int64(step))


def should_save():
    """Returns True at all ranks if a machine or the whole run will end soon."""
    flag = ctypes.c_int(0)
    _flush()
    _call("MPIX_Should_save", ctypes.byref(flag))
    return flag.value != 0
