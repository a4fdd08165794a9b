package cli

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// These are the keys of a virtual host's retry defaults.
const (
	keyRetryType     = "delayed-retry-type"
	keyRetryMin      = "delayed-retry-min"
	keyRetryMax      = "delayed-retry-max"
	keyDeliveryLimit = "delivery-limit"
	keyKeepRejected  = "keep-rejected"
)

func retriesCommand() Command {
	return Command{
		Name: "retries", Args: "COMMAND", Summary: "set the back-off and the delivery limit for all queues",
		Commands: []Command{
			{
				Name: "enable", Args: "[flags]", Summary: "retry failed messages with back-off, and keep those that never succeed", Run: enableRetries,
				Help: "Sets the retry defaults of a virtual host. A message that a consumer nacks with requeue waits 10 seconds after its first " +
					"failure, 20 seconds after its second, and so on. After 20 retries, or if a consumer rejects it without requeue, it " +
					"goes to the queue's dead-letter exchange or else to triagemq.dead.\n\n" +
					"The defaults apply at once to all queues and all clients. \"triagemq queue set\" changes them for " +
					"one queue. To change one default, run \"triagemq retries enable\" again. The others stay as they are. " +
					"If a queue's TTL would expire its jobs before their first retry, the command warns, and on a terminal it asks first.",
				Example: "triagemq retries enable\ntriagemq retries enable --min-delay 1m --max-delay 1h --delivery-limit 50",
			},
			{
				Name: "show", Args: "[QUEUE] [flags]", Summary: "show the retry defaults, or a queue's effective settings", Run: showRetries,
				Help: "Shows the retry defaults of a virtual host. With QUEUE, shows the settings that are in effect for that queue and where each comes from. " +
					"For an SQS queue, these include its visibility timeout and its redrive policy.",
			},
			{
				Name: "disable", Args: "[flags]", Summary: "remove the retry defaults", Run: disableRetries,
				Help: "Removes the retry defaults of a virtual host. Queue arguments and policies stay in effect, and messages that are waiting for a retry keep their times.",
			},
		},
	}
}

// retryDefaults holds the defaults of a virtual host by key. Numbers are float64, as in JSON.
type retryDefaults map[string]any

// recommendedRetries returns defaults that retry a message for 35 minutes. The delivery limit is
// the one that quorum queues have anyway. The web UI offers the same values.
func recommendedRetries() retryDefaults {
	return retryDefaults{keyRetryType: "failed", keyRetryMin: 10_000.0, keyRetryMax: 300_000.0, keyDeliveryLimit: 20.0, keyKeepRejected: true}
}

func (d retryDefaults) number(key string) int64 {
	n, _ := d[key].(float64)
	return int64(n)
}

// These describe the flags that "retries enable" shares with "queue add" and "policy set".
const (
	minDelayUsage = "`duration` of the delay after the first failure; without --multiplier, the delay grows " +
		"by this amount with each further failure; 0 turns the back-off off"
	maxDelayUsage      = "`duration` of the longest delay; 0 means no maximum"
	deliveryLimitUsage = "`number` of retries before a message becomes a dead letter; -1 means no limit"
)

// delaySetter returns the function that parses and stores the delay with the given key.
func (d retryDefaults) delaySetter(key string) func(string) error {
	return func(value string) error {
		delay, err := phrase.ParseDuration(value)
		if err != nil || delay < 0 || delay%time.Millisecond != 0 {
			return errors.New("expected a duration in whole milliseconds, such as 500ms, 10s or 5m")
		}
		d[key] = float64(delay.Milliseconds())
		return nil
	}
}

func (d retryDefaults) setDeliveryLimit(value string) error {
	n, err := strconv.ParseInt(value, 10, 32)
	if err != nil || n < -1 {
		return errors.New("expected a number of retries, or -1 for no limit")
	}
	d[keyDeliveryLimit] = float64(n)
	return nil
}

// addFlags adds the flags that store their values in d.
func (d retryDefaults) addFlags(fs *flag.FlagSet) {
	fs.Func("min-delay", minDelayUsage+" (initially 10s)", d.delaySetter(keyRetryMin))
	fs.Func("max-delay", maxDelayUsage+" (initially 5m)", d.delaySetter(keyRetryMax))
	d.addShapeFlags(fs)
	fs.Func("delivery-limit", deliveryLimitUsage+" (initially 20)", d.setDeliveryLimit)
	boolFlag(fs, "keep-rejected", "keep messages that are rejected without requeue; --keep-rejected=false drops them (initially true)", func(keep bool) {
		d[keyKeepRejected] = keep
	})
}

