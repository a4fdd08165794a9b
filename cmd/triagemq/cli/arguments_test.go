package cli

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestMisspelledArguments(t *testing.T) {
	for given, want := range map[string]string{
		`{}`: "", `{"x-max-length": 10}`: "", `{"x-max-length-bytes": 10}`: "", `{"owner": "ann"}`: "",
		`{"x-max-lenght": 10}`: "x-max-length", `{"max-length": 10}`: "x-max-length", `{"x-Message-TTL": 1}`: "x-message-ttl", `{"owner": "ann", "x-expire": 1}`: "x-expires",
	} {
		err := checkArguments(json.RawMessage(given), queueArguments)
		if (err == nil) != (want == "") || err != nil && (exit.CodeOf(err) != exit.Usage || !strings.HasSuffix(err.Error(), "did you mean "+want+"?")) {
			t.Errorf("checkArguments(%s) = %v, want the suggestion %q (empty for no error)", given, err, want)
		}
	}
}

func TestPolicyKeysAsArgumentsCauseAWarning(t *testing.T) {
	runSteps(t,
		step{`queue add q --arguments {"x-debounce":1000}`, exit.OK, "Created queue q. Warning: the argument x-debounce has no effect"},
		step{`queue add r --arguments {"x-debounce-max":1000}`, exit.OK, "Created queue r. Warning: the argument x-debounce-max has"},
		step{`queue add s --arguments {"x-due-from":"header:eta"}`, exit.OK, "Created queue s. Warning: the argument x-due-from has"},
	)
}

// TestDocumentedArgumentsAreKnown checks that no documented argument can be rejected as a
// misspelling of another, and that the catalogue has every argument that the commands know.
func TestDocumentedArgumentsAreKnown(t *testing.T) {
	documented := slices.Clone(ignoredArguments)
	for _, e := range catalogueEntries() {
		if e.isArgument() {
			documented = append(documented, "x-"+e.key)
		}
		if isPolicyOnly := e.isAllowed(inPolicy) && !e.isArgument(); isPolicyOnly != slices.Contains(policyOnlyKeys, e.key) {
			t.Errorf("policyOnlyKeys is wrong about %s", e.key)
		}
	}
	slices.Sort(documented)
	if known := slices.Sorted(slices.Values(queueArguments)); !slices.Equal(known, documented) {
		t.Errorf("the known queue arguments are\n%v\nwant those of the catalogue\n%v", known, documented)
	}
	for name := range strings.FieldsSeq("alternate-exchange x-delayed-type hash-header hash-property " +
		"x-message-deduplication x-cache-ttl x-cache-size") {
		if !slices.Contains(exchangeArguments, name) {
			t.Errorf("the documented argument %s is missing from the list of known exchange arguments", name)
		}
	}
}
