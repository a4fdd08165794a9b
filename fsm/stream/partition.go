package stream

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

const (
	// HeaderKafkaKey is the header that holds a message's Kafka key.
	HeaderKafkaKey = "x-kafka-key"
	// HeaderPartition holds "TOPIC:NUMBER", and puts a message into that partition if it is routed
	// to that topic. It names the topic, because workers often pass their headers on.
	HeaderPartition = "x-kafka-partition"
	// headerGroup holds the message group of SQS and SNS.
	headerGroup = "x-group-id"
)

// PartitionFor returns the partition of a topic that takes a routed message.
func PartitionFor(m *Message, topic string, partitions int) int {
	found, _ := content.Scan(m.Properties) // Invalid properties have no headers.
	value, _ := content.Find(found.Headers, HeaderPartition)
	text, _ := value.Text()
	if digits, isNamed := strings.CutPrefix(string(text), topic+":"); isNamed {
		number, err := strconv.Atoi(digits)
		if err == nil && number >= 0 && number < partitions {
			return number
		}
	}
	return PartitionOf(PartitionKey(m.RoutingKey, m.Properties), partitions)
}

// PartitionKey returns the key that selects the partition of a message with these encoded
// properties. It is HeaderKafkaKey, or else the message group, or else the routing key.
func PartitionKey(routingKey, properties []byte) []byte {
	found, _ := content.Scan(properties) // Invalid properties have no headers.
	for _, name := range [...]string{HeaderKafkaKey, headerGroup} {
		value, _ := content.Find(found.Headers, name)
		if text, ok := value.Text(); ok {
			return text
		}
	}
	return routingKey
}

// PartitionOf returns the partition that Kafka's Java client chooses for a key.
func PartitionOf(key []byte, partitions int) int {
	return int(murmur2(key)&math.MaxInt32) % partitions
}

// murmur2 is the 32-bit MurmurHash2 with Kafka's seed.
func murmur2(b []byte) uint32 {
	const seed, multiplier = 0x9747b28c, 0x5bd1e995
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * multiplier
		k ^= k >> 24
		h = (h * multiplier) ^ (k * multiplier)
	}
	if len(b) > 0 {
		for i, c := range b {
			h ^= uint32(c) << (8 * i)
		}
		h *= multiplier
	}
	h ^= h >> 13
	h *= multiplier
	return h ^ h>>15
}
