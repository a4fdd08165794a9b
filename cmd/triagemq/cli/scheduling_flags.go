package cli

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/suggest"
)

// schedulingFlags holds the keys and limits that a command line sets, under their policy names and
// with the JSON types that the broker expects.
type schedulingFlags map[string]any

const schedulingHelp = "With --key-from, each message has a key, such as its tenant, and the keys share the consumers fairly. The " +
	"other --key flags apply to each key, and --concurrency and --rate apply to the whole queue. Limits count the " +
	"deliveries to all consumers on all nodes."

func addSchedulingFlags(fs *flag.FlagSet) schedulingFlags {
	f := schedulingFlags{}
	add := func(name string, parse func(string) (any, error), usage string) {
		fs.Func(name, usage, func(value string) (err error) {
			f[name], err = parse(value)
			return err
		})
	}
	add("key-from", parseKeySource, "`source` of each message's key: header:NAME or routing-key")
	add("key-concurrency", countFrom(1), "maximum `number` of unacked messages for each key")
	add("key-rate", parseRate, "maximum `rate` of deliveries for each key, such as 10/1s or 100/5m")
	add("key-burst", countFrom(1), "`number` of deliveries that --key-rate allows at once; by default 1")
	add("key-max-length", countFrom(1), "maximum `number` of ready messages for each key")
	add("concurrency", countFrom(1), "maximum `number` of unacked messages in the queue")
	add("rate", parseRate, "maximum `rate` of deliveries from the queue, as a count and a period, such as 10/1s or 100/5m")
	add("burst", countFrom(1), "`number` of deliveries that --rate allows at once; by default 1")
	boolFlag(fs, "key-ordered", "deliver the messages of each key one at a time, in order", func(ordered bool) { f["key-ordered"] = ordered })
	fs.Func("key-rule", "`rule` for one key, such as acme:weight=5,concurrency=2,rate=10/1s,burst=3; concurrency=0 pauses the key; can be repeated", f.addRule)
	return f
}

func parseKeySource(value string) (any, error) {
	if name, isHeader := strings.CutPrefix(value, "header:"); value != "routing-key" && (!isHeader || name == "") {
		return nil, errors.New("expected routing-key or header:NAME, such as header:tenant")
	}
	return value, nil
}

func countFrom(least int64) func(string) (any, error) {
	return func(value string) (any, error) {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil || n < least {
			return nil, fmt.Errorf("expected a number of at least %d", least)
		}
		return n, nil
	}
}

var rateSyntax = regexp.MustCompile(`^[0-9]+/[0-9]*(ms|s|m|h|d)$`)

// parseRate checks only the syntax of a rate. The broker checks the ranges.
func parseRate(value string) (any, error) {
	if !rateSyntax.MatchString(value) {
		return nil, errors.New("expected a rate such as 10/1s or 100/5m; the units are ms, s, m, h and d")
	}
	return value, nil
}

// addRule parses KEY:NAME=VALUE,... The key ends at the last colon, so it may contain colons.
func (f schedulingFlags) addRule(value string) error {
	colon := strings.LastIndexByte(value, ':')
	if colon < 0 {
		return errors.New("expected KEY:SETTINGS, such as acme:weight=5,rate=10/1s")
	}
	rules, _ := f["key-rules"].(map[string]map[string]any)
	if rules == nil {
		rules = map[string]map[string]any{}
		f["key-rules"] = rules
	}
	key := value[:colon]
	if rules[key] == nil {
		rules[key] = map[string]any{}
	}
	parsers := map[string]func(string) (any, error){"weight": countFrom(1), "concurrency": countFrom(0), "rate": parseRate, "burst": countFrom(1)}
	for setting := range strings.SplitSeq(value[colon+1:], ",") {
		name, text, _ := strings.Cut(strings.TrimSpace(setting), "=")
		if parsers[name] == nil {
			return fmt.Errorf("expected weight, concurrency, rate or burst instead of %q%s", name, suggest.DidYouMean(name, slices.Sorted(maps.Keys(parsers))))
		}
		var err error
		if rules[key][name], err = parsers[name](text); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// addTo returns the JSON object of the flag jsonFlagName with the settings added. Their names get
// the given prefix.
func (f schedulingFlags) addTo(object json.RawMessage, jsonFlagName, prefix string) (json.RawMessage, error) {
	if len(f) == 0 {
		return object, nil
	}
	all := apiObject{}
	if err := json.Unmarshal(object, &all); err != nil {
		return nil, err // unreachable: jsonFlag has checked the value
	}
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if _, set := all[prefix+name]; set {
			return nil, exit.UsageErrorf("%s%s is set both by a flag and in --%s; use only one of them", prefix, name, jsonFlagName)
		}
		all[prefix+name] = f[name]
	}
	return json.Marshal(all)
}

// checkSchedulingSupport returns an error if the node is too old for keys and limits. Such a node
// would store the queue arguments and ignore them.
func (cmd *apiCommand) checkSchedulingSupport() error {
	var reply struct {
		Jobs struct{ Limited *int } `json:"job_totals"`
	}
	if err := cmd.Get(cmd.in.Context, "/api/overview?columns=job_totals", &reply); err != nil {
		return err
	}
	if reply.Jobs.Limited == nil {
		return tooOldTo("support keys and limits")
	}
	return nil
}

// warnOfUnusedSettings warns if a policy that has just been set has settings without effect on its
// queues. field names the policy in a queue object. It ignores errors, because the change itself
// has succeeded.
func (cmd *apiCommand) warnOfUnusedSettings(vhost, field, policy string, definition json.RawMessage) {
	var settings apiObject
	_ = json.Unmarshal(definition, &settings) // The flag has checked it.
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(settings)), func(name string) bool { return !strings.HasPrefix(name, "key-") && name != "burst" })
	var queues []apiObject
	if len(names) == 0 || cmd.Get(cmd.in.Context, api.Path("queues", vhost)+"?columns=name,unused_settings,"+field, &queues) != nil {
		return
	}
	queues = slices.DeleteFunc(queues, func(q apiObject) bool { return q[field] != policy })
	if len(queues) == 0 && settings["key-from"] == nil && !slices.Equal(names, []string{"burst"}) {
		cmd.in.warn("The policy does not set key-from, so its key settings affect only queues that get key-from elsewhere.")
	}
	var unused, affected []string
	for _, q := range queues {
		own := slices.DeleteFunc(strings.Split(q.cell("unused_settings"), ","), func(name string) bool { return !slices.Contains(names, name) })
		if len(own) > 0 {
			unused, affected = append(unused, own...), append(affected, q.cell("name"))
		}
	}
	if len(affected) == 0 {
		return
	}
	where := "queue " + affected[0]
	if len(affected) > 1 {
		where += " and " + output.Count(len(affected)-1, "other queue")
	}
	slices.Sort(unused)
	unused = slices.Compact(unused)
	advice := asSentence(findings.UnusedAdvice(unused, false))
	cmd.in.warn(fmt.Sprintf("These settings have no effect on %s: %s. %s", where, strings.Join(unused, ", "), advice))
}
