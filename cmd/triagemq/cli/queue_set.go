package cli

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func queueSetCommand() Command {
	return Command{
		Name: "set", Args: "QUEUE [flags]", Summary: "change settings of a queue or a stream", Run: setQueue,
		Help: "Changes the settings that the flags name, and leaves the others as they are. Each becomes an override, " +
			"which wins over the queue's argument, its policy and the defaults of its virtual host. An operator " +
			"policy still limits it. Clients keep declaring the queue with the same arguments as before.\n\n" +
			"A change applies at once, so a lower length limit or a shorter retention can delete messages. " +
			"The command then says so, and asks first on a terminal. Only four flags do not affect the messages " +
			"that are already waiting: --message-ttl, --due-from, --debounce and --debounce-max. " +
			"--key-rule replaces all of the queue's rules, so repeat it for each key. A stream accepts --max-age, " +
			"--max-length-bytes and --late-after.\n\n" +
			"You need the policymaker tag and configure permission on the queue.\n\n" + schedulingHelp,
		Example: "triagemq queue set invoices --min-delay 1m --delivery-limit 50\n" +
			"triagemq queue set reports --late-after 1d\n" +
			"triagemq queue set invoices --unset delivery-limit",
		Details: "The command also asks if the change could lose messages later, for example because the dead-letter " +
			"exchange does not exist. To set a dead-letter exchange or routing key, you also need read " +
			"permission on the queue and write permission on that exchange. The command warns if an " +
			"operator policy limits a value, or if a setting has no effect, for example because " +
			"nothing sets key-from.\n\n" +
			"--unset removes an override, so that the argument or the policy applies again. If the " +
			"argument or the policy sets a length limit or a TTL, an override can raise that limit " +
			"but cannot turn it off. Overrides are part of backups and exported definitions, and are " +
			"deleted with their queue. docs/reference/queue-settings.md lists all settings.",
	}
}

// keysOfFlags has the keys of the settings whose flags have another name.
var keysOfFlags = map[string]string{
	"min-delay": keyRetryMin, "max-delay": keyRetryMax, "multiplier": keyRetryMultiplier, "jitter": keyRetryJitter,
	"key-rule": "key-rules",
}

func setQueue(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	var unset []string
	var yes bool
	addVHostFlag(cmd.fs, &vhost)
	addYesFlag(cmd.fs, &yes)
	dryRun := cmd.fs.Bool("dry-run", false, "only check the change, and report which messages it would remove")
	scheduling, retries := addSchedulingFlags(cmd.fs), addRetryFlags(cmd.fs, false)
	settings := addPolicySettingFlags(cmd.fs, false)
	const unsetUsage = "remove the override of this `setting`, such as max-length or min-delay; can be repeated"
	nonEmptyFlag(cmd.fs, "unset", unsetUsage, func(name string) { unset = append(unset, cmp.Or(keysOfFlags[name], name)) })
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	if err := retries.checkDelays(); err != nil {
		return err
	}
	changes := map[string]any{}
	maps.Copy(changes, scheduling)
	maps.Copy(changes, retries)
	maps.Copy(changes, settings)
	for _, key := range unset {
		if changes[key] != nil {
			return exit.UsageErrorf("%s is both set and unset; use only one of the flags", key)
		}
		changes[key] = nil
	}
	if len(changes) == 0 {
		return exit.UsageErrorf("no setting is given; add a flag such as --max-length, --min-delay or --unset")
	}
	if *dryRun {
		return cmd.dryRunOverrides(vhost, words[0], changes)
	}
	if err := cmd.confirmOverrides(vhost, words[0], changes, yes); err != nil {
		return err
	}
	if err := cmd.postOverrides(vhost, words[0], changes); err != nil {
		return err
	}
	q, _, err := cmd.getQueue(vhost, words[0])
	if err != nil {
		in.warnOfUnreadSettings(err)
		return nil
	}
	q.printChanges(in, changes)
	return nil
}

// warnOfUnreadSettings reports that settings could not be read after a successful change. The
// command must still succeed, or a script would conclude that nothing has changed.
func (in *Invocation) warnOfUnreadSettings(err error) {
	in.warn("cannot show the settings in effect: " + output.OneLine(err.Error(), 500))
}

// confirmOverrides warns and asks if a change would remove messages. It leaves it to the change
// itself to report that it is invalid or not allowed.
func (cmd *apiCommand) confirmOverrides(vhost, name string, changes map[string]any, yes bool) error {
	warned, err := cmd.warnOfOverrides(vhost, name, changes)
	if !warned {
		return unlessRejected(err)
	}
	return cmd.in.confirm(yes, "Continue?")
}

