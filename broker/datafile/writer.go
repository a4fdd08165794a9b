package datafile

import (
	"bufio"
	"errors"
	"hash/crc32"
	"io"
	"os"
)

const (
	// FileBytes is the size from which on a file takes no more blocks.
	FileBytes = 64 << 20

	bufferBytes = 64 << 10 // joins small blocks; most are larger, and pass it
)

// Writer makes the files of one folder, by ascending number: links first, then new ones. After an error of any method but Link it is only closed.
type Writer struct {
	folder Folder
	create func(path string) (io.WriteCloser, error)
	last   uint32         // number that was given last
	file   io.WriteCloser // the last of the folder's, while it is open
	out    *bufio.Writer
}

// NewWriter is for a folder that exists. create makes a file, which its Close makes as durable as the caller needs it.
func NewWriter(path string, create func(path string) (io.WriteCloser, error)) *Writer {
	return &Writer{folder: Folder{Path: path}, create: create, out: bufio.NewWriterSize(nil, bufferBytes)}
}

// Link makes a file of another folder one of this folder too.
func (w *Writer) Link(from Folder, f File) error {
	if err := os.Link(from.PathOf(f), w.folder.PathOf(f)); err != nil {
		return err
	}
	w.folder.Files = append(w.folder.Files, f)
	w.NumberAfter(f.Number)
	return nil
}

// NumberAfter has new files get greater numbers than that.
func (w *Writer) NumberAfter(number uint32) { w.last = max(w.last, number) }

// Append writes a block, which is not empty, and says where.
func (w *Writer) Append(block []byte) (file, offset uint32, err error) {
	if w.file == nil || w.newest().Bytes >= FileBytes {
		if err := w.begin(w.last + 1); err != nil {
			return 0, 0, err
		}
	}
	offset = w.newest().Bytes
	return w.last, offset, w.write(block)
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
	w.file, w.last, w.folder.Files = file, number, append(w.folder.Files, f)
	w.out.Reset(file)
	return nil
}

func (w *Writer) write(b []byte) error {
	f := w.newest()
	f.Bytes, f.CRC = f.Bytes+uint32(len(b)), crc32.Update(f.CRC, castagnoli, b)
	_, err := w.out.Write(b)
	return err
}

// Close ends the file that is being written, if there is one.
func (w *Writer) Close() error {
	if w.file == nil {
		return nil
	}
	err := errors.Join(w.out.Flush(), w.file.Close())
	w.file = nil
	return err
}

// Folder is what has been made.
func (w *Writer) Folder() Folder { return w.folder }
