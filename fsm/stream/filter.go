package stream

import "github.com/triagemq/triagemq/fsm/content"

// These are the names that AMQP clients use with streams.
const (
	// ArgOffset is the consumer argument that says where to start, and the header of a delivery.
	ArgOffset = "x-stream-offset"
	// ArgConsumerName is the consumer argument that names a stored offset.
	ArgConsumerName = "x-stream-consumer-name"
	// ArgPartition is the consumer argument that chooses a partition of a topic.
	ArgPartition = "x-stream-partition"
	// ArgFilter is the consumer argument that lists the filter values to deliver.
	ArgFilter = "x-stream-filter"
	// ArgMatchUnfiltered is the consumer argument that adds the messages without a filter value.
	ArgMatchUnfiltered = "x-stream-match-unfiltered"
	// HeaderFilterValue is the header in which a publisher sets a message's filter value.
	HeaderFilterValue = "x-stream-filter-value"
)

// Filter selects messages by their HeaderFilterValue. The zero value selects all messages.
type Filter struct {
	values     map[string]bool
	unfiltered bool
}

// NewFilter returns a filter for some values. With unfiltered, it also selects the messages that
// have no filter value. Without any values, it selects all messages.
func NewFilter(values []string, unfiltered bool) Filter {
	f := Filter{values: make(map[string]bool, len(values)), unfiltered: unfiltered}
	for _, v := range values {
		f.values[v] = true
	}
	return f
}

// FilterOf returns the filter in a consumer's arguments. If an argument has the wrong type, invalid
// is its name.
func FilterOf(arguments content.Table) (f Filter, invalid string) {
	var values []string
	if v, given := arguments.Get(ArgFilter); given {
		list, isArray := v.(content.Array)
		if !isArray {
			list = content.Array{v}
		}
		for _, element := range list {
			text, ok := element.(string)
			if !ok {
				return Filter{}, ArgFilter
			}
			values = append(values, text)
		}
	}
	v, given := arguments.Get(ArgMatchUnfiltered)
	unfiltered, ok := v.(bool)
	if given && !ok {
		return Filter{}, ArgMatchUnfiltered
	}
	return NewFilter(values, unfiltered), ""
}

// Matches reports whether the filter selects a message with these encoded properties.
func (f Filter) Matches(properties []byte) bool {
	if len(f.values) == 0 {
		return true
	}
	found, _ := content.Scan(properties) // Invalid properties have no filter value.
	if v, ok := content.Find(found.Headers, HeaderFilterValue); ok {
		if text, ok := v.Text(); ok {
			return f.values[string(text)]
		}
	}
	return f.unfiltered
}
