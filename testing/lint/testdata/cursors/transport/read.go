package transport

func read() {
	reader, _ := node.ReadStream(1, from) // want "ReadStream can return aborted records"
	reader.TryNext(ctx)                   // want "TryNext can"
	next := reader.TryNextRaw             // want "TryNextRaw can"
	stream.ParseRecord(b)                 // want "ParseRecord can"

	cursor.At(node.ReadStream, 1, from, options)
	client.ReadStream(ctx, config, handle)
	journal.ParseRecord(b)
}

func (a adapter) ReadStream(serial uint64, from Position) (Reader, error) {
	return a.node.ReadStream(serial, from)
}