func (cmd *apiCommand) dryRunOverrides(vhost, name string, changes map[string]any) error {
	warned, err := cmd.warnOfOverrides(vhost, name, changes)
	if err != nil {
		return cmd.explainMissingOverrides(err, vhost, name)
	}
	result := "Dry run: queue " + name + " was not changed."
	if !warned {
		result += " The change would remove no messages."
	}
	_, err = output.Println(cmd.in.Stdout, result)
	return err
}

func (cmd *apiCommand) warnOfOverrides(vhost, name string, changes map[string]any) (warned bool, err error) {
	var preview struct{ Warning string }
	path := api.Path("queues", vhost, name, "overrides") + "?dry_run=true"
	err = cmd.Post(cmd.in.Context, path, map[string]any{"value": changes}, &preview)
	if err != nil || preview.Warning == "" {
		return false, err
	}
	cmd.in.warn(output.OneLine(preview.Warning, 1000))
	return true, nil
}

func (cmd *apiCommand) postOverrides(vhost, name string, changes map[string]any) error {
	path, body := api.Path("queues", vhost, name, "overrides"), map[string]any{"value": changes}
	err := cmd.do(http.MethodPost, path, body, resultTexts{done: asSentence("Changed queue " + name + ".")})
	return cmd.explainMissingOverrides(err, vhost, name)
}

func (cmd *apiCommand) explainMissingOverrides(err error, vhost, name string) error {
	if !isGenericNotFound(err) {
		return err
	}
	// An older node does not have the route.
	_, _, missing := cmd.getQueue(vhost, name)
	return cmp.Or(missing, needsVersion("0.6.0", "change the settings of a queue"))
}

// printChanges prints the value and the source that each changed setting has now, and warns of
// those that do not have the intended effect.
func (q *queueDetail) printChanges(in *Invocation, changes map[string]any) {
	t := output.NewFields()
	var warnings []string
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		text, warning := q.describeChange(key, changes[key] != nil)
		t.Row(key, text)
		if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	t.Print(in.Stdout)
	for _, warning := range slices.Concat(warnings, q.backOffWarnings(changes), q.sqsWarnings(changes)) {
		in.warn(warning)
	}
}

// sqsWarnings names the new settings that do not apply to the queue's SQS clients, if it has any.
func (q *queueDetail) sqsWarnings(changes map[string]any) []string {
	ignored := slices.DeleteFunc(slices.Sorted(maps.Keys(changes)), func(key string) bool {
		return changes[key] == nil || !q.RetrySettings[key].AMQPOnly
	})
	if len(ignored) == 0 {
		return nil
	}
	return []string{"SQS receivers ignore " + strings.Join(ignored, ", ") +
		". Their retries follow the visibility timeout and the redrive policy."}
}

func (q *queueDetail) describeChange(key string, isSet bool) (text, warning string) {
	setting, inEffect := q.EffectiveSettings[key]
	switch {
	case key == "key-rules" && !slices.Contains(q.Unused, key):
		return output.Count(q.KeyRules, "rule") + " in the queue and its policies", ""
	case !inEffect && !isSet:
		return "not set", ""
	case !inEffect:
		return "no effect", fmt.Sprintf("%s is saved, but has no effect now. %s", key, q.whyUnused(key))
	case isSet && setting.Source != "override":
		warning = fmt.Sprintf("%s is saved, but the %s takes precedence.", key, sourceNames[setting.Source])
	}
	return setting.describe(key), warning
}

// whyUnused says why an override is not among the effective settings.
func (q *queueDetail) whyUnused(key string) string {
	switch {
	case q.Stream != nil:
		return "The Kafka settings of the stream take precedence."
	case key == "dead-letter-routing-key":
		return "It needs --dead-letter-exchange."
	case slices.Contains(q.Unused, key):
		return "A burst needs a rate, and a key setting needs --key-from."
	}
	return "An operator policy or an SQS attribute takes precedence."
}

// backOffWarnings explains why a changed back-off will not behave as its flags suggest.
func (q *queueDetail) backOffWarnings(changes map[string]any) []string {
	now := q.RetrySettings.values()
	least, most := now.number(keyRetryMin), now.number(keyRetryMax)
	isOn := now[keyRetryType] != "disabled" && least > 0
	flagName := retryFlags(changes).flagNeedingBackOff()
	switch {
	case flagName != "" && !isOn:
		return []string{flagName + " alone does not turn the back-off on. Add --min-delay."}
	case changes[keyRetryMin] == nil && changes[keyRetryMax] == nil:
	case isOn && most > 0 && most < least:
		return []string{fmt.Sprintf("Every delay is limited to %s, which is shorter than the minimum of %s. Raise --max-delay.",
			formatMillis(most), formatMillis(least))}
	}
	return nil
}
