"""Extends a dataset in one HDF5 file at each step, which rewrites its header. Rank 1 dies once."""

import os
import signal

import h5py
import numpy
from mpi4py import MPI

import troupe_checkpoints as checkpoints

world = MPI.COMM_WORLD
checkpoints.enter_output()
if world.rank == 0:
    with h5py.File("field.h5", "w") as file:
        file.create_dataset("rows", (0, 512), "f8", maxshape=(None, 512), track_times=False)

dice = numpy.random.default_rng(world.rank)
step, (dice, field) = checkpoints.restore((dice, numpy.zeros(512)))
while step < 30:
    field = field + world.allreduce(dice.random(512))
    if world.rank == 0:
        with h5py.File("field.h5", "a") as file:
            file["rows"].resize(step + 1, axis=0)
            file["rows"][step] = field
    if world.rank == 1 and step == 27 and os.environ.get("DIE") == os.environ["TROUPE_RESTARTS"]:
        os.kill(os.getpid(), signal.SIGKILL)
    step += 1
    if step % 10 == 0:
        checkpoints.save(step, (dice, field))
