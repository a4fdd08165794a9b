// Package kafkabatch reads and writes Kafka's record batches (format version 2), and converts
// between Kafka records and AMQP messages.
//
//	batch.go      the header of a batch, and the errors
//	record.go     the records inside a batch
//	verify.go     the checks that a batch must pass before it is stored
//	decoder.go    decompression within a memory budget; codec.go has the four codecs
//	builder.go    writing an uncompressed batch
//	merger.go     writing a batch with some records of others; compress.go has its codecs
//	to_amqp.go    a record as an AMQP message; from_amqp.go is the reverse
//
// The package has no goroutines. A [Decoder] is safe for concurrent use. All parsers handle
// untrusted input: they check each length before they use it, and allocate nothing that depends on
// a count.
package kafkabatch
