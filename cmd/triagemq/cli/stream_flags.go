package cli

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/client"
)

// positionHelp explains the flags that select a position in a stream.
const positionHelp = "A position is first, last, next, an offset such as 1500, -10 for the tenth message from the end, " +
	"an age such as 2h or 7d, or a time such as 12:00 or 2026-12-24T12:00:00Z."

// position is a flag.Value for a place in a stream. At most one of its fields is set.
type position struct {
	offset string // first, last, next or an integer, as the API accepts them
	time   time.Time
}

func (p *position) isSet() bool { return *p != position{} }

// String implements flag.Value.
func (p *position) String() string {
	if p.time.IsZero() {
		return p.offset
	}
	return p.time.UTC().Format(time.RFC3339Nano)
}

// Set implements flag.Value.
func (p *position) Set(text string) error {
	*p = position{}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		p.offset = fmt.Sprint(n)
		return nil
	}
	if text == "first" || text == "last" || text == "next" {
		p.offset = text
		return nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if age, ok := parseAge(text); ok {
		at = time.Now().Add(-age)
	} else if err != nil {
		if at, err = parseTime(text, time.Now()); err != nil {
			return errors.New("expected first, last, next, an offset, an age such as 2h or 7d, or a time such as 12:00 or 2026-12-24T12:00:00Z")
		}
	}
	p.time = time.UnixMilli(max(at.UnixMilli(), 0))
	return nil
}

// parseAge parses a positive duration.
func parseAge(text string) (age time.Duration, ok bool) {
	age, err := phrase.ParseDuration(text)
	return age, err == nil && age > 0
}

// addTo adds the position to the fields of an API request, under one of two names.
func (p *position) addTo(fields map[string]any, offsetName, timeName string) {
	switch n, err := strconv.ParseInt(p.offset, 10, 64); {
	case err == nil:
		fields[offsetName] = n
	case p.offset != "":
		fields[offsetName] = p.offset
	case p.isSet():
		fields[timeName] = p.String()
	}
}

// forClient converts the position for a reader of a stream that has the given state.
func (p *position) forClient(state client.StreamState) client.Position {
	switch n, err := strconv.ParseInt(p.offset, 10, 64); {
	case err == nil && n < 0:
		return client.FromOffset(uint64(max(int64(state.Next)+n, 0)))
	case err == nil:
		return client.FromOffset(uint64(n))
	case p.offset == "first":
		return client.FromFirst()
	case p.offset == "last":
		return client.FromLast()
	case !p.time.IsZero():
		return client.FromTime(p.time)
	}
	return client.FromNext()
}

// streamRange selects messages of a stream.
type streamRange struct {
	from, until position
	filter      []string
}

func addRangeFlags(fs *flag.FlagSet, fromUsage string) *streamRange {
	r := &streamRange{}
	fs.Var(&r.from, "from", fromUsage)
	fs.Func("until", "stop before this `offset`, age or time; by default at the end of the stream", func(value string) error {
		if err := r.until.Set(value); err != nil || r.until.offset != "" && strings.Trim(r.until.offset, "0123456789") != "" {
			return errors.New("expected an offset, an age such as 2h or 7d, or a time such as 12:00 or 2026-12-24T12:00:00Z")
		}
		return nil
	})
	addFilterValueFlag(fs, &r.filter)
	return r
}

// bounds returns the API parameters for the start and the end of the range.
func (r *streamRange) bounds() map[string]any {
	fields := map[string]any{}
	r.from.addTo(fields, "offset", "since")
	r.until.addTo(fields, "end_offset", "until")
	return fields
}

func addFilterValueFlag(fs *flag.FlagSet, values *[]string) {
	nonEmptyFlag(fs, "filter", "select the messages of a stream whose header x-stream-filter-value has this `value`; can be repeated", func(value string) {
		*values = append(*values, value)
	})
}

// nonEmptyFlag adds a flag that refuses an empty value, which is usually an unset shell variable.
func nonEmptyFlag(fs *flag.FlagSet, name, usage string, set func(value string)) {
	fs.Func(name, usage, func(value string) error {
		if value == "" {
			return errors.New("must not be empty")
		}
		set(value)
		return nil
	})
}

var sizePattern = regexp.MustCompile(`^([1-9]\d*)(?:([kKMGT])(i?))?B?$`)

const sizePrefixes = "KMGT"

// parseSize parses a positive number of bytes with an optional unit, such as MB or GiB.
func parseSize(text string) (bytes int64, err error) {
	invalid := errors.New("expected a size such as 500MiB or 20GB")
	found := sizePattern.FindStringSubmatch(text)
	if found == nil {
		return 0, invalid
	}
	unit := 1.0
	if prefix := strings.ToUpper(found[2]); prefix != "" {
		unit = math.Pow(map[string]float64{"": 1000, "i": 1024}[found[3]], float64(strings.Index(sizePrefixes, prefix)+1))
	}
	if bytes, err = strconv.ParseInt(found[1], 10, 64); err != nil || bytes > math.MaxInt64/int64(unit) {
		return 0, invalid
	}
	return bytes * int64(unit), nil
}

// rangeDetails explains the edge cases of addRangeFlags.
const rangeDetails = "An age or a time selects the first message that was appended from then on. An age is measured " +
	"with this machine's clock. --until excludes the message at its position. If the stream has " +
	"several partitions, the command covers all of them unless you pass --partition. A numbered " +
	"offset then needs that flag."

// partitionDetails explains --partition for the commands that change stored offsets.
const partitionDetails = "If a stream has several partitions, the command covers all of them unless you pass --partition. " +
	"A numbered offset then needs that flag. An age is measured with this machine's clock."
