package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/suggest"
)

// filterFlags selects messages. A message must match all flags that are set.
type filterFlags struct {
	vhost string
	query url.Values // query parameters for the API
}

func addFilterFlags(fs *flag.FlagSet) *filterFlags {
	f := &filterFlags{query: url.Values{}}
	addVHostFlag(fs, &f.vhost)
	textFlag := func(name, parameter, usage string) {
		fs.Func(name, usage, func(value string) error {
			if value == "" {
				return fmt.Errorf("must not be empty")
			}
			f.query.Set(parameter, value)
			return nil
		})
	}
	choiceFlag := func(name, usage string, choices ...string) {
		fs.Func(name, usage, func(value string) error {
			if !slices.Contains(choices, value) {
				return fmt.Errorf("expected one of %s%s", strings.Join(choices, ", "), suggest.DidYouMean(value, choices))
			}
			f.query.Set(name, value)
			return nil
		})
	}
	timeFlag := func(name, age, moment, usage string) {
		fs.Func(name, usage, func(value string) error {
			f.query.Del(age)
			f.query.Del(moment)
			// Send an age as it is, so that the node's clock applies instead of this machine's.
			if ago, err := phrase.ParseDuration(value); err == nil && ago > 0 {
				f.query.Set(age, strconv.FormatFloat(ago.Seconds(), 'f', -1, 64))
				return nil
			}
			at, err := parseTime(value, time.Now())
			f.query.Set(moment, at.UTC().Format(time.RFC3339))
			return err
		})
	}
	numberFlag := func(name string, limit uint64, usage string) {
		fs.Func(name, usage, func(value string) error {
			if n, err := strconv.ParseUint(value, 10, 64); err != nil || n > limit {
				return fmt.Errorf("expected a number from 0 to %d", limit)
			}
			f.query.Set(name, value)
			return nil
		})
	}
	fs.Func("header", "match messages with this header, as `NAME=VALUE`; can be repeated", func(value string) error {
		if name, _, ok := strings.Cut(value, "="); !ok || name == "" {
			return fmt.Errorf("expected NAME=VALUE")
		}
		f.query.Add("header", value)
		return nil
	})
	fs.Func("id", "match the message with this `id`, as shown by message list; can be repeated", func(value string) error {
		if value == "" {
			return fmt.Errorf("must not be empty")
		}
		f.query.Add("id", value)
		return nil
	})
	choiceFlag("state", "match messages in this `state`: ready, unacked, retrying, scheduled, dead or postponed",
		"ready", "unacked", "retrying", "scheduled", "dead", "delayed", "postponed")
	textFlag("bound-for", "bound_for", "match retrying and scheduled messages that will go to this `queue`")
	textFlag("body", "body", "match messages whose body contains this `text`")
	textFlag("message-id", "message_id", "match messages with this message `id` property")
	textFlag("correlation-id", "correlation_id", "match messages with this correlation `id`")
	textFlag("routing-key", "routing_key", "match messages with this routing `key`")
	textFlag("died-in", "died_in", "match dead letters that failed in this `queue`")
	choiceFlag("reason", "match dead letters with this `reason`: rejected, delivery_limit, expired or maxlen",
		"rejected", "delivery_limit", "expired", "maxlen")
	textFlag("failure", "failure", "match dead letters whose error message contains this `text`; # matches any number")
	fs.Func("failure-is", "match the dead letters of the group with this `error`, as shown by dead list; '' for those without one", func(value string) error {
		f.query.Set("failure_is", value)
		return nil
	})
	timeFlag("older", "min_age", "until", "match messages enqueued or dead-lettered before this `time`: 15m (ago), 12:00 or 2026-12-24T12:00:00Z")
	timeFlag("newer", "max_age", "since", "match messages enqueued or dead-lettered after this `time`: 2h (ago), 12:00 or 2026-12-24T12:00:00Z")
	numberFlag("priority", math.MaxUint8, "match messages with this `priority`")
	numberFlag("failures", math.MaxUint32, "match messages that failed at least this `number` of times in the queue")
	return f
}

