package arguments

import (
	"math"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

func TestExtremeRatesDoNotOverflow(t *testing.T) {
	for _, rate := range []string{"1/365d", "1000000000/365d", "1000000000/ms", "1/ms"} {
		definition := content.Table{{Name: "rate", Value: rate}, {Name: "burst", Value: int64(limitCountMax)}}
		own := ParsePolicyScheduling(definition)
		r := CombineScheduling(&own, &SchedulingSettings{}, &SchedulingSettings{}).QueueLimits.Rate
		if step := r.stepNanos(); step < 1 || r.Burst < 1 || r.Burst > math.MaxInt64/16/step {
			t.Errorf("rate %s has a step of %d ns and a burst of %d", rate, step, r.Burst)
		}
	}
}
