package arguments

// These are the default and the limit of x-cache-size.
const (
	cacheSizeDefault = 100_000
	CacheSizeMax     = 1_000_000
)

// Deduplication holds the deduplication settings of an exchange or a queue.
type Deduplication struct {
	On         bool
	SpanMillis int64 // 0 means for as long as the message is in the queue
	Size       int64 // maximum number of IDs
	// KeepsReceipts is set for the FIFO queues and topics of SQS and SNS. No argument sets it.
	KeepsReceipts bool
}

func (p *parser) deduplication() (d Deduplication) {
	if d.On = p.flag(ArgDeduplication); !d.On {
		return Deduplication{}
	}
	if _, timed := p.table.Get(argCacheTTL); timed {
		d.SpanMillis = p.integer(argCacheTTL, 1, ExpiryMillisMax, 1)
	}
	d.Size = p.integer(argCacheSize, 1, CacheSizeMax, cacheSizeDefault)
	return d
}
