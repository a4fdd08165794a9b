package sites

import (
	"errors"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// checkRefusal checks that err is a refusal that contains the reason, or nil if the reason is "".
func checkRefusal(t *testing.T, err error, reason string) {
	t.Helper()
	switch {
	case reason == "" && err != nil:
		t.Errorf("the error is %q, want none", err)
	case reason == "":
	case !errors.Is(err, replicated.ErrRefused):
		t.Errorf("the error is %v, want the refusal %q", err, reason)
	case !strings.Contains(err.Error(), reason):
		t.Errorf("the refusal is %q, want %q", err, reason)
	}
}
