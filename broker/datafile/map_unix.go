//go:build unix

package datafile

import (
	"fmt"
	"syscall"
)

// Map returns a file as memory, to be read until Unmap whatever becomes of its name. The system fetches pages when they are read, and drops them when it needs the room.
func (d Folder) Map(f File) ([]byte, error) {
	file, err := d.open(f, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	memory, err := syscall.Mmap(int(file.Fd()), 0, int(f.Bytes), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("mapping %s: %w", file.Name(), err)
	}
	return memory, nil
}

// Unmap ends what Map returned. It may wait for the disk, where the file has no name any more.
func Unmap(memory []byte) {
	if err := syscall.Munmap(memory); err != nil {
		panic(fmt.Sprintf("datafile: unmapping %d bytes: %v", len(memory), err))
	}
}
