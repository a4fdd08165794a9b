package history

// Stream describes one stream of a workload of KindStream.
type Stream struct {
	Name string `json:"name"`
	// MaxBytes is the stream's size limit, or 0 if the stream keeps everything.
	MaxBytes int64 `json:"max_bytes,omitempty"`
	// KeepBytes is the size below which retention never shrinks the stream. It is less than
	// MaxBytes, because retention removes whole segments.
	KeepBytes int64 `json:"keep_bytes,omitempty"`
}

// These are the values of Value.Start.
const (
	StartFirst  = "first"
	StartLast   = "last"
	StartNext   = "next"
	StartOffset = "offset" // at Value.Offset, which is not beyond the end of the stream
	StartAge    = "age"    // a few seconds before the end
)

// These are the values of Value.Consumer in the lag events of KindTransform and KindTable.
const (
	LagOfGroup        = "group" // the committed offset of the group that reads the input topic
	LagOfFeed         = "feed"
	LagOfStableOffset = "last stable offset"
)
