// Package stream defines how a stream's messages are laid out in segment files, and keeps the
// replicated description of those files. It is as pure as package fsm, and does no I/O.
//
// A stream is a sequence of messages with ascending offsets, which start at 0. A [Log] turns each
// appended message into a record, decides in which segment and at which position it goes, and
// passes the bytes to a [Sink]. It keeps only a short description of each segment, and the sparse
// index of the newest one. Its memory therefore does not depend on the number of messages.
//
// The bytes of a segment depend only on the replicated log. Every replica has the same files, so
// any node can verify, and repair, its copy with that of any other node.
//
// A segment file has this layout, in which integers are big-endian:
//
//	segment  "TMQR" | version u8 = 1 | record… | index | aborted ranges
//	record   length u32 | CRC-32C u32 | offset u64 | time i64 | format u8 | payload
//	payload  for FormatAMQP: exchange and routing key, each with a u8 length |
//	         properties with a u32 length | body
//	         for FormatLost: the number of lost offsets u32
//	         for FormatBatch: the number of offsets u32 | the greatest timestamp so far i64 |
//	         a Kafka record batch
//	         for FormatCompacted: the number of removed offsets u32
//	         for FormatMarker: producer ID i64 | epoch u16 | first offset u64 | aborted u8
//	index    (offset u64 | time i64 | position u32)… | CRC-32C u32
//	aborted  (producer ID i64 | first offset u64 | marker's offset u64)… | CRC-32C u32
//
// A segment gets its index when it is sealed, and then also its aborted ranges if it has any.
// A record's length counts the whole record, and its checksum covers everything after the checksum.
// Times are Unix milliseconds on the replicated clock, and never decrease within a stream.
//
// Start reading at Log.Append in log.go. Readers use [View] to find a position, and [ParseRecord]
// to decode what they read there.
package stream
