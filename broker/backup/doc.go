// Package backup implements the file format of `triagemq backup`. A backup contains a snapshot of
// the broker's state, and checksums that are verified while it is read:
//
//	header   "TMQB" | version u8 | length u32 | JSON | CRC-32C u32 of all preceding bytes
//	section  length u32, 1 byte to 1 MiB | bytes | CRC-32C u32 of length and bytes
//	trailer  0 u32 | total length of the sections u64 | SHA-256 of all preceding bytes
//
// There may be any number of sections, and together they hold an fsm snapshot, packed with its data
// files and stream segments if it has any (see package datafile). Integers are big-endian.
//
// A Reader returns an error for a file that is truncated, altered or followed by extra data, and
// returns io.EOF only after it has verified the whole file. The SHA-256 detects accidents and not
// forgeries, because anyone who can write the file can also write its trailer.
//
// The package also defines the URLs and names of backups in object storage, the interface to that
// storage, and when a scheduled backup is overdue. It imports no library for storage or encryption.
//
// A node writes backups, and the CLI verifies and restores them. The package depends on neither,
// and buffers at most one section. Start reading at Writer.
package backup
