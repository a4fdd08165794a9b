package skew

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// tracee is the PID of a child process that ptrace has stopped. Its methods must be called on the
// thread that started the process.
type tracee int

// awaitTrap waits until the process stops after its exec or after a single step.
func (t tracee) awaitTrap() error {
	w, err := wait(int(t))
	if err != nil {
		return err
	}
	if !w.Stopped() || w.StopSignal() != unix.SIGTRAP {
		return fmt.Errorf("%w: the program did not stop for its tracer: status %#x", ErrRefused, w)
	}
	return nil
}

// ReadAt implements io.ReaderAt for the memory of the process.
func (t tracee) ReadAt(b []byte, address int64) (int, error) {
	n, err := unix.PtracePeekData(int(t), uintptr(address), b)
	return n, os.NewSyscallError("ptrace peek", err)
}

// write changes the memory of the process, even if the process itself may only read it.
func (t tracee) write(address uint64, b []byte) error {
	_, err := unix.PtracePokeData(int(t), uintptr(address), b)
	return os.NewSyscallError("ptrace poke", err)
}

func (t tracee) registers() (r unix.PtraceRegs, err error) {
	err = unix.PtraceGetRegs(int(t), &r)
	return r, os.NewSyscallError("ptrace getregs", err)
}

func (t tracee) setRegisters(r unix.PtraceRegs) error {
	return os.NewSyscallError("ptrace setregs", unix.PtraceSetRegs(int(t), &r))
}

// syscall lets the process make a system call, and then restores its code and its registers. After
// an error, the process cannot continue.
func (t tracee) syscall(number uint64, args [6]uint64) (result uint64, err error) {
	saved, err := t.registers()
	if err != nil {
		return 0, err
	}
	instruction := []byte{0x0f, 0x05} // syscall
	code := make([]byte, len(instruction))
	if _, err := t.ReadAt(code, int64(saved.Rip)); err != nil {
		return 0, err
	}
	if err := t.write(saved.Rip, instruction); err != nil {
		return 0, err
	}
	r := saved
	r.Rax, r.Rdi, r.Rsi, r.Rdx, r.R10, r.R8, r.R9 = number, args[0], args[1], args[2], args[3], args[4], args[5]
	if r, err = t.step(r); err != nil {
		return 0, err
	}
	if errno := -int64(r.Rax); errno > 0 {
		return 0, fmt.Errorf("%w: system call %d: %w", ErrRefused, number, unix.Errno(errno))
	}
	if err := t.write(saved.Rip, code); err != nil {
		return 0, err
	}
	return r.Rax, t.setRegisters(saved)
}

// step executes one instruction with the given registers, and returns the registers after it.
func (t tracee) step(r unix.PtraceRegs) (unix.PtraceRegs, error) {
	if err := t.setRegisters(r); err != nil {
		return r, err
	}
	if err := unix.PtraceSingleStep(int(t)); err != nil {
		return r, os.NewSyscallError("ptrace singlestep", err)
	}
	if err := t.awaitTrap(); err != nil {
		return r, err
	}
	return t.registers()
}
