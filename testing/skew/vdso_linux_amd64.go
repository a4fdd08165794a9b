package skew

import (
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// clockFD is the descriptor under which the program inherits the clock file. It is closed before
// the program's first instruction.
const clockFD = 3

// installClock points the symbol of clock_gettime in the program's vDSO to a wrapper that adds the
// offset from the clock file. The program must not have run yet.
func installClock(t tracee) error {
	symbol, err := findClockSymbol(t)
	if err != nil {
		return err
	}
	offsetAt, err := t.syscall(unix.SYS_MMAP, [6]uint64{0, clockBytes, unix.PROT_READ, unix.MAP_SHARED, clockFD})
	if err != nil {
		return err
	}
	if _, err := t.syscall(unix.SYS_CLOSE, [6]uint64{clockFD}); err != nil {
		return err
	}
	code := wrapperCode(symbol.base+symbol.value, offsetAt)
	const protection, flags = unix.PROT_READ | unix.PROT_EXEC, unix.MAP_PRIVATE | unix.MAP_ANONYMOUS
	wrapperAt, err := t.syscall(unix.SYS_MMAP, [6]uint64{0, uint64(len(code)), protection, flags})
	if err != nil {
		return err
	}
	if err := t.write(wrapperAt, code); err != nil {
		return err
	}
	return t.write(symbol.valueAt, word(wrapperAt-symbol.base))
}

// wrapperCode returns the machine code of a clock_gettime that calls the function at original. For
// CLOCK_REALTIME, it then adds the nanoseconds that are stored at offsetAt.
func wrapperCode(original, offsetAt uint64) []byte {
	const clockRealtime = 0
	shift := slices.Concat(
		[]byte{0xb9, 0x00, 0xca, 0x9a, 0x3b}, // mov ecx, 1000000000
		[]byte{0x48, 0xa1}, word(offsetAt),   // mov rax, [offsetAt]
		[]byte{0x48, 0x8b, 0x16},       // mov rdx, [rsi]     ; seconds
		[]byte{0x48, 0x0f, 0xaf, 0xd1}, // imul rdx, rcx
		[]byte{0x48, 0x01, 0xd0},       // add rax, rdx
		[]byte{0x48, 0x03, 0x46, 0x08}, // add rax, [rsi+8]   ; nanoseconds
		[]byte{0x48, 0x99},             // cqo
		[]byte{0x48, 0xf7, 0xf9},       // idiv rcx
		[]byte{0x48, 0x89, 0x06},       // mov [rsi], rax
		[]byte{0x48, 0x89, 0x56, 0x08}, // mov [rsi+8], rdx
		[]byte{0x31, 0xc0},             // xor eax, eax
	)
	return slices.Concat(
		[]byte{0x48, 0xb8}, word(original), // mov rax, original
		[]byte{0x83, 0xff, clockRealtime}, // cmp edi, CLOCK_REALTIME
		[]byte{0x74, 0x02},                // je over the next instruction
		[]byte{0xff, 0xe0},                // jmp rax
		[]byte{0x56},                      // push rsi
		[]byte{0xff, 0xd0},                // call rax
		[]byte{0x5e},                      // pop rsi
		[]byte{0x85, 0xc0},                // test eax, eax
		[]byte{0x75, byte(len(shift))},    // jnz over shift
		shift,
		[]byte{0xc3}, // ret
	)
}

func word(v uint64) []byte { return binary.LittleEndian.AppendUint64(nil, v) }

// vdsoSymbol is an entry in the symbol table of a program's vDSO.
type vdsoSymbol struct {
	base    uint64 // address of the vDSO
	value   uint64 // address of the function, relative to base
	valueAt uint64 // address at which value is stored
}

func findClockSymbol(t tracee) (vdsoSymbol, error) {
	base, err := findVDSO(t)
	if err != nil {
		return vdsoSymbol{}, err
	}
	image, err := elf.NewFile(io.NewSectionReader(t, int64(base), math.MaxInt32))
	if err != nil {
		return vdsoSymbol{}, fmt.Errorf("skew: reading the vDSO: %w", err)
	}
	symbols, err := image.DynamicSymbols()
	if err != nil {
		return vdsoSymbol{}, fmt.Errorf("skew: reading the vDSO: %w", err)
	}
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == "__vdso_clock_gettime" })
	if i < 0 {
		return vdsoSymbol{}, errors.New("skew: the vDSO has no clock_gettime")
	}
	// DynamicSymbols leaves out the first entry of the table, which is empty.
	entryAt := base + image.SectionByType(elf.SHT_DYNSYM).Offset + uint64(i+1)*elf.Sym64Size
	return vdsoSymbol{base, symbols[i].Value, entryAt + uint64(unsafe.Offsetof(elf.Sym64{}.Value))}, nil
}

// findVDSO returns the address of a program's vDSO from its auxiliary vector, which consists of
// pairs of a type and a value (see getauxval(3)).
func findVDSO(t tracee) (uint64, error) {
	const atSysinfoEHDR = 33
	vector, err := os.ReadFile(fmt.Sprintf("/proc/%d/auxv", t))
	if err != nil {
		return 0, err
	}
	for pair := range slices.Chunk(vector, 16) {
		if binary.LittleEndian.Uint64(pair) == atSysinfoEHDR {
			return binary.LittleEndian.Uint64(pair[8:]), nil
		}
	}
	return 0, errors.New("skew: the program has no vDSO")
}
