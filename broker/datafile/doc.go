// Package datafile implements the data files in which a snapshot stores backlogged messages next to
// its state. A file is written once and never changes. The next snapshot hard-links each file that
// it still needs. Every snapshot's directory is therefore complete, and the file system frees a
// file together with the last snapshot that links it.
//
// A snapshot links the segments of streams in the same way (segment.go). They are written
// elsewhere, and may grow after they have been linked.
//
// The package is part of the contract between cluster, which owns the directories and sends them to
// other nodes, and broker, which interprets the files. A Writer creates the files, Folder.Map reads
// them, and Opened.Pack and Unpacker transfer them as a stream. There are no goroutines or locks.
// Start reading at Folder.
package datafile