// addKeyFlag adds --key, for the commands that read one queue. They must call checkKeyFlag.
func (f *filterFlags) addKeyFlag(fs *flag.FlagSet) {
	fs.Func("key", "match messages with this fair-share `key`, as \"triagemq queue keys\" shows it; see also --routing-key", func(value string) error {
		if value == "" {
			return errors.New("must not be empty")
		}
		f.query.Set("key", value)
		return nil
	})
}

// pointToFind adds the command that searches all queues to the error for a missing QUEUE, if the
// flags name a job by its ID. It returns any other error unchanged.
func (f *filterFlags) pointToFind(err error, connection string) error {
	id := cmp.Or(f.query.Get("message_id"), f.query.Get("correlation_id"), f.query.Get("id"))
	if id == "" || !strings.HasPrefix(err.Error(), "QUEUE is missing") {
		return err
	}
	return fmt.Errorf("%w. To search all queues, run: %s", err, pasteable("job find", id, vhostSuffix(f.vhost)+connection))
}

// checkKeyFlag returns an error if --key is given for a queue without keys. An older node may
// ignore the filter, and a deletion would then match every message.
func (f *filterFlags) checkKeyFlag(ctx context.Context, c *api.Client, queue string) error {
	if !f.query.Has("key") {
		return nil
	}
	var q queueInfo
	switch err := c.Get(ctx, api.Path("queues", f.vhost, queue)+"?columns=name,scheduling", &q); {
	case isNotFound(err):
		return f.noSuchQueue(ctx, c, queue)
	case err != nil:
		return err
	case q.Scheduling == nil || q.Scheduling.KeyFrom == "":
		return api.Refusal("bad_request", "--key: queue %q has no keys; to match the routing key, use --routing-key", queue)
	}
	return nil
}

// checkNames returns an error if --died-in or one of the given queues names a queue that does not
// exist. Commands call it when nothing matches, so that a misspelled name does not look like an
// empty result.
func (f *filterFlags) checkNames(ctx context.Context, c *api.Client, queues ...string) error {
	diedIn := f.query.Get("died_in")
	if diedIn != "" {
		queues = append(slices.Clip(queues), diedIn)
	}
	for _, name := range queues {
		// The broker creates its own queues when it first needs them.
		if name == deadQueue || name == "triagemq.deleted" {
			continue
		}
		var respErr *api.ResponseError
		if err := c.Get(ctx, api.Path("queues", f.vhost, name)+"?columns=name", new(struct{})); !errors.As(err, &respErr) || respErr.Status != http.StatusNotFound {
			continue
		}
		// The dead letters of a queue can outlive it.
		if name == diedIn {
			if list, err := fetchDead(ctx, c, f.vhost, url.Values{"died_in": {name}}); err != nil || len(list.groups) > 0 {
				continue
			}
		}
		return f.noSuchQueue(ctx, c, name)
	}
	return nil
}

func (f *filterFlags) noSuchQueue(ctx context.Context, c *api.Client, name string) error {
	var queues []struct{ Name string }
	_ = c.Get(ctx, api.Path("queues", f.vhost)+"?columns=name", &queues) // only for the suggestion
	var names []string
	for _, q := range queues {
		names = append(names, q.Name)
	}
	return api.Refusal("not_found", "no queue %q in virtual host %q%s", name, f.vhost, suggest.DidYouMean(name, names))
}

// parseTime parses an RFC 3339 time in the past, or a time of day such as "12:00", which means its
// most recent occurrence.
func parseTime(text string, now time.Time) (time.Time, error) {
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
	return time.Time{}, errors.New("expected an age such as 90s, 12h or 7d, or a past time such as 12:00 or 2026-12-24T12:00:00Z")
}
