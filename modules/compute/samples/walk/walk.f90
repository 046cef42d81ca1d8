! Each rank takes a random walk, and rank 0 writes the sum of all positions to walk.csv.
program walk
  use mpi
  use troupe_checkpoints
  implicit none
  integer(8), target :: state(2)  ! The random generator and the position.
  integer(8) :: total(1)
  integer :: rank, csv, error, step = 0
  logical :: ends_soon
  double precision :: began

  call MPI_Init(error)
  call MPI_Comm_rank(MPI_COMM_WORLD, rank, error)
  call MPIX_Enter_output()
  if (rank == 0) then
    open(newunit=csv, file="walk.csv", status="replace")
    write(csv, "(a)") "step,sum"
    close(csv)
  end if

  state = [rank + 1, 0]
  call MPIX_Protect(0, state, sizeof(state))
  call MPIX_Restore(step)

  do while (step < 400)
    state(1) = mod(state(1) * 48271, 2147483647_8)
    state(2) = state(2) + merge(1, -1, btest(state(1), 30))
    began = MPI_Wtime()
    do while (MPI_Wtime() < began + 0.002)  ! Stands for real work.
    end do
    call MPI_Reduce(state(2:2), total, 1, MPI_INTEGER8, MPI_SUM, 0, MPI_COMM_WORLD, error)
    if (rank == 0) then
      open(newunit=csv, file="walk.csv", position="append")
      write(csv, "(i0, ',', i0)") step, total
      close(csv)
    end if

    step = step + 1
    call MPIX_Should_save(ends_soon)
    if (mod(step, 100) == 0 .or. ends_soon) call MPIX_Save(step)
  end do
  call MPI_Finalize(error)
end program