func enableRetries(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	changes := retryDefaults{}
	changes.addFlags(cmd.fs)
	var yes bool
	addYesFlag(cmd.fs, &yes)
	if _, err := cmd.open(0); err != nil {
		return err
	}
	current, err := cmd.retryDefaults(vhost)
	if err != nil {
		return err
	}
	d := recommendedRetries()
	maps.Copy(d, current)
	maps.Copy(d, changes)
	switch least, most := d.number(keyRetryMin), d.number(keyRetryMax); {
	case least == 0:
		d[keyRetryType] = "disabled"
	case most > 0 && most < least:
		return exit.UsageErrorf("the minimum delay (%s) is longer than the maximum (%s); set both --min-delay and --max-delay", formatMillis(least), formatMillis(most))
	case changes[keyRetryMin] != nil && d[keyRetryType] == "disabled":
		d[keyRetryType] = "failed"
	}
	change := recordChange{
		vhost: vhost, method: http.MethodPut, path: api.Path("vhost-defaults", vhost), body: map[string]any{"value": d},
		deletesMessages: true, sparesRecords: true,
	}
	if err := cmd.confirmLoss(change, yes); err != nil {
		return err
	}
	err = cmd.do(change.method, change.path, change.body, resultTexts{done: "Set the retry defaults of virtual host " + vhost + "."})
	if err == nil {
		d.print(in)
	}
	return err
}

func disableRetries(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	if _, err := cmd.open(0); err != nil {
		return err
	}
	err := cmd.do(http.MethodDelete, api.Path("vhost-defaults", vhost), nil, resultTexts{done: "Removed the retry defaults of virtual host " + vhost + "."})
	return cmd.explainNotFound(err, vhost, "store retry defaults")
}

func showRetries(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	asJSON := cmd.fs.Bool("json", false, "print the settings as JSON")
	words, err := in.Parse(cmd.fs, 0, 1)
	if err != nil {
		return err
	}
	if cmd.Client, err = cmd.client.Open(); err != nil {
		return err
	}
	if len(words) == 1 {
		return cmd.showQueueRetries(vhost, words[0], *asJSON)
	}
	d, err := cmd.retryDefaults(vhost)
	switch {
	case err != nil:
		return err
	case *asJSON:
		return output.PrintJSON(in.Stdout, d)
	case len(d) == 0:
		return printLines(in, []string{fmt.Sprintf("Virtual host %s has no retry defaults. To set them, run:", vhost), "  triagemq retries enable" + vhostSuffix(vhost)})
	}
	d.print(in)
	return nil
}

func (cmd *apiCommand) showQueueRetries(vhost, name string, asJSON bool) error {
	var q struct {
		Settings retrySettings `json:"retry_settings"`
		SQS      *schema.SQS   `json:"sqs"`
	}
	err := cmd.Get(cmd.in.Context, api.Path("queues", vhost, name), &q)
	switch {
	case isNotFound(err):
		return api.Refusal("not_found", "%s", doesNotExist("queue", name, vhost))
	case err != nil:
		return err
	case q.Settings == nil:
		return tooOldTo("show retry settings")
	case asJSON:
		return output.PrintJSON(cmd.in.Stdout, q.Settings.withSQS(q.SQS))
	}
	t := output.NewFields()
	addSQSSettings(t, q.SQS)
	q.Settings.addTo(t)
	t.Print(cmd.in.Stdout)
	return nil
}

func (cmd *apiCommand) retryDefaults(vhost string) (retryDefaults, error) {
	var reply struct{ Value retryDefaults }
	err := cmd.Get(cmd.in.Context, api.Path("vhost-defaults", vhost), &reply)
	return reply.Value, cmd.explainNotFound(err, vhost, "store retry defaults")
}

