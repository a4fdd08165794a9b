package datafile

import (
	"bufio"
	"errors"
	"hash/crc32"
	"io"
	"os"

	"github.com/triagemq/triagemq/broker/stall"
)

const (
	// FileBytes is the size at which a data file is full, so that the next block starts a new one.
	FileBytes = 64 << 20

	bufferBytes = 64 << 10 // coalesces small blocks; most are larger and bypass it
)

// Writer creates the data files of one directory in ascending order of number, linked files first
// and then new ones. After an error from any method other than Link, only Close may be called.
type Writer struct {
	// Task, if it is not nil, gets a step for each file that is linked.
	Task *stall.Task

	folder     Folder
	create     func(path string) (io.WriteCloser, error)
	lastNumber uint32         // the highest file number used so far
	file       io.WriteCloser // the file being written, or nil
	out        *bufio.Writer

	copiedSegments bool
}

// NewWriter returns a Writer for an existing directory. create must create a file whose Close makes
// it as durable as the caller needs.
func NewWriter(path string, create func(path string) (io.WriteCloser, error)) *Writer {
	return &Writer{folder: Folder{Path: path}, create: create, out: bufio.NewWriterSize(nil, bufferBytes)}
}

// Step reports that work for this directory has advanced. It is safe for concurrent use, and w may
// be nil.
func (w *Writer) Step() {
	if w != nil && w.Task != nil {
		w.Task.Step()
	}
}

// Link hard-links a file from another directory into this one.
func (w *Writer) Link(from Folder, f File) error {
	defer w.Step()
	if err := os.Link(from.PathOf(f), w.folder.PathOf(f)); err != nil {
		return err
	}
	w.folder.Files = append(w.folder.Files, f)
	w.NumberAfter(f.Number)
	return nil
}

// NumberAfter ensures that new files get numbers above the given one.
func (w *Writer) NumberAfter(number uint32) { w.lastNumber = max(w.lastNumber, number) }

// Append writes a non-empty block and returns its file number and offset.
func (w *Writer) Append(block []byte) (file, offset uint32, err error) {
	if w.file == nil || w.newest().Bytes >= FileBytes {
		if err := w.begin(w.lastNumber + 1); err != nil {
			return 0, 0, err
		}
	}
	offset = w.newest().Bytes
	return w.lastNumber, offset, w.write(block)
}

func (w *Writer) newest() *File { return &w.folder.Files[len(w.folder.Files)-1] }

func (w *Writer) begin(number uint32) error {
	if err := w.Close(); err != nil {
		return err
	}
	f := File{Number: number}
	file, err := w.create(w.folder.PathOf(f))
	if err != nil {
		return err
	}
	w.file, w.lastNumber, w.folder.Files = file, number, append(w.folder.Files, f)
	w.out.Reset(file)
	return nil
}

func (w *Writer) write(b []byte) error {
	f := w.newest()
	f.Bytes, f.CRC = f.Bytes+uint32(len(b)), crc32.Update(f.CRC, castagnoli, b)
	_, err := w.out.Write(b)
	return err
}

// Close closes the file that is being written, if there is one.
func (w *Writer) Close() error {
	if w.file == nil {
		return nil
	}
	err := errors.Join(w.out.Flush(), w.file.Close())
	w.file = nil
	return err
}

// Folder returns the directory with the files that have been linked or written so far.
func (w *Writer) Folder() Folder { return w.folder }
