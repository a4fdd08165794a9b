package fsm

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// This file issues every identifier that the state machine gives to clients. A client can outlive
// its cluster, and then presents its identifiers to a successor that was restored, recovered,
// promoted or founded at the same address. They must not name other objects there.
//
// All identifiers come from three counters, each of which differs between clusters:
//
//	counter      identifiers                           in a new cluster
//	serial       topic IDs, consumer IDs, audit IDs    skips a random distance
//	delivery ID  fencing tokens, Kafka producer IDs    starts from the clock
//	log index    message IDs, FIFO sequence numbers,   starts from the clock, unless the
//	             receipt handles, SQS message IDs      cluster starts empty
//
// The clock keeps numbers from going backward. It cannot separate clusters that run at the same
// time, so from feature level 6 on, identifiers also contain a part of the cluster's random seed.
//
// A new kind of identifier gets a function here and a row in identifierKinds (identifier_test.go).

// seedParts are the random parts of the identifiers that this cluster issues. They are all 0 until
// the cluster has a seed, and the identifiers are then those of feature level 5.
type seedParts struct {
	topicPrefix  uint64 // the first half of a new topic's ID
	producerBase uint64 // added to a delivery ID to form a Kafka producer ID
	ordinalBase  uint32 // added to the ordinal of a message
	recordBase   uint64 // see JobRecordSeries; 0 in a cluster that started empty
}

const (
	// exactIntegerEnd is where JavaScript's exact integers end. Serials and fencing tokens appear
	// as numbers in JSON, so they stay below it.
	exactIntegerEnd = 1 << 53

	// FirstFencingTokenMax is the highest fencing token with which a cluster starts. The clock
	// reaches it in the year 2112.
	FirstFencingTokenMax = exactIntegerEnd / 2

	// ordinalBaseEnd leaves three quarters of the ordinals for the messages of one log entry.
	ordinalBaseEnd = 1 << (32 - flagBits - 2)
	// producerBaseEnd leaves room for every delivery ID in a positive int64.
	producerBaseEnd = 1 << 62
	// The IDs of transactional producers are the last quarter of the positive int64s.
	transactionalProducers   = 1 << 61
	transactionalProducerMin = 3 * transactionalProducers
	// recordBaseEnd keeps the IDs of job records about as short as serials.
	recordBaseEnd = 1 << 42

	// A successor's first log index counts the time since 2020 in steps of 100 microseconds. No
	// cluster sustains 10,000 log entries per second, so none can have reached that index.
	indexEpochMicros = 1_577_836_800_000_000
	microsPerIndex   = 100
	// fallbackIndexJump is an hour of log entries at that rate.
	fallbackIndexJump = 3600_000_000 / microsPerIndex
)

// NeedsSeed reports whether the leader should propose an ItemSeed.
func (s *State) NeedsSeed() bool { return s.env.Level >= feature.Level6 && s.seed == seedParts{} }

// setSeed applies an ItemSeed. A cluster that has issued no fencing token yet may replace one that
// has, so its tokens start from the clock, like those of a restored cluster.
func (s *State) setSeed(seed *command.Seed) {
	if !s.NeedsSeed() {
		return
	}
	s.useSeed(seed)
	if s.lastDelivery == 0 {
		s.lastDelivery = uint64(min(s.env.NowMillis, FirstFencingTokenMax/1000)) * 1000
	}
}

// useSeed makes later identifiers depend on a seed. Below feature level 6, it changes only a
// counter, so that older versions can still read the state and continue from it.
func (s *State) useSeed(seed *command.Seed) {
	word := func(i int) uint64 { return binary.BigEndian.Uint64(seed[8*i:]) }
	// The distance is a share of the remaining serials, so no number of restores uses them up.
	distanceMin := (exactIntegerEnd - min(s.env.LastSerial, exactIntegerEnd)) / 2048
	s.env.LastSerial += distanceMin + word(0)%(distanceMin+1)
	if s.env.Level < feature.Level6 {
		return
	}
	s.seed = seedParts{
		// Without the top bit, no ID starts with "-" in base64, where Kafka's tools expect a flag.
		topicPrefix:  max(word(1)>>1, 1),
		producerBase: word(2) % producerBaseEnd,
		ordinalBase:  uint32(word(3) % ordinalBaseEnd),
	}
}

// SkipFencingTokens makes all later tokens greater than token, because the old cluster may have
// continued after this state was captured. It prepares Refound, and is never applied from a log.
func (s *State) SkipFencingTokens(token uint64) {
	s.lastDelivery = max(s.lastDelivery, token)
	if s.env.Level >= feature.Level5 {
		s.forgottenProducer = s.lastDelivery
	}
}

// RenewIdentifiers keeps a new cluster from issuing identifiers that the old one, or another of its
// successors, may have issued. Existing topics and messages keep theirs. It is never applied from a
// log.
//
// Call it after SkipFencingTokens has advanced the tokens to the current time in Unix microseconds.
// nextIndex follows the old cluster's last entry. Pass the resulting index to Refound.
func (s *State) RenewIdentifiers(nextIndex uint64, seed command.Seed) (firstIndex uint64) {
	s.useSeed(&seed)
	if s.env.Level >= feature.Level6 {
		s.seed.recordBase = binary.LittleEndian.Uint64(seed[:]) % recordBaseEnd
	}
	sinceEpochMicros := s.lastDelivery - min(s.lastDelivery, indexEpochMicros)
	if fromClock := sinceEpochMicros / microsPerIndex; fromClock > nextIndex {
		return fromClock
	}
	return nextIndex + fallbackIndexJump
}

// nextDelivery returns the ID for a new delivery, which is also its fencing token.
func (s *State) nextDelivery() uint64 {
	s.lastDelivery++
	return s.lastDelivery
}

