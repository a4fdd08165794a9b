package datafile

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
)

// Unpacker takes apart what Pack has joined, as it is written.
//
//	atHead ─▶ inState ─▶ atFile ⇄ inFile ─▶ atEnd
//	   └────▶ inPlain, where it is a state without files
type Unpacker struct {
	state io.Writer
	files *Writer

	at        position
	left      uint64 // bytes of the present part
	head      []byte // of the stream or a file, so far
	filesLeft uint32
	want      File
}

type position uint8

const (
	atHead position = iota
	inPlain
	inState
	atFile
	inFile
	atEnd
)

// NewUnpacker writes to state and to files, and closes neither.
func NewUnpacker(state io.Writer, files *Writer) *Unpacker {
	return &Unpacker{state: state, files: files, left: uint64(packHeadBytes)}
}

// Write implements io.Writer. What is wrong with the stream wraps ErrDamaged.
func (u *Unpacker) Write(b []byte) (written int, err error) {
	for written < len(b) {
		part := b[written:][:min(uint64(len(b)-written), u.left)]
		err = u.take(part)
		if u.left -= uint64(len(part)); err == nil && u.left == 0 {
			err = u.next()
		}
		if err != nil {
			return written, err
		}
		written += len(part)
	}
	return written, nil
}

func (u *Unpacker) take(b []byte) (err error) {
	switch u.at {
	case atHead, atFile:
		u.head = append(u.head, b...)
	case inPlain, inState:
		_, err = u.state.Write(b)
	case inFile:
		err = u.files.write(b)
	case atEnd:
		err = fmt.Errorf("%w: bytes follow the last file", ErrDamaged)
	}
	return err
}

// next goes on behind a part that is complete.
func (u *Unpacker) next() error {
	head := u.head
	u.head = u.head[:0]
	switch u.at {
	case atHead:
		if _, packed := StateOf(head); !packed {
			u.at, u.left = inPlain, math.MaxUint64
			return u.take(head)
		}
		u.at, u.left, u.filesLeft = inState, binary.BigEndian.Uint64(head[len(packMagic):]), binary.BigEndian.Uint32(head[len(packMagic)+8:])
		return nil
	case atFile:
		if _, err := binary.Decode(head, binary.BigEndian, &u.want); err != nil || u.want.Number <= u.files.last || u.want.Bytes == 0 {
			return fmt.Errorf("%w: file %d of %d bytes follows file %d", ErrDamaged, u.want.Number, u.want.Bytes, u.files.last)
		}
		u.at, u.left = inFile, uint64(u.want.Bytes)
		return u.files.begin(u.want.Number)
	case inFile:
		if *u.files.newest() != u.want {
			return u.files.folder.mismatch(u.want)
		}
		u.filesLeft--
	}
	if u.at, u.left = atFile, fileHeadBytes; u.filesLeft == 0 {
		u.at = atEnd
	}
	return nil
}

// End says that the stream is over, and fails where it should not be.
func (u *Unpacker) End() error {
	switch u.at {
	case atHead:
		return u.next()
	case inPlain, atEnd:
		return nil
	}
	return fmt.Errorf("%w: the stream ends with %d files to come", ErrDamaged, u.filesLeft)
}
