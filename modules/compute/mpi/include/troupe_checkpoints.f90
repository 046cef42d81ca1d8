! Checkpoints for Fortran programs that `troupe run` starts. A preview: it may change within 1.x.
!
! The subroutines wrap the calls of troupe_checkpoints.h, whose rules they share. A compiled module
! fits only one compiler and one MPI, so this is source, which troupe-mpif90 compiles for you. Steps
! and sizes may be integers of 4 or 8 bytes. See modules/compute/docs/mpi.md.
module troupe_checkpoints
  use, intrinsic :: iso_c_binding
  implicit none
  private
  public :: MPIX_Protect, MPIX_Saved_size, MPIX_Output_directory, MPIX_Enter_output
  public :: MPIX_Restore, MPIX_Save, MPIX_Should_save

  interface MPIX_Protect
    module procedure protect_4, protect_8
  end interface
  interface MPIX_Restore
    module procedure restore_4, restore_8
  end interface
  interface MPIX_Save
    module procedure save_4, save_8
  end interface

  ! They all return 0.
  interface
    integer(c_int) function c_protect(id, memory, bytes) bind(c, name="MPIX_Protect")
      import
      integer(c_int), value :: id
      type(c_ptr), value :: memory
      integer(c_size_t), value :: bytes
    end function
    integer(c_int) function c_saved_size(id, bytes) bind(c, name="MPIX_Saved_size")
      import
      integer(c_int), value :: id
      integer(c_size_t) :: bytes
    end function
    integer(c_int) function c_enter_output() bind(c, name="MPIX_Enter_output")
      import
    end function
    integer(c_int) function c_restore(sum, step) bind(c, name="MPIX_Restore_with")
      import
      type(c_funptr), value :: sum
      integer(c_int64_t) :: step
    end function
    integer(c_int) function c_save(sum, step) bind(c, name="MPIX_Save_with")
      import
      type(c_funptr), value :: sum
      integer(c_int64_t), value :: step
    end function
    integer(c_int) function c_should_save(sum, flag) bind(c, name="MPIX_Should_save_with")
      import
      type(c_funptr), value :: sum
      integer(c_int) :: flag
    end function
  end interface
  interface
    type(c_ptr) function c_output_directory() bind(c, name="MPIX_Output_directory")
      import
    end function
    integer(c_size_t) function c_length(text) bind(c, name="strlen")
      import
      type(c_ptr), value :: text
    end function
  end interface

contains

  integer(c_int) function sum_over_world(mine) bind(c, name="troupe_sum_over_fortran_world")
    use mpi
    integer(c_int), value :: mine
    integer :: own(1), total(1), error
    own = mine
    call MPI_Allreduce(own, total, 1, MPI_INTEGER, MPI_SUM, MPI_COMM_WORLD, error)
    if (error /= MPI_SUCCESS) call MPI_Abort(MPI_COMM_WORLD, 1, error)
    sum_over_world = int(total(1), c_int)
  end function

  subroutine check(code)
    integer(c_int), intent(in) :: code
    if (code /= 0) error stop "troupe: a call for checkpoints has failed"
  end subroutine

  ! Give the variable the attribute `target`, because later calls read and write it.
  subroutine protect_8(id, variable, bytes)
    integer, intent(in) :: id
    type(*), dimension(..), target :: variable
    integer(c_int64_t), intent(in) :: bytes
    if (rank(variable) > 0) then
      if (.not. is_contiguous(variable)) error stop "troupe: MPIX_Protect needs a contiguous array"
    end if
    call check(c_protect(int(id, c_int), c_loc(variable), int(bytes, c_size_t)))
  end subroutine
  subroutine protect_4(id, variable, bytes)
    integer, intent(in) :: id
    type(*), dimension(..), target :: variable
    integer(c_int32_t), intent(in) :: bytes
    call protect_8(id, variable, int(bytes, c_int64_t))
  end subroutine

  subroutine MPIX_Saved_size(id, bytes)
    integer, intent(in) :: id
    integer(c_size_t), intent(inout) :: bytes
    call check(c_saved_size(int(id, c_int), bytes))
  end subroutine

  function MPIX_Output_directory() result(path)
    character(:), allocatable :: path
    character(kind=c_char), pointer :: letters(:)
    type(c_ptr) :: text
    text = c_output_directory()
    call c_f_pointer(text, letters, [c_length(text)])
    allocate(character(size(letters)) :: path)
    path = transfer(letters, path)
  end function
  subroutine MPIX_Enter_output()
    call check(c_enter_output())
  end subroutine

  subroutine restore_8(step)
    integer(c_int64_t), intent(inout) :: step
    call check(c_restore(c_funloc(sum_over_world), step))
  end subroutine
  subroutine restore_4(step)
    integer(c_int32_t), intent(inout) :: step
    integer(c_int64_t) :: wide
    wide = step
    call restore_8(wide)
    step = int(wide, c_int32_t)
  end subroutine

  subroutine save_8(step)
    use, intrinsic :: iso_fortran_env, only: output_unit
    integer(c_int64_t), intent(in) :: step
    integer :: ignored
    flush(output_unit, iostat=ignored)
    call check(c_save(c_funloc(sum_over_world), step))
  end subroutine
  subroutine save_4(step)
    integer(c_int32_t), intent(in) :: step
    call save_8(int(step, c_int64_t))
  end subroutine

  subroutine MPIX_Should_save(flag)
    logical, intent(out) :: flag
    integer(c_int) :: number
    call check(c_should_save(c_funloc(sum_over_world), number))
    flag = number /= 0
  end subroutine
end module