// FencingToken returns the highest fencing token that may have been issued.
func (s *State) FencingToken() uint64 { return s.lastDelivery }

// nextProducerID returns the ID for a new idempotent Kafka producer.
func (s *State) nextProducerID() int64 { return int64(s.seed.producerBase + s.nextDelivery()) }

// nextTransactionalProducerID returns the ID for a new transactional Kafka producer. These IDs have
// a range of their own, so one comparison keeps plain batches from using any of them.
func (s *State) nextTransactionalProducerID() int64 {
	return transactionalProducerMin + s.nextProducerID()%transactionalProducers
}

// deliveryOfProducer returns the delivery ID from which a producer ID was formed. The result is
// above lastDelivery if this cluster cannot have issued the ID with its present seed.
func (s *State) deliveryOfProducer(id int64) uint64 {
	delivery := uint64(id) - s.seed.producerBase
	if s.isTransactionalProducer(id) {
		return delivery % transactionalProducers
	}
	return delivery
}

// isTransactionalProducer reports whether a producer ID is in the range of transactional producers.
func (s *State) isTransactionalProducer(id int64) bool {
	return id >= transactionalProducerMin && s.env.Level >= feature.Level6
}

// nextID returns the ID for a newly enqueued message.
func (s *State) nextID(flags messageFlags) store.ID {
	s.ordinal++
	return s.messageID(s.ordinal, flags)
}

// messageID returns the ID of the message that the current entry enqueues as number n, from 1.
func (s *State) messageID(n uint32, flags messageFlags) store.ID {
	return store.ID{Index: s.index, Ordinal: (s.seed.ordinalBase+n)<<flagBits | uint32(flags)}
}

// NextRunID implements schedule.Host. The ID does not follow from the schedule's name and time,
// because a worker that skips the IDs that it has seen would then drop the runs of another virtual
// host or cluster that has the same schedule.
func (h *host) NextRunID() string { return "run-" + h.state().nextID(0).Text() }

// SequenceDigits is the length of every result of SequenceOfMessage.
const SequenceDigits = 24

// SequenceOfMessage returns the sequence number of a message in a queue, or of a Receipt. Later
// messages have higher numbers.
func SequenceOfMessage(id store.ID) string {
	// The offset keeps the length fixed without leading zeros. The indexes last until the year
	// 2305.
	const offset, indexEnd = 10_000_000_000_000, 90_000_000_000_000
	return fmt.Sprintf("%014d%010d", offset+id.Index%indexEnd, id.Ordinal>>flagBits)
}

// handleOf returns the receipt handle for a lease of a message.
func (s *State) handleOf(q *queue, id store.ID, rc *store.Receipt) command.Handle {
	return command.Handle{Queue: q.serial ^ s.handleTag(rc), Index: id.Index, Ordinal: id.Ordinal, Delivery: rc.Delivery}
}

// handleTag returns the tag for a message's handles. Each handle has the queue's serial with this
// tag XORed into its upper 32 bits. The tag is 0 below feature level 5. Clusters without a seed can
// assign the same serials and IDs, and a worker that has outlived its cluster must not delete
// another message with its handle. The time of the first receive tells the two apart.
func (s *State) handleTag(rc *store.Receipt) uint64 {
	if s.env.Level < feature.Level5 {
		return 0
	}
	return uint64(rc.FirstMillis|1) << 32
}

// JobRecordSeries returns the first part of the IDs of a virtual host's job records, or 0 if it has
// no stream for them. The second part is an offset in that stream. A successor reuses the offsets
// of lost records, so it starts another series, and its existing records get new IDs too.
func (s *State) JobRecordSeries(vhost string) uint64 {
	v := s.vhosts[vhost]
	if v == nil || v.jobs.stream == nil {
		return 0
	}
	return s.seed.recordBase + v.jobs.stream.queue.serial
}

// unseededTopicPrefix is the first half of the ID of a topic that was created without a seed.
const unseededTopicPrefix = "TriageMQ"

// TopicID returns the Kafka ID of a stream that is partition 0.
func (p *partition) TopicID() [16]byte {
	id := TopicID(p.queue.serial)
	if p.idPrefix != 0 {
		binary.BigEndian.PutUint64(id[:], p.idPrefix)
	}
	return id
}

// TopicID returns the Kafka ID of a topic that has a serial and was created before feature level 6.
// TopicView has the ID of any topic.
func TopicID(serial uint64) (id [16]byte) {
	binary.BigEndian.PutUint64(id[copy(id[:], unseededTopicPrefix):], serial)
	return id
}

// TopicSerial returns the serial in a topic ID. Only State.TopicName can tell whether the ID
// belongs to this cluster.
func TopicSerial(id [16]byte) uint64 { return binary.BigEndian.Uint64(id[len(unseededTopicPrefix):]) }

// encode returns the value of a snapshot field, which is empty if there is no seed.
func (p seedParts) encode() []byte {
	if p == (seedParts{}) {
		return nil
	}
	dst := record.PutUint(record.PutUint(nil, p.topicPrefix), p.producerBase)
	return record.PutUint(record.PutUint(dst, uint64(p.ordinalBase)), p.recordBase)
}

func (r *restorer) seed() {
	p := &r.s.seed
	p.topicPrefix = r.Uint(math.MaxInt64)
	p.producerBase = r.Uint(producerBaseEnd - 1)
	p.ordinalBase = uint32(r.Uint(ordinalBaseEnd - 1))
	p.recordBase = r.Uint(recordBaseEnd - 1)
	if p.topicPrefix == 0 || r.s.env.Level < feature.Level6 {
		r.Fail(record.ErrField)
	}
}
