package client

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
)

func TestEncodeArguments(t *testing.T) {
	type object = map[string]any
	for _, test := range []struct {
		args    any
		refusal string // empty if the arguments are valid
	}{
		{struct{}{}, ""},
		{object{"n": safeIntegerMax, "m": -safeIntegerMax}, ""},
		{object{"n": 1e21, "m": 0.12345678901234567, "o": 1.5e-300}, ""},
		{object{"9007199254740993": `\"9007199254740993\`}, ""},
		{object{"n": json.RawMessage("9007199254740993.5")}, ""},
		{object{"n": safeIntegerMax + 1}, "9007199254740992 is too large"},
		{object{"a": `\`, "n": []any{1, object{"m": -safeIntegerMax - 2}}}, "9007199254740993 is too large"},
		{object{"n": 1e20}, "is too large"},
		{object{"n": math.NaN()}, "NaN"},
		{object{"n": math.Inf(1)}, "Inf"},
		{object(nil), "must be a JSON object"},
		{[]int{1}, "must be a JSON object"},
	} {
		_, err := encodeArguments(test.args)
		if (err == nil) != (test.refusal == "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("encodeArguments(%v) returned the error %v, want %q", test.args, err, test.refusal)
		}
	}
}
