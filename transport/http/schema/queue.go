package schema

import "time"

// DeadGroup counts the dead letters in Queue that failed in the same queue for the same reason.
type DeadGroup struct {
	VHost   string    `json:"vhost"`
	Queue   string    `json:"queue"`
	DiedIn  string    `json:"died_in"`
	Reason  string    `json:"reason"`
	Failure string    `json:"failure"`
	Count   int       `json:"count"`
	First   time.Time `json:"first"`
	Last    time.Time `json:"last"`
	Example string    `json:"example"` // the ID of the newest message
}

// Stream is the field "stream" of a queue. Its offsets are the sums over the partitions.
type Stream struct {
	First         uint64     `json:"first_offset"`
	Next          uint64     `json:"next_offset"`
	Bytes         int64      `json:"bytes"`
	Segments      int        `json:"segments"`
	Oldest        *time.Time `json:"oldest_at" api:"millis"`
	Newest        *time.Time `json:"newest_at" api:"millis"`
	AgeMaxSeconds int64      `json:"max_age_seconds" api:"null"`
	BytesMax      int64      `json:"max_bytes" api:"null"`
	Names         int        `json:"consumer_names"`
	LagMax        uint64     `json:"max_lag"`
	Partitions    int        `json:"partitions"`
}

// StoredOffset is the position of a consumer name in a stream.
type StoredOffset struct {
	Name      string     `json:"name"`
	Offset    uint64     `json:"offset"`
	Lag       uint64     `json:"lag"`
	Missed    uint64     `json:"missed"`
	Consumers int        `json:"consumers"`
	Updated   *time.Time `json:"updated_at" api:"millis"`
	IsGroup   bool       `json:"group,omitempty"` // The name is a Kafka consumer group.
}
