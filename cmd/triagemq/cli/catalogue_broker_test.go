package cli

import (
	"go/scanner"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// settingPlace is a place in which a setting can be given, with the broker's check for that place.
type settingPlace struct {
	name    string
	accepts func(key string, value any) bool
}

var (
	asQueueArgument  = settingPlace{"queue argument", acceptsArgument(false)}
	asStreamArgument = settingPlace{"stream argument", acceptsArgument(true)}
	inPolicy         = settingPlace{"policy", acceptsInPolicy(false)}
	inOperatorPolicy = settingPlace{"operator policy", acceptsInPolicy(true)}
	asQueueOverride  = settingPlace{"queue override", acceptsOverride(false)}
	asStreamOverride = settingPlace{"stream override", acceptsOverride(true)}
	asVHostDefault   = settingPlace{"virtual host default", acceptsDefault}

	settingPlaces = []settingPlace{
		asQueueArgument, asStreamArgument, inPolicy, inOperatorPolicy, asQueueOverride, asStreamOverride, asVHostDefault,
	}
)

var sampleKeyRules = content.Table{{Name: "acme", Value: content.Table{{Name: "weight", Value: int64(5)}}}}

// acceptsArgument checks a declaration that also has the arguments on which others depend. The
// broker stores unknown arguments, so an argument counts only if the broker looks at its value.
func acceptsArgument(isStream bool) func(string, any) bool {
	base := content.Table{{Name: arguments.ArgDeduplication, Value: true}, {Name: "x-dead-letter-exchange", Value: "dead"}}
	if isStream {
		base = content.Table{{Name: arguments.ArgQueueType, Value: arguments.TypeStream}}
	}
	isValid := func(key string, value any) bool {
		declared := append(slices.Clone(base).Without("x-"+key), content.Field{Name: "x-" + key, Value: value})
		if value == arguments.TypeStream {
			declared = declared[len(declared)-1:]
		}
		_, fault := arguments.ParseQueue(declared, "", feature.LevelMax)
		_, schedulingFault := arguments.CheckScheduling(declared, "")
		fault += arguments.CheckJobRecords(declared, "", feature.LevelMax)
		return fault+schedulingFault+arguments.CheckBackOffShape(declared, "", feature.LevelMax) == ""
	}
	return func(key string, value any) bool {
		return !isValid(key, content.Table{{Name: "?"}}) && isValid(key, value)
	}
}

func acceptsInPolicy(operator bool) func(string, any) bool {
	return func(key string, value any) bool {
		definition := content.Table{{Name: key, Value: value}}
		return arguments.CheckPolicy(definition, operator, feature.LevelMax)+arguments.CheckPolicyAge(definition) == ""
	}
}

func acceptsOverride(isStream bool) func(string, any) bool {
	return func(key string, value any) bool {
		_, fault := arguments.ChangeOverrides(nil, content.Table{{Name: key, Value: value}}, isStream, feature.LevelMax)
		return fault == ""
	}
}

// acceptsDefault checks a value beside a back-off, without which the other retry keys are refused.
func acceptsDefault(key string, value any) bool {
	backOff := content.Table{{Name: arguments.RetryTypeKey, Value: "failed"}, {Name: arguments.RetryMinKey, Value: int64(1)}}
	if key == arguments.RetryMinKey && value == int64(0) {
		backOff = backOff.With(arguments.RetryTypeKey, "disabled")
	}
	_, fault := arguments.ParseDefaults(backOff.With(key, value), feature.LevelMax)
	return fault == ""
}

// brokerWords returns the string literals of package arguments that could name a setting or a
// choice, without the prefix x-.
func brokerWords(t *testing.T) []string {
	files, _ := filepath.Glob("../../../fsm/arguments/*.go")
	word := regexp.MustCompile(`^"(?:x-)?([a-z][a-z-]*[a-z])"$`)
	words := map[string]bool{}
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(name, -1, len(source)), source, nil, 0)
		for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
			if found := word.FindStringSubmatch(text); found != nil {
				words[found[1]] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(words))
}

// valid returns one valid value.
func (v valueRange) valid() any {
	switch {
	case v.unit != "":
		return max(v.low, 1)
	case v.choices != nil:
		return v.choices[0]
	}
	return v.sample
}

func (e *catalogueEntry) isAllowed(p settingPlace) bool { return p.accepts(e.key, e.value.valid()) }

func (e *catalogueEntry) isArgument() bool {
	return e.isAllowed(asQueueArgument) || e.isAllowed(asStreamArgument)
}

// TestCatalogueHasEverySettingOfTheBroker offers every word in the broker's source as a key, with
// every kind of value.
func TestCatalogueHasEverySettingOfTheBroker(t *testing.T) {
	words := brokerWords(t)
	values := []any{int64(1), int64(100)}
	listed := []string{arguments.ArgAlternate} // a setting of exchanges
	for _, e := range catalogueEntries() {
		listed, values = append(listed, e.key), append(values, e.value.valid())
		if !slices.Contains(words, e.key) || !slices.ContainsFunc(settingPlaces, e.isAllowed) {
			t.Errorf("the broker does not know the setting %s", e.key)
		}
	}
	for _, word := range words {
		values = append(values, word)
	}
	knows := func(p settingPlace, key string) bool {
		return slices.ContainsFunc(values, func(value any) bool { return p.accepts(key, value) })
	}
	for _, key := range slices.DeleteFunc(words, func(word string) bool { return slices.Contains(listed, word) }) {
		for _, p := range settingPlaces {
			isIgnored := slices.Contains(ignoredPolicyKeys, key)
			if strings.HasSuffix(p.name, "argument") {
				isIgnored = slices.Contains(ignoredArguments, "x-"+key)
			}
			if !isIgnored && knows(p, key) {
				t.Errorf("the catalogue lacks %s, which the broker accepts as a %s", key, p.name)
			}
		}
	}
	for _, key := range ignoredPolicyKeys {
		if !knows(inPolicy, key) {
			t.Errorf("the broker refuses the policy key %s", key)
		}
	}
}

// TestCatalogueHasTheRangesOfTheBroker checks each range at both sides of its ends, and each list
// of choices against every word in the broker's source.
func TestCatalogueHasTheRangesOfTheBroker(t *testing.T) {
	// The meanings of these settings state the exceptions.
	type probe struct {
		key   string
		place string
		value any
	}
	exceptions := map[probe]bool{
		{"max-length-bytes", asStreamOverride.name, int64(0)}:                          true,
		{"stream-max-segment-size-bytes", inPolicy.name, int64(3_000_000_001)}:         true,
		{"stream-max-segment-size-bytes", asStreamOverride.name, int64(3_000_000_001)}: true,
	}
	words := brokerWords(t)
	for _, e := range catalogueEntries() {
		for value, want := range e.value.probes(words) {
			for _, p := range settingPlaces {
				isException := exceptions[probe{e.key, p.name, value}]
				if e.isAllowed(p) && p.accepts(e.key, value) != (want != isException) {
					t.Errorf("the catalogue and the broker disagree on whether %v is valid for %s as a %s", value, e.key, p.name)
				}
			}
		}
	}
}

// probes returns values to try, and whether each is in the range.
func (v valueRange) probes(words []string) map[any]bool {
	probes := map[any]bool{}
	if v.unit != "" {
		probes[v.low-1], probes[v.low], probes[v.high] = false, true, true
	}
	if v.unit != "" && v.high != unlimited {
		probes[v.high+1] = false
	}
	if v.choices != nil {
		for _, word := range words {
			probes[word] = false
		}
	}
	for _, value := range v.choices {
		probes[value] = true
	}
	return probes
}
