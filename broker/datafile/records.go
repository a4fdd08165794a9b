package datafile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// A data file has contents, and pages of records that say which contents are in which queue. One
// page describes a thousand messages, whose contents may be in other files. So the pages of data-N
// are kept a second time in records-N, and damage to a data file costs only the contents in it:
//
//	records-N = (offset in data-N u32 | length u32 | the page)…
//
// Only a recovery reads the copies, and checks each against the checksum in the snapshot. They are
// not listed in the snapshot's description and are not sent to other nodes.
const copyHeadBytes = 8

// Span is a part of a data file.
type Span struct{ Offset, Bytes uint32 }

func (f File) recordsName() string { return fmt.Sprintf("records-%08d", f.Number) }

// CopyRecords ends the file that is being written, and gives each file a copy of its pages of
// records, which are listed by the file's number. It links the copies that from already has.
func (w *Writer) CopyRecords(from Folder, pages map[uint32][]Span) error {
	if err := w.Close(); err != nil {
		return err
	}
	for _, f := range w.folder.Files {
		path := filepath.Join(w.folder.Path, f.recordsName())
		if len(pages[f.Number]) == 0 || from.Path != "" && os.Link(filepath.Join(from.Path, f.recordsName()), path) == nil {
			continue
		}
		if err := w.writeRecords(path, f, pages[f.Number]); err != nil {
			return err
		}
	}
	return nil
}

// writeRecords leaves out the pages that it cannot read. The scrubber replaces such a file.
func (w *Writer) writeRecords(path string, f File, pages []Span) error {
	data, err := os.Open(w.folder.PathOf(f))
	if err != nil {
		return err
	}
	defer data.Close()
	to, err := w.create(path)
	if err != nil {
		return err
	}
	w.out.Reset(to)
	for _, page := range pages {
		b := make([]byte, copyHeadBytes+page.Bytes)
		binary.BigEndian.PutUint32(b, page.Offset)
		binary.BigEndian.PutUint32(b[4:], page.Bytes)
		if _, err := data.ReadAt(b[copyHeadBytes:], int64(page.Offset)); err == nil {
			_, _ = w.out.Write(b) // Flush reports the error.
		}
	}
	return errors.Join(w.out.Flush(), to.Close())
}

// RecordCopies returns the copies of a file's pages that any snapshot of the node has. They are
// not verified.
func (d Folder) RecordCopies(f File) map[Span][][]byte {
	copies := map[Span][][]byte{}
	for _, path := range d.inAllSnapshots(f.recordsName()) {
		rest, _ := os.ReadFile(path) // What could be read may still help.
		for len(rest) >= copyHeadBytes {
			page := Span{Offset: binary.BigEndian.Uint32(rest), Bytes: binary.BigEndian.Uint32(rest[4:])}
			if rest = rest[copyHeadBytes:]; uint64(page.Bytes) > uint64(len(rest)) {
				break
			}
			copies[page], rest = append(copies[page], rest[:page.Bytes]), rest[page.Bytes:]
		}
	}
	return copies
}

// inAllSnapshots returns the path of a name in this folder, and then in the folders beside it.
func (d Folder) inAllSnapshots(name string) []string {
	paths := []string{filepath.Join(d.Path, name)}
	parent := filepath.Dir(d.Path)
	entries, _ := os.ReadDir(parent) // Without them there is still this folder.
	for _, e := range entries {
		if e.IsDir() && e.Name() != filepath.Base(d.Path) {
			paths = append(paths, filepath.Join(parent, e.Name(), name))
		}
	}
	return paths
}
