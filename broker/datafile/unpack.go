package datafile

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
)

// Unpacker splits a stream from Pack into the state, its data files and its segments, as the stream
// is written to it. It moves through these stages, and skips those that the stream does not have:
//
//	atHead ─▶ inState ─▶ (atFile ─▶ inFile)… ─▶ atCount ─▶ (atName ─▶ atSegment ─▶ inSegment)… ─▶ atEnd
//	   └────▶ inPlain, for a state without files
type Unpacker struct {
	// Segments stores the segments. It is the Writer of the data files, unless the caller replaces
	// it before the first Write.
	Segments Receiver

	state io.Writer
	files *Writer

	stage     unpackStage
	left      uint64 // bytes remaining in the current stage
	head      []byte // the header bytes received so far
	filesLeft uint32
	want      File

	countFollows bool // the number of segments follows the data files
	segmentsLeft uint32
	segment      arrivingSegment
	names        map[string]bool // of the segments so far
}

type unpackStage uint8

const (
	atHead unpackStage = iota
	inPlain
	inState
	atFile
	inFile
	atCount
	atName
	atSegment
	inSegment
	atEnd
)

// NewUnpacker returns an Unpacker that writes to state and files. It closes neither. The caller
// must call Close.
func NewUnpacker(state io.Writer, files *Writer) *Unpacker {
	return &Unpacker{Segments: files, names: map[string]bool{}, state: state, files: files, left: uint64(packHeadBytes)}
}

// Write implements io.Writer. An error about a malformed stream wraps ErrDamaged.
func (u *Unpacker) Write(b []byte) (written int, err error) {
	for written < len(b) {
		part := b[written:][:min(uint64(len(b)-written), u.left)]
		err = u.consume(part)
		if u.left -= uint64(len(part)); err == nil && u.left == 0 {
			err = u.advance()
		}
		if err != nil {
			return written, err
		}
		written += len(part)
	}
	return written, nil
}

func (u *Unpacker) consume(b []byte) (err error) {
	switch u.stage {
	case atHead, atFile, atCount, atName, atSegment:
		u.head = append(u.head, b...)
	case inPlain, inState:
		_, err = u.state.Write(b)
	case inFile:
		err = u.files.write(b)
	case inSegment:
		err = u.segment.write(b)
	case atEnd:
		err = fmt.Errorf("%w: extra data after the last file", ErrDamaged)
	}
	return err
}

// advance moves to the next stage after the current one is complete.
func (u *Unpacker) advance() error {
	head := u.head
	u.head = u.head[:0]
	switch u.stage {
	case atHead:
		if _, packed := StateOf(head); !packed {
			u.stage, u.left = inPlain, math.MaxUint64
			return u.consume(head)
		}
		head = head[len(packMagic):]
		u.stage, u.left, u.filesLeft, u.countFollows = inState, binary.BigEndian.Uint64(head[1:]), binary.BigEndian.Uint32(head[1+8:]), head[0] == versionSegments
		return nil
	case atFile:
		if _, err := binary.Decode(head, binary.BigEndian, &u.want); err != nil || u.want.Number <= u.files.lastNumber || u.want.Bytes == 0 {
			return fmt.Errorf("%w: file %d of %d bytes follows file %d", ErrDamaged, u.want.Number, u.want.Bytes, u.files.lastNumber)
		}
		u.stage, u.left = inFile, uint64(u.want.Bytes)
		return u.files.begin(u.want.Number)
	case inFile:
		if *u.files.newest() != u.want {
			return mismatch(u.files.folder.PathOf(u.want))
		}
		u.filesLeft--
	case atCount:
		u.countFollows, u.segmentsLeft = false, binary.BigEndian.Uint32(head)
	case atName:
		u.stage, u.left = atSegment, uint64(head[0])+segmentNumbersBytes
		return nil
	case atSegment:
		return u.beginSegment(head)
	case inSegment:
		return u.endSegment()
	}
	u.expectNext()
	return nil
}

// expectNext moves to the first stage of whatever follows the state, a file or a segment.
func (u *Unpacker) expectNext() {
	switch {
	case u.filesLeft > 0:
		u.stage, u.left = atFile, fileHeadBytes
	case u.countFollows:
		u.stage, u.left = atCount, segmentCountBytes
	case u.segmentsLeft > 0:
		u.stage, u.left = atName, 1
	default:
		u.stage, u.left = atEnd, math.MaxUint64
	}
}

// End marks the end of the stream. It returns an error if the stream is incomplete.
func (u *Unpacker) End() error {
	switch u.stage {
	case atHead:
		return u.advance()
	case inPlain, atEnd:
		return nil
	}
	return fmt.Errorf("%w: the stream ended early (files missing: %d)", ErrDamaged, uint64(u.filesLeft)+uint64(u.segmentsLeft))
}
