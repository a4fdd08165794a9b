package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func queueKeysCommand() Command {
	return Command{
		Name: "keys", Args: "QUEUE [flags]", Summary: "show a queue's busiest keys, and why each one waits", Run: listKeys,
		Help: "Lists the keys that have the most ready messages, with their weights and limits. WAITING FOR says why a key's next " +
			"message has not been delivered. A queue has keys if its argument x-key-from or a policy's key-from is set. You " +
			"need read permission on the queue.",
		Example: "triagemq queue keys imports\ntriagemq queue keys imports --sort unacked --limit 5\ntriagemq queue keys imports --key acme",
	}
}

// keyPage is the API's list of a queue's busiest keys.
type keyPage struct {
	KeyFrom    string `json:"key_from"`
	Total      int
	Reindexing bool
	Items      []keyInfo
}

type keyInfo struct {
	messageKey
	Ready, Unacked, Retrying, Weight int
	Concurrency                      *int64
	Rate                             string
	WaitingFor                       string     `json:"waiting_for"`
	NextDelivery                     *time.Time `json:"next_delivery_at"`
}

// messageKey is a key as the API returns it. Key is nil if the queue has no keys.
type messageKey struct {
	Key         *string `json:"key"`
	KeyEncoding string  `json:"key_encoding"`
}

// keyText formats the key for a table, in at most the given number of characters.
func (k *messageKey) keyText(runes int) string {
	switch {
	case k.Key == nil:
		return ""
	case k.KeyEncoding == "base64":
		return output.OneLine("base64: "+*k.Key, runes)
	}
	return output.OneLine(cmp.Or(*k.Key, "(no key)"), runes)
}

// waitReasons completes the phrase "waiting for" for each value of waiting_for.
var waitReasons = map[string]string{
	"worker":            "a free consumer",
	"order":             "an earlier message of this key to finish",
	"retry":             "the retry of a failed message",
	"isolation":         "an idle worker to take a suspected poison message",
	"delay":             "the delay of a new message to end",
	"postponed":         "an alarm or a quota to let a dead letter leave",
	"key_concurrency":   "the key's concurrency limit",
	"key_rate":          "the key's rate limit",
	"key_paused":        "the removal of the rule that pauses this key",
	"queue_concurrency": "the queue's concurrency limit",
	"queue_rate":        "the queue's rate limit",
	"queue_paused":      "the queue to be resumed",
	"reindexing":        "the queue to apply its new key settings",
	"purge":             "a purge to finish",
}

func (k *keyInfo) waitingFor() string {
	reason := cmp.Or(waitReasons[k.WaitingFor], k.WaitingFor)
	if k.NextDelivery != nil && time.Until(*k.NextDelivery) >= time.Second {
		reason += " (" + output.Duration(time.Until(*k.NextDelivery)) + " left)"
	}
	return reason
}

func (p *keyPage) table() *output.Table {
	t := output.NewTable("KEY", "READY", "UNACKED", "RETRYING", "WEIGHT", "CONCURRENCY", "RATE", "WAITING FOR").
		Wrap("WAITING FOR").Optional("WEIGHT", "RETRYING")
	for _, k := range p.Items {
		concurrency := ""
		if k.Concurrency != nil {
			concurrency = fmt.Sprint(*k.Concurrency)
		}
		t.Row(k.keyText(255), k.Ready, k.Unacked, k.Retrying, k.Weight, concurrency, k.Rate, k.waitingFor())
	}
	return t
}

// keysPerRequestMax is the largest number of keys that the API returns.
const keysPerRequestMax = 1000

