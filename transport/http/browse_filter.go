package http

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
)

// filterParameters are the query's parameters that say which messages are meant. Each may be given once, but for header.
var filterParameters = map[string]func(f *browse.Filter, value string) error{
	"state": func(f *browse.Filter, value string) error {
		f.State = browse.State(value)
		if !slices.Contains([]browse.State{browse.Ready, browse.Delayed, browse.Unacked}, f.State) {
			return fmt.Errorf("want ready, delayed or unacked")
		}
		return nil
	},
	"header": func(f *browse.Filter, value string) error {
		name, want, ok := strings.Cut(value, "=")
		if !ok || name == "" {
			return fmt.Errorf("want NAME=VALUE")
		}
		f.Headers = append(f.Headers, browse.Header{Name: name, Value: want})
		return nil
	},
	"id": func(f *browse.Filter, value string) (err error) {
		f.ID, err = messageIDOf(value)
		return err
	},
	"body":           textFilter(func(f *browse.Filter) *string { return &f.Body }),
	"message_id":     textFilter(func(f *browse.Filter) *string { return &f.MessageID }),
	"correlation_id": textFilter(func(f *browse.Filter) *string { return &f.CorrelationID }),
	"routing_key":    textFilter(func(f *browse.Filter) *string { return &f.RoutingKey }),
	"died_in":        textFilter(func(f *browse.Filter) *string { return &f.Death.Queue }),
	"reason":         textFilter(func(f *browse.Filter) *string { return &f.Death.Reason }),
	"failure":        textFilter(func(f *browse.Filter) *string { return &f.Death.Failure }),
	"priority": func(f *browse.Filter, value string) error {
		n, err := wholeNumber(value, math.MaxUint8)
		priority := uint8(n)
		f.Priority = &priority
		return err
	},
	"failure_is": func(f *browse.Filter, value string) error {
		f.FailureIs = &value
		return nil
	},
	"failures": func(f *browse.Filter, value string) error {
		n, err := wholeNumber(value, math.MaxUint32)
		f.Failures = uint32(n)
		return err
	},
	"min_age": ageFilter(func(f *browse.Filter) *int64 { return &f.AgeMinMillis }),
	"max_age": ageFilter(func(f *browse.Filter) *int64 { return &f.AgeMaxMillis }),
	"until":   timeFilter(func(f *browse.Filter) *int64 { return &f.AgeMinMillis }),
	"since":   timeFilter(func(f *browse.Filter) *int64 { return &f.AgeMaxMillis }),
	"up_to": func(f *browse.Filter, value string) (err error) {
		f.UpToIndex, err = wholeNumber(value, math.MaxInt64)
		return err
	},
}

func textFilter(field func(f *browse.Filter) *string) func(f *browse.Filter, value string) error {
	return func(f *browse.Filter, value string) error {
		*field(f) = value
		if value == "" {
			return fmt.Errorf("want a text that is not empty")
		}
		return nil
	}
}

// ageFilter reads seconds.
func ageFilter(field func(f *browse.Filter) *int64) func(f *browse.Filter, value string) error {
	return func(f *browse.Filter, value string) error {
		seconds, err := strconv.ParseFloat(value, 64)
		if err != nil || !(seconds > 0 && seconds < math.MaxInt64/1e6) {
			return fmt.Errorf("want seconds")
		}
		return setOnce(field(f), int64(math.Ceil(seconds*1000)))
	}
}

// timeFilter reads a time, which stays where it is however often somebody asks.
func timeFilter(field func(f *browse.Filter) *int64) func(f *browse.Filter, value string) error {
	return func(f *browse.Filter, value string) error {
		at, err := time.Parse(time.RFC3339, value)
		if err != nil {
			return fmt.Errorf("want a time like 2026-12-24T12:00:00Z")
		}
		if f.AsOfMillis == 0 {
			f.AsOfMillis = time.Now().UnixMilli()
		}
		age := f.AsOfMillis - at.UnixMilli()
		if age <= 0 {
			return fmt.Errorf("want a time that has passed")
		}
		return setOnce(field(f), age)
	}
}

func setOnce(field *int64, value int64) error {
	if *field != 0 {
		return fmt.Errorf("want either since or max_age, and either until or min_age")
	}
	*field = value
	return nil
}

func wholeNumber(value string, most uint64) (uint64, error) {
	n, err := strconv.ParseUint(value, 10, 64)
	if err != nil || n > most {
		return 0, fmt.Errorf("want a number from 0 to %d", most)
	}
	return n, nil
}

// filterOf reads the filter of a query whose other parameters are known. A name that nobody knows is refused: whoever misspells one must not meet all messages.
func filterOf(query url.Values, others ...string) (browse.Filter, error) {
	return filterFrom(browse.Filter{}, query, others...)
}

// filterFrom is like filterOf, and starts from the values in defaults.
func filterFrom(defaults browse.Filter, query url.Values, others ...string) (f browse.Filter, err error) {
	f = defaults
	for name, values := range query {
		set := filterParameters[name]
		if set == nil {
			if !slices.Contains(others, name) {
				return f, badRequest("unknown parameter " + strconv.Quote(name))
			}
			continue
		}
		if len(values) > 1 && name != "header" {
			return f, badRequest(name + " is given twice")
		}
		for _, value := range values {
			if err := set(&f, value); err != nil {
				return f, badRequest(fmt.Sprintf("%s=%s: %v", name, value, err))
			}
		}
	}
	return f, nil
}
