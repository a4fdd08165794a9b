package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

var update = flag.Bool("update", false, "regenerate docs/reference/queue-settings.md")

func TestSettingsReferenceIsCurrent(t *testing.T) {
	const (
		path       = "../../../docs/reference/queue-settings.md"
		regenerate = "go test ./cmd/triagemq/cli -run Reference -update"
	)
	want := "<!-- This page is generated from catalogue_test.go. To update it, run: " + regenerate + " -->\n" + cataloguePage(t)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("the page is out of date (read error: %v); run: %s", err, regenerate)
	}
}

func cataloguePage(t *testing.T) string {
	var b strings.Builder
	flags := flagsOfSettings(t)
	b.WriteString(catalogueIntro)
	b.WriteString("\n| Topic | Settings |\n|---|---|\n")
	for _, section := range catalogue {
		var links []string
		for _, e := range section.entries {
			links = append(links, fmt.Sprintf("[´%s´](#%s)", e.key, e.key))
		}
		fmt.Fprintf(&b, "| %s | %s |\n", section.title, strings.Join(links, ", "))
	}
	for _, section := range catalogue {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n", section.title, section.intro)
		for _, e := range section.entries {
			fmt.Fprintf(&b, "\n### %s\n\n%s\n\n", e.key, e.meaning)
			fmt.Fprintf(&b, "- Value: %s.\n- Default: %s.\n", e.value.describe(), e.describeDefault())
			for _, f := range flags[e.key] {
				fmt.Fprintf(&b, "- Flag: ´--%s´ of %s.\n", f.name, listAsCode(f.commands, "and"))
			}
			fmt.Fprintf(&b, "- Set as: %s.\n", strings.Join(e.describePlaces(), ", "))
		}
	}
	b.WriteString("\n## Settings without effect\n\nThese settings tune RabbitMQ's storage and replication. They are accepted and have no effect.\n\n")
	fmt.Fprintf(&b, "- Arguments: %s.\n- Policy keys: %s.\n", listAsCode(ignoredArguments, "and"), listAsCode(ignoredPolicyKeys, "and"))
	b.WriteString(catalogueRules)
	return strings.ReplaceAll(b.String(), "´", "`")
}

func listAsCode[T any](items []T, conjunction string) string {
	var text string
	for i, item := range items {
		if i > 0 && i == len(items)-1 {
			text += " " + conjunction + " "
		} else if i > 0 {
			text += ", "
		}
		text += fmt.Sprintf("´%v´", item)
	}
	return text
}

func (v valueRange) describe() string {
	switch {
	case v.choices != nil:
		return listAsCode(v.choices, "or")
	case v.unit == "":
		return v.text
	case v.high == unlimited:
		return fmt.Sprintf("%s, %d or more", v.unit, v.low)
	case v.high == tenYears:
		return fmt.Sprintf("%s, from %d to ten years", v.unit, v.low)
	}
	return fmt.Sprintf("%s, from %d to %s", v.unit, v.low, withCommas(v.high))
}

func withCommas(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

func (e *catalogueEntry) describeDefault() string {
	classic, quorum := e.brokerDefault(arguments.TypeClassic), e.brokerDefault(arguments.TypeQuorum)
	if classic != quorum {
		return classic + " for a classic queue, and " + quorum + " for a quorum queue"
	}
	return cmp.Or(classic, e.byDefault, "None")
}

// brokerDefault returns the value that the broker reports for a new queue of a type, or "".
func (e *catalogueEntry) brokerDefault(queueType string) string {
	q, _ := arguments.ParseQueue(content.Table{{Name: arguments.ArgQueueType, Value: queueType}}, "", feature.LevelMax)
	value, ok := q.Settings().Get(e.key)
	n, isInteger := content.Integer(value)
	switch {
	case !ok:
		return ""
	case !isInteger:
		return fmt.Sprintf("´%v´", value)
	case n > 0 && e.value.unit == "Milliseconds":
		return fmt.Sprintf("%s (%s)", withCommas(n), formatMillis(n))
	}
	return withCommas(n)
}

func (e *catalogueEntry) describePlaces() (places []string) {
	if e.isArgument() {
		places = append(places, "the argument ´x-"+e.key+"´")
	}
	if e.isAllowed(inPolicy) {
		places = append(places, "the policy key ´"+e.key+"´")
	}
	if e.isAllowed(inOperatorPolicy) {
		places = append(places, "a key of an operator policy")
	}
	if e.isAllowed(asQueueOverride) || e.isAllowed(asStreamOverride) {
		places = append(places, "an override")
	}
	if e.isAllowed(asVHostDefault) {
		places = append(places, "a default of the virtual host")
	}
	return places
}

// flagUse is a flag, and the commands in which it gives one setting.
type flagUse struct {
	name     string
	commands []string
}

// flagsOfSettings returns the flags of each setting. It fails the test if a command for settings
// has a flag that the catalogue lacks.
func flagsOfSettings(t *testing.T) map[string][]flagUse {
	otherKeys := map[string]string{"type": "queue-type", "max-bytes": "max-length-bytes", "segment-bytes": "stream-max-segment-size-bytes"}
	notSettings := regexp.MustCompile(`^(vhost|yes|json|dry-run|unset|arguments|definition|pattern|priority|apply-to|config|partitions)$`)
	all := Describe(Command{Name: "triagemq", Commands: append(Objects(), Queue(), Stream())})
	uses := map[string][]flagUse{}
	for _, command := range []string{"queue set", "queue add", "stream add", "policy set", "operator-policy set", "retries enable"} {
		d := all[slices.IndexFunc(all, func(d Description) bool { return d.Path == "triagemq "+command })]
		for _, f := range d.Flags[0].Flags {
			key := cmp.Or(keysOfFlags[f.Name], otherKeys[f.Name], f.Name)
			isListed := slices.ContainsFunc(catalogueEntries(), func(e catalogueEntry) bool { return e.key == key })
			if !isListed && !notSettings.MatchString(f.Name) {
				t.Errorf("the catalogue lacks the setting of %s --%s", command, f.Name)
			}
			i := slices.IndexFunc(uses[key], func(u flagUse) bool { return u.name == f.Name })
			if i < 0 {
				i = len(uses[key])
				uses[key] = append(uses[key], flagUse{name: f.Name})
			}
			uses[key][i].commands = append(uses[key][i].commands, command)
		}
	}
	return uses
}