func listKeys(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	order := cmd.fs.String("sort", "ready", "sort the keys by their number of messages in this state, highest first: `ready|unacked`")
	limit := cmd.fs.Int("limit", 20, fmt.Sprint("maximum `number` of keys, up to ", keysPerRequestMax))
	key := optionalFlag(cmd.fs, "key", "show only this fair-share `key`; '' selects the messages without a key")
	asJSON := cmd.fs.Bool("json", false, "print the keys as JSON")
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	if err := flags.OneOf("sort", *order, "ready", "unacked"); err != nil {
		return exit.UsageErrorf("%w", err)
	}
	if *limit < 1 || *limit > keysPerRequestMax {
		return exit.UsageErrorf("--limit %d: must be from 1 to %d", *limit, keysPerRequestMax)
	}
	query := url.Values{"sort": {*order}, "limit": {fmt.Sprint(*limit)}}
	if key.given {
		query.Set("key", key.value)
	}
	var raw json.RawMessage
	if err := cmd.Get(in.Context, api.Path("queues", vhost, words[0], "keys")+"?"+query.Encode(), &raw); isNotFound(err) {
		if _, _, err := cmd.getQueue(vhost, words[0]); err != nil {
			return err
		}
		return tooOldTo("show keys")
	} else if err != nil {
		return err
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, raw)
	}
	var page keyPage
	if err := json.Unmarshal(raw, &page); err != nil {
		return fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	if page.KeyFrom == "" {
		return printLines(in, []string{fmt.Sprintf("Queue %s has no keys. To give it keys, use --key-from; see \"triagemq queue set --help\".", words[0])})
	}
	page.table().Print(in.Stdout)
	switch rest := page.Total - len(page.Items); {
	case page.Reindexing:
		output.Println(in.Stderr, "The queue is applying new key settings, so the counts may be incomplete.")
	case key.given && len(page.Items) == 0:
		output.Println(in.Stderr, "No message has this key.")
	case !key.given && rest > 0:
		output.Printf(in.Stdout, "and %d more\n", rest)
	}
	return nil
}

// printBusiestKeys prints the first few keys of a queue. It prints nothing if the request fails,
// because a user who may see the queue may lack the permission to read its keys.
func (cmd *apiCommand) printBusiestKeys(q *queueInfo) {
	var page keyPage
	if q.Keys == 0 || cmd.Get(cmd.in.Context, api.Path("queues", q.VHost, q.Name, "keys")+"?limit=5", &page) != nil || len(page.Items) == 0 {
		return
	}
	output.Println(cmd.in.Stdout)
	page.table().Print(cmd.in.Stdout)
	if rest := page.Total - len(page.Items); rest > 0 {
		output.Printf(cmd.in.Stdout, "and %d more: triagemq queue keys %s%s\n", rest, output.ShellWord(q.Name), vhostSuffix(q.VHost))
	}
}

// schedulingInfo holds the effective keys and limits of a queue. Lists of queues omit the rules.
type schedulingInfo struct {
	KeyFrom        string               `json:"key-from"`
	KeyOrdered     bool                 `json:"key-ordered"`
	KeyConcurrency int64                `json:"key-concurrency"`
	KeyRate        string               `json:"key-rate"`
	KeyBurst       int64                `json:"key-burst"`
	KeyMaxLength   int64                `json:"key-max-length"`
	KeyRules       map[string]apiObject `json:"key-rules"`
	Concurrency    int64
	Rate           string
	Burst          int64
}

// addTo adds the settings that are in effect to a table of fields.
func (s *schedulingInfo) addTo(t *output.Table) {
	addRow(t, "Key from", s.KeyFrom)
	perKey := describeLimits(s.KeyConcurrency, s.KeyRate, s.KeyBurst)
	if s.KeyOrdered {
		perKey = slices.Insert(perKey, 0, "one at a time, in order")
	}
	if s.KeyMaxLength > 0 {
		perKey = append(perKey, fmt.Sprintf("at most %d ready", s.KeyMaxLength))
	}
	addRow(t, "Limits per key", strings.Join(perKey, "; "))
	const rulesMax = 10
	var rules []string
	for _, key := range slices.Sorted(maps.Keys(s.KeyRules))[:min(len(s.KeyRules), rulesMax)] {
		rule := apiObject{"rule": map[string]any(s.KeyRules[key])}
		rules = append(rules, fmt.Sprintf("%s (%s)", cmp.Or(key, `""`), rule.settings("rule")))
	}
	if rest := len(s.KeyRules) - rulesMax; rest > 0 {
		rules = append(rules, fmt.Sprintf("and %d more", rest))
	}
	addRow(t, "Key rules", strings.Join(rules, "; "))
	addRow(t, "Queue limits", strings.Join(describeLimits(s.Concurrency, s.Rate, s.Burst), "; "))
}

func describeLimits(concurrency int64, rate string, burst int64) (limits []string) {
	if concurrency > 0 {
		limits = append(limits, fmt.Sprintf("at most %d unacked", concurrency))
	}
	if rate != "" && burst > 1 {
		rate += fmt.Sprintf(" in bursts of up to %d", burst)
	}
	if rate != "" {
		limits = append(limits, "rate "+rate)
	}
	return limits
}
