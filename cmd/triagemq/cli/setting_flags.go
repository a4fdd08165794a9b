package cli

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm/stream"
)

// settingFlags holds the limits and the timeouts that a command line gives to a queue or a policy.
// Each flag has the name of its policy key.
type settingFlags map[string]any

// addQueueSettingFlags adds the flags for the settings that can also be queue arguments.
func addQueueSettingFlags(fs *flag.FlagSet) settingFlags {
	f := settingFlags{}
	f.add(fs, "max-length", countFrom(0), "maximum `number` of ready messages; see --overflow")
	f.add(fs, "max-length-bytes", parseByteLimit,
		"maximum total `size` of the ready messages, or of a stream, such as 500MiB")
	f.add(fs, "overflow", parseOverflow,
		"`behavior` of a full queue: drop-head, reject-publish or reject-publish-dlx; by default drop-head")
	f.add(fs, "message-ttl", millisFrom(0), "`duration` after which a waiting message is dropped or dead-lettered; for a scheduled or debounced job, it starts when the job is due")
	f.add(fs, "expires", millisFrom(1), "`duration` after which an unused queue is deleted with its messages")
	f.add(fs, "consumer-timeout", millisFrom(0), "`duration` for which a consumer may hold a message; 0 means no limit")
	return f
}

// addPolicySettingFlags adds the queue setting flags, plus flags for the policy-only keys.
func addPolicySettingFlags(fs *flag.FlagSet, operatorPolicy bool) settingFlags {
	f := addQueueSettingFlags(fs)
	f.add(fs, "late-after", millisFrom(1), "`duration` after which the findings count work as late; by default 15s")
	boolFlag(fs, "delay-queue", "declare that messages are meant to wait for their TTL; --delay-queue=false declares that they are not",
		func(is bool) { f["delay-queue"] = is })
	f.add(fs, "due-from", parseDueSource, "`header` with the time at which a message is due, such as header:eta")
	if !operatorPolicy {
		f.add(fs, "debounce", millisFrom(0),
			"`duration` for which a job with x-debounce-id waits for a later one to replace it; 0 turns this off")
		f.add(fs, "debounce-max", millisFrom(0), "longest `duration` for which --debounce can delay a series of jobs; 0 means no limit")
		f.add(fs, "max-age", parseMaxAge, "remove the messages of a stream after this `age`, such as 12h or 7d")
	}
	return f
}

func (f settingFlags) add(fs *flag.FlagSet, name string, parse func(string) (any, error), usage string) {
	fs.Func(name, usage, func(value string) (err error) {
		f[name], err = parse(value)
		return err
	})
}

// addTo adds the settings to object, which is the JSON value of the flag jsonFlagName, and returns
// the result. It puts prefix before the name of each setting.
func (f settingFlags) addTo(object json.RawMessage, jsonFlagName, prefix string) (json.RawMessage, error) {
	return schedulingFlags(f).addTo(object, jsonFlagName, prefix)
}

// millisFrom returns a parser that converts a duration to milliseconds.
func millisFrom(leastMillis int64) func(string) (any, error) {
	return func(value string) (any, error) {
		d, err := phrase.ParseDuration(value)
		if err != nil || d.Milliseconds() < leastMillis || d%time.Millisecond != 0 {
			return nil, fmt.Errorf("expected a duration of at least %dms, such as 30s, 5m or 7d", leastMillis)
		}
		return d.Milliseconds(), nil
	}
}

func parseByteLimit(value string) (any, error) { return parseSize(value) }

func parseOverflow(value string) (any, error) {
	if !slices.Contains([]string{"drop-head", "reject-publish", "reject-publish-dlx"}, value) {
		return nil, errors.New("expected drop-head, reject-publish or reject-publish-dlx")
	}
	return value, nil
}

func parseDueSource(value string) (any, error) {
	if name, isHeader := strings.CutPrefix(value, "header:"); !isHeader || name == "" {
		return nil, errors.New("expected header:NAME, such as header:eta")
	}
	return value, nil
}

// parseMaxAge returns an age in the format of streams, whose unit for days is D.
func parseMaxAge(value string) (any, error) {
	age := strings.Replace(value, "d", "D", 1)
	if _, ok := stream.ParseAge(age); !ok {
		return nil, errors.New("expected a positive whole number followed by one unit, such as 12h, 7D or 1Y")
	}
	return age, nil
}
