"""Each rank takes a random walk, and rank 0 writes the sum of all positions to walk.csv."""

import random
import time

from mpi4py import MPI

import troupe_checkpoints as checkpoints

world = MPI.COMM_WORLD
checkpoints.enter_output()
if world.rank == 0:
    with open("walk.csv", "w") as csv:
        print("step,sum", file=csv)

step, (dice, position) = checkpoints.restore((random.Random(world.rank), 0))
while step < 400:
    position += dice.choice((-1, 1))
    time.sleep(0.005)  # Stands for real work.
    total = world.allreduce(position)
    if world.rank == 0:
        with open("walk.csv", "a") as csv:
            print(f"{step},{total}", file=csv)
    step += 1
    if checkpoints.should_save() or step % 100 == 0:
        checkpoints.save(step, (dice, position))
