package http

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm/command"
)

// These limits bound the cost of a filter, which is compared with every message of a queue.
const (
	filterHeadersMax   = 32
	filterTextBytesMax = 4 << 10 // for parameters without a lower limit
)

// filterSetters maps each query parameter of a message filter to the function that parses it. Only
// "header" and "id" may be given more than once.
var filterSetters = map[string]func(f *browse.Filter, value string) error{
	"state": func(f *browse.Filter, value string) error {
		switch value {
		case "ready", "delayed", "unacked":
			f.State = browse.State(value)
		case "retrying", "scheduled", "dead", "postponed":
			f.JobState = browse.JobState(value)
		default:
			return expectedOneOf(value, "ready", "unacked", "retrying", "scheduled", "dead", "delayed", "postponed")
		}
		return nil
	},
	"header": func(f *browse.Filter, value string) error {
		name, want, ok := strings.Cut(value, "=")
		switch {
		case !ok || name == "":
			return errors.New("expected NAME=VALUE")
		case len(name) > command.ShortStringBytesMax:
			return fmt.Errorf("a header name can be at most %d bytes long", command.ShortStringBytesMax)
		case len(f.Headers) == filterHeadersMax:
			return fmt.Errorf("a filter can have at most %d headers", filterHeadersMax)
		}
		f.Headers = append(f.Headers, browse.Header{Name: name, Value: want})
		return nil
	},
	"id": func(f *browse.Filter, value string) error {
		id, err := parseMessageID(value)
		if err == nil && !f.AddID(id) {
			return fmt.Errorf("a filter can have at most %d IDs", browse.IDsMax)
		}
		return err
	},
	"body":           textFilter(filterTextBytesMax, func(f *browse.Filter) *string { return &f.Body }),
	"message_id":     textFilter(command.ShortStringBytesMax, func(f *browse.Filter) *string { return &f.MessageID }),
	"correlation_id": textFilter(command.ShortStringBytesMax, func(f *browse.Filter) *string { return &f.CorrelationID }),
	"routing_key":    textFilter(command.ShortStringBytesMax, func(f *browse.Filter) *string { return &f.RoutingKey }),
	"died_in":        textFilter(command.ShortStringBytesMax, func(f *browse.Filter) *string { return &f.Death.Queue }),
	"bound_for":      textFilter(command.ShortStringBytesMax, func(f *browse.Filter) *string { return &f.BoundFor }),
	"failure":        textFilter(command.FailureReasonBytesMax, func(f *browse.Filter) *string { return &f.Death.Failure }),
	"reason": func(f *browse.Filter, value string) error {
		if f.Death.Reason = value; !slices.Contains(browse.Reasons(), value) {
			return expectedOneOf(value, browse.Reasons()...)
		}
		return nil
	},
	"priority": func(f *browse.Filter, value string) error {
		n, err := parseUint(value, math.MaxUint8)
		priority := uint8(n)
		f.Priority = &priority
		return err
	},
	"key": func(f *browse.Filter, value string) error {
		key := append([]byte{}, value...) // never nil, which JSON would turn into no filter
		f.Key = &key
		return nil
	},
	"failure_is": func(f *browse.Filter, value string) error {
		f.FailureIs = &value
		return checkLength(value, command.FailureReasonBytesMax)
	},
	"failures": func(f *browse.Filter, value string) error {
		n, err := parseUint(value, math.MaxUint32)
		f.Failures = uint32(n)
		return err
	},
	"min_age": ageFilter(func(f *browse.Filter) *int64 { return &f.AgeMinMillis }),
	"max_age": ageFilter(func(f *browse.Filter) *int64 { return &f.AgeMaxMillis }),
	"until":   timeFilter(func(f *browse.Filter) *int64 { return &f.AgeMinMillis }),
	"since":   timeFilter(func(f *browse.Filter) *int64 { return &f.AgeMaxMillis }),
	"up_to": func(f *browse.Filter, value string) (err error) {
		f.UpToIndex, err = parseUint(value, math.MaxInt64)
		return err
	},
}

