package fsm

import (
	"math"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestDelayOf(t *testing.T) {
	double := func(f float64) content.Float64 { return content.Float64(math.Float64bits(f)) }
	for _, c := range []struct {
		value          any
		level3, level4 int64
		rejected       bool // at level 4
	}{
		{int8(7), 7, 7, false},
		{"1500", 1500, 1500, false},
		{int64(math.MaxUint32), math.MaxUint32, math.MaxUint32, false},
		{int64(math.MaxUint32 + 1), 0, math.MaxUint32 + 1, false},
		{int64(expiryMillisMax), 0, expiryMillisMax, false},
		{double(1500.37), 0, 1500, false},
		{content.Float32(math.Float32bits(1500.37)), 0, 1500, false},
		{content.Decimal{Scale: 2, Value: 150037}, 0, 1500, false},
		{"1500.37", 0, 1500, false},

		{int32(0), 0, 0, false},
		{int32(-1000), 0, 0, false},
		{"-5", 0, 0, false},
		{double(math.Inf(-1)), 0, 0, false},
		{nil, 0, 0, false},
		{"", 0, 0, false},

		{int64(expiryMillisMax + 1), 0, expiryMillisMax, true},
		{uint64(math.MaxUint64), 0, expiryMillisMax, true},
		{double(math.Inf(1)), 0, expiryMillisMax, true},
		{double(math.NaN()), 0, 0, true},
		{"soon", 0, 0, true},
		{true, 0, 0, true},
		{content.Table{}, 0, 0, true},
	} {
		headers := content.Table{{Name: headerDelay, Value: c.value}}
		if got, fault := delayOf(headers, feature.Level3); got != c.level3 || fault != "" {
			t.Errorf("level 3: %#v is a delay of %d (%q), want %d", c.value, got, fault, c.level3)
		}
		if got, fault := delayOf(headers, feature.Level4); got != c.level4 || (fault != "") != c.rejected {
			t.Errorf("level 4: %#v is a delay of %d (%q), want %d", c.value, got, fault, c.level4)
		}
	}
	if got, fault := delayOf(nil, feature.Level4); got != 0 || fault != "" {
		t.Errorf("no header is a delay of %d (%q)", got, fault)
	}
}
