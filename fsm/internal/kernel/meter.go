package kernel

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// Category is a part of a virtual host's metadata, which is everything that is not a message.
type Category uint8

// These are the categories. Consumers and the ones after it grow when clients publish and consume.
const (
	Queues Category = iota
	Partitions
	Exchanges
	Bindings
	Policies
	Parameters
	Schedules
	Feeds

	Consumers
	Groups
	Offsets
	Producers
	DeduplicationIDs
	Batches
	Transactions
	Checkpoints

	CategoryCount
)

// String returns the name of a category, which is part of the management API.
func (c Category) String() string {
	return [CategoryCount]string{
		"queues", "partitions", "exchanges", "bindings", "policies", "parameters", "schedules", "feeds",
		"consumers", "groups", "offsets", "producers", "deduplication_ids", "batches", "transactions",
		"checkpoints",
	}[c]
}

// Consumers and each category after it have a reserve, which they may use even if others have
// filled the quota. A virtual host with too many bindings can therefore still publish and consume.
// The reserves together are about as large as the quota. Their size must not change when a category
// is added, because released feature levels depend on it.
const (
	reserveDivisor  = 7
	reserveBytesMin = 64 << 10
)

// MetadataUsage is the estimated memory of a virtual host's metadata in bytes, by Category.
type MetadataUsage [CategoryCount]int64

// Total returns the sum of all categories.
func (u *MetadataUsage) Total() (bytes int64) {
	for _, part := range u {
		bytes += part
	}
	return bytes
}

// Largest returns the categories that take any memory, largest first.
func (u *MetadataUsage) Largest() (categories []Category) {
	for c := range CategoryCount {
		if u[c] > 0 {
			categories = append(categories, c)
		}
	}
	slices.SortStableFunc(categories, func(a, b Category) int { return cmp.Compare(u[b], u[a]) })
	return categories
}

// Meter adds up the memory of a virtual host's metadata, and enforces max-metadata-bytes.
//
// The owner of each kind of object estimates the memory from replicated fields and constants, never
// from the sizes of Go types. Estimates decide which commands are refused, so changing one requires
// a new feature level.
type Meter struct {
	Usage MetadataUsage // derived

	vhost    string
	quota    *int64 // or command.NoLimit
	diverged *bool
}

// NewMeter returns an empty meter. It keeps the pointers, so later changes apply. Nothing is
// refused while diverged is set, because an offline recovery cannot know what the cluster refused.
func NewMeter(vhost string, quota *int64, diverged *bool) Meter {
	return Meter{vhost: vhost, quota: quota, diverged: diverged}
}

// Tally receives the estimates of objects when the meters are computed from scratch.
// (*Meter).Add is one.
type Tally func(m *Meter, c Category, bytes int)

// Add adds to the usage of a category. bytes may be negative.
func (m *Meter) Add(c Category, bytes int) { m.Usage[c] += int64(bytes) }

// Room returns by how much a category may grow, but at most atMost.
func (m *Meter) Room(c Category, atMost int) int {
	if *m.quota == command.NoLimit || *m.diverged {
		return atMost
	}
	room := max(*m.quota-m.Usage.Total(), 0)
	if c >= Consumers {
		room = max(room, m.reserveBytes()-m.Usage[c])
	}
	return int(min(room, int64(atMost)))
}

func (m *Meter) reserveBytes() int64 { return max(*m.quota/reserveDivisor, reserveBytesMin) }

// ExceedsReserve reports whether a category takes room that others could use.
func (m *Meter) ExceedsReserve(c Category) bool {
	return *m.quota != command.NoLimit && m.Usage[c] > m.reserveBytes()
}

// Check refuses growth for which there is no room. It allows a change that adds nothing, even
// above the quota.
func (m *Meter) Check(c Category, growthBytes int) *Refusal {
	if m.Room(c, growthBytes) == growthBytes {
		return nil
	}
	r := RefuseAtQuota(command.QuotaMetadataBytes, *m.quota,
		"vhost '%s' has %d bytes of metadata, mainly %s, and cannot take %d more",
		m.vhost, m.Usage.Total(), m.Usage.Largest()[0], growthBytes)
	if c >= Consumers {
		r.Text += ", and the reserve for " + c.String() + " is used up"
	}
	return r
}

// DecodedBytes estimates the memory of a decoded table, or of one of its values.
func DecodedBytes(value any) (bytes int) {
	const fieldBytes, valueBytes = 40, 24
	switch value := value.(type) {
	case content.Table:
		for _, f := range value {
			bytes += fieldBytes + len(f.Name) + DecodedBytes(f.Value)
		}
	case content.Array:
		for _, element := range value {
			bytes += DecodedBytes(element)
		}
	case string:
		bytes = len(value)
	case []byte:
		bytes = len(value)
	}
	return valueBytes + bytes
}