// expectedOneOf returns the error for a value that is not among the known ones.
func expectedOneOf(value string, known ...string) error {
	expected := "expected one of " + strings.Join(known, ", ")
	if i := slices.IndexFunc(known, func(k string) bool { return resembles(value, k) }); i >= 0 {
		return fmt.Errorf("%s; did you mean %q?", expected, known[i])
	}
	return errors.New(expected)
}

func textFilter(bytesMax int, field func(f *browse.Filter) *string) func(f *browse.Filter, value string) error {
	return func(f *browse.Filter, value string) error {
		*field(f) = value
		if value == "" {
			return errors.New("the value must not be empty")
		}
		return checkLength(value, bytesMax)
	}
}

func checkLength(value string, bytesMax int) error {
	if len(value) > bytesMax {
		return fmt.Errorf("the value can be at most %d bytes long", bytesMax)
	}
	return nil
}

// ageFilter returns a setter that parses an age in seconds.
func ageFilter(field func(f *browse.Filter) *int64) func(f *browse.Filter, value string) error {
	return func(f *browse.Filter, value string) error {
		seconds, err := strconv.ParseFloat(value, 64)
		if err != nil || !(seconds > 0 && seconds < math.MaxInt64/1e6) {
			return errors.New("expected a positive number of seconds")
		}
		return setOnce(field(f), int64(math.Ceil(seconds*1000)))
	}
}

// timeFilter returns a setter that parses an absolute time. Unlike an age, a time selects the same
// messages when the request is repeated.
func timeFilter(field func(f *browse.Filter) *int64) func(f *browse.Filter, value string) error {
	return func(f *browse.Filter, value string) error {
		at, err := parseTime(value)
		if err != nil {
			return err
		}
		if f.AsOfMillis == 0 {
			f.AsOfMillis = time.Now().UnixMilli()
		}
		age := f.AsOfMillis - at.UnixMilli()
		if age <= 0 {
			return errors.New("expected a time in the past")
		}
		return setOnce(field(f), age)
	}
}

func parseTime(value string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, value)
	if err != nil {
		return at, errors.New("expected a time such as 2026-12-24T12:00:00Z")
	}
	return at, nil
}

func setOnce(field *int64, value int64) error {
	if *field != 0 {
		return errors.New("since cannot be combined with max_age, nor until with min_age")
	}
	*field = value
	return nil
}

func parseUint(value string, limit uint64) (uint64, error) {
	n, err := strconv.ParseUint(value, 10, 64)
	if err != nil || n > limit {
		return 0, fmt.Errorf("expected a number from 0 to %d", limit)
	}
	return n, nil
}

// filterParam is the filter of a route that selects messages.
var filterParam = &messageFilter{filterSetters}

// messageFilter is a route parameter that is read from several query parameters.
type messageFilter struct {
	setters map[string]func(f *browse.Filter, value string) error
}

func (p *messageFilter) names() []string { return slices.Sorted(maps.Keys(p.setters)) }

// parsedFilter is a filter with the query that it came from. A repeated move parses the query
// again, relative to the time of the first request.
type parsedFilter struct {
	browse.Filter
	query url.Values
}

func (p *messageFilter) parse(query url.Values) (any, error) {
	f, err := p.read(browse.Filter{}, query)
	return parsedFilter{f, query}, err
}

// get returns the filter of a request.
func (p *messageFilter) get(r *request) browse.Filter { return p.parsed(r).Filter }

func (p *messageFilter) parsed(r *request) parsedFilter {
	parsed, _ := r.params[p].(parsedFilter)
	return parsed
}

// read adds the filter parameters of a query to f.
func (p *messageFilter) read(f browse.Filter, query url.Values) (browse.Filter, error) {
	for _, name := range p.names() {
		if len(query[name]) > 1 && name != "header" && name != "id" {
			return f, badRequest(name + " is given more than once")
		}
		for _, value := range query[name] {
			if err := cmp.Or(p.setters[name](&f, value), checkLength(value, filterTextBytesMax)); err != nil {
				return f, invalidParam(name, value, err)
			}
		}
	}
	return f, nil
}