// explainNotFound replaces status 404 from a route that older nodes lack. The status means either
// that the virtual host does not exist or that the node is too old for the action.
func (cmd *apiCommand) explainNotFound(err error, vhost, action string) error {
	if !isNotFound(err) {
		return err
	}
	var ignored json.RawMessage
	switch err := cmd.Get(cmd.in.Context, api.Path("vhosts", vhost), &ignored); {
	case isNotFound(err):
		return api.Refusal("not_found", "%s", doesNotExist("virtual host", vhost, ""))
	case err != nil:
		return err
	}
	return tooOldTo(action)
}

func tooOldTo(action string) error { return needsVersion("0.4.0", action) }

// needsVersion returns the error for an action that the node's version does not support.
func needsVersion(version, action string) error {
	return api.Refusal("not_found", "the node is too old to %s; upgrade the cluster to version %s or newer", action, version)
}

func isNotFound(err error) bool {
	var respErr *api.ResponseError
	return errors.As(err, &respErr) && respErr.Status == http.StatusNotFound
}

func (d retryDefaults) print(in *Invocation) {
	t := output.NewFields()
	for _, row := range d.describe() {
		t.Row(row.label, row.text)
	}
	t.Print(in.Stdout)
}

// retryRow describes the settings with the given keys.
type retryRow struct {
	label, text string
	keys        []string
}

func (d retryDefaults) describe() []retryRow {
	backOff := retryRow{"Back-off", "none", []string{keyRetryType}}
	if kind := d[keyRetryType]; kind != nil && kind != "disabled" && d.number(keyRetryMin) > 0 {
		backOff.text, backOff.keys = d.describeDelays()
	}
	limit := retryRow{"Delivery limit", "none", []string{keyDeliveryLimit}}
	switch n := d.number(keyDeliveryLimit); {
	case d[keyDeliveryLimit] == nil:
		limit.text = "not set"
	case n == 1:
		limit.text = "1 retry"
	case n >= 0:
		limit.text = fmt.Sprintf("%d retries", n)
	}
	rejected := retryRow{"Rejected", "dropped, unless a dead-letter exchange takes them or they have a failure reason", []string{keyKeepRejected}}
	if d[keyKeepRejected] == true {
		rejected.text = "kept in triagemq.dead, unless a dead-letter exchange takes them"
	}
	return []retryRow{backOff, limit, rejected}
}

// formatMillis formats a duration exactly and as a flag accepts it, such as "500ms", "5m" or "30d".
func formatMillis(millis int64) string {
	const dayMillis = int64(24 * time.Hour / time.Millisecond)
	if millis > 0 && millis%dayMillis == 0 {
		return fmt.Sprint(millis/dayMillis, "d")
	}
	text := (time.Duration(millis) * time.Millisecond).String()
	return strings.Replace(strings.Replace(text, "m0s", "m", 1), "h0m", "h", 1)
}

// retrySettings holds the effective retry settings of a queue by key.
type retrySettings map[string]retrySetting

type retrySetting struct {
	Value    any    `json:"value"`
	Source   string `json:"source"`
	AMQPOnly bool   `json:"amqp_only,omitempty"` // set only if the queue has SQS clients
}

// withSQS returns the settings together with those of SQS, which may be nil.
func (s retrySettings) withSQS(sqs *schema.SQS) retrySettings {
	if sqs == nil {
		return s
	}
	all := maps.Clone(s)
	for _, setting := range sqs.Settings {
		all[setting.Name] = retrySetting{Value: setting.Value, Source: setting.Source}
	}
	return all
}

// values returns the settings without their sources.
func (s retrySettings) values() retryDefaults {
	values := retryDefaults{}
	for key, setting := range s {
		values[key] = setting.Value
	}
	return values
}

// addTo adds the settings and their sources to a table of fields. An older node reports none.
func (s retrySettings) addTo(t *output.Table) {
	if len(s) == 0 {
		return
	}
	for _, row := range s.values().describe() {
		var sources []string
		mixed := false
		for _, key := range row.keys {
			sources = append(sources, strings.TrimPrefix(key, "delayed-retry-")+": "+sourceNames[s[key].Source])
			mixed = mixed || s[key].Source != s[row.keys[0]].Source
		}
		if !mixed {
			sources = []string{sourceNames[s[row.keys[0]].Source]}
		}
		if s[row.keys[0]].AMQPOnly {
			row.label += " (AMQP only)"
		}
		t.Row(row.label, row.text+" ("+strings.Join(sources, ", ")+")")
	}
}
