package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestConsumerListShowsRenewals(t *testing.T) {
	for consumers, want := range map[string]bool{
		`[{"consumer_tag":"a","renewed_at":null,"progress":null}]`:                false,
		`[{"consumer_tag":"a"},{"renewed_at":1700000000000,"progress":"3\n/10"}]`: true,
	} {
		node := serveHTTP(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, consumers) })
		_, printed := runWithoutEnv(t, "consumer", "list", "--url", node)
		for _, text := range []string{"RENEWED", "PROGRESS", " ago", `3\n/10`} {
			if strings.Contains(printed, text) != want {
				t.Errorf("for %s, the output contains %q = %v, want %v:\n%s", consumers, text, !want, want, printed)
			}
		}
	}
}
