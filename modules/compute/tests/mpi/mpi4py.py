"""Stands in for mpi4py, with as much as samples/walk/walk.py needs, through ctypes."""

import atexit
import ctypes
import types

from troupe_checkpoints import library

# The handles of the standard ABI.
_WORLD, _LONG, _SUM = map(ctypes.c_void_p, (0x101, 0x20A, 0x21))


def _allreduce(number):
    mine, total = ctypes.c_long(number), ctypes.c_long()
    library.MPI_Allreduce(ctypes.byref(mine), ctypes.byref(total), 1, _LONG, _SUM, _WORLD)
    return total.value


library.MPI_Init(None, None)
atexit.register(library.MPI_Finalize)
_rank = ctypes.c_int()
library.MPI_Comm_rank(_WORLD, ctypes.byref(_rank))
MPI = types.SimpleNamespace(COMM_WORLD=types.SimpleNamespace(rank=_rank.value, allreduce=_allreduce))
