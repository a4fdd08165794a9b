// Package datafile has the files in which a snapshot keeps a backlog beside its state. A file is written once and never changes; the next snapshot has a hard link to
// each one that it still needs. So every snapshot's folder is complete, and the file system frees a file with the last snapshot that has it.
//
// It is part of the contract between cluster, which owns the folders and sends them to other nodes, and broker, which knows what is in the files. A Writer makes
// them, Folder.Map reads them, Pack and Unpacker carry them in a stream. There are no goroutines and no locks. Start reading at Folder.
package datafile
