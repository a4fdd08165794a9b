package cli

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// filterFlags say which messages a command is about: those that all flags fit.
type filterFlags struct {
	vhost string
	query url.Values // as the API takes it
}

func addFilter(fs *flag.FlagSet) *filterFlags {
	f := &filterFlags{query: url.Values{}}
	addVHost(fs, &f.vhost)
	text := func(name, parameter, usage string) {
		fs.Func(name, usage, func(value string) error {
			if value == "" {
				return fmt.Errorf("want a text that is not empty")
			}
			f.query.Set(parameter, value)
			return nil
		})
	}
	came := func(name, age, moment, usage string) {
		fs.Func(name, usage, func(value string) error {
			f.query.Del(age)
			f.query.Del(moment)
			if ago, err := time.ParseDuration(value); err == nil && ago > 0 { // by the node's clock, not by this machine's
				f.query.Set(age, strconv.FormatFloat(ago.Seconds(), 'f', -1, 64))
				return nil
			}
			at, err := momentOf(value, time.Now())
			f.query.Set(moment, at.UTC().Format(time.RFC3339))
			return err
		})
	}
	number := func(name string, most uint64, usage string) {
		fs.Func(name, usage, func(value string) error {
			if n, err := strconv.ParseUint(value, 10, 64); err != nil || n > most {
				return fmt.Errorf("want a number from 0 to %d", most)
			}
			f.query.Set(name, value)
			return nil
		})
	}
	fs.Func("header", "only messages with this header, `NAME=VALUE`; may be given several times", func(value string) error {
		if name, _, ok := strings.Cut(value, "="); !ok || name == "" {
			return fmt.Errorf("want NAME=VALUE")
		}
		f.query.Add("header", value)
		return nil
	})
	text("id", "id", "only the message with this `id`, as lists have it")
	text("body", "body", "only those whose body has this `text`")
	text("message-id", "message_id", "only those with this message `id`")
	text("correlation-id", "correlation_id", "only those with this correlation `id`")
	text("routing-key", "routing_key", "only those with this routing `key`")
	text("died-in", "died_in", "only dead letters that failed in this `queue`")
	text("reason", "reason", "only dead letters of this `reason`: rejected, delivery_limit, expired or maxlen")
	text("failure", "failure", "only dead letters whose consumer said something with this `text`; # stands for any number")
	came("older", "min_age", "until", "only those that came to the queue, or died, before this `time`: 15m (ago), 12:00 or 2026-12-24T12:00:00Z")
	came("newer", "max_age", "since", "only those that came to the queue, or died, after this `time`: 2h (ago), 12:00 or 2026-12-24T12:00:00Z")
	number("priority", math.MaxUint8, "only those of this `priority`")
	number("failures", math.MaxUint32, "only those that failed at least this `number` of times in the queue")
	return f
}

// momentOf reads a time of day, which is when that was last, or a time.
func momentOf(text string, now time.Time) (time.Time, error) {
	if clock, err := time.Parse("15:04", text); err == nil {
		at := time.Date(now.Year(), now.Month(), now.Day(), clock.Hour(), clock.Minute(), 0, 0, now.Location())
		if at.After(now) {
			at = at.AddDate(0, 0, -1)
		}
		return at, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil && at.Before(now) {
		return at, nil
	}
	return time.Time{}, errors.New("want how long ago, like 90s, 15m or 12h, or a time that has passed, like 12:00 or 2026-12-24T12:00:00Z")
}

func addVHost(fs *flag.FlagSet, vhost *string) {
	*vhost = "/"
	fs.Var((*vhostName)(vhost), "vhost", "`name` of the virtual host")
}

// vhostFlag is what a command that is printed needs behind it to mean a virtual host.
func vhostFlag(vhost string) string {
	if vhost == "/" {
		return ""
	}
	return " --vhost " + shellWord(vhost)
}

// vhostName is the value of a flag that is never empty: a path without it would be that of another thing.
type vhostName string

func (n *vhostName) String() string { return string(*n) }

func (n *vhostName) Set(value string) error {
	if value == "" {
		return errors.New("want a name, such as /")
	}
	*n = vhostName(value)
	return nil
}
