package cli

import (
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestSchedulingFlags(t *testing.T) {
	runSteps(t,
		step{"policy set p --pattern ^a$", exit.Usage, "--definition JSON is missing"},
		step{`policy set p --pattern ^a$ --rate 1/s --definition {"rate":"2/s"}`, exit.Usage, "rate is set both by a flag and in --definition"},
		step{"policy set p --pattern ^a$ --key-rule acme:wieght=5", exit.Usage, `did you mean "weight"?`},
		step{"policy set p --pattern ^none$ --key-rate 1/s", exit.OK, "Warning: The policy does not set key-from"},
		step{"policy set p --pattern ^[ab]$ --key-rate 1/s", exit.OK, "Warning: These settings have no effect on queue a and 1 other queue: key-rate. Set key-from"},
		step{"queue show a", exit.OK, "Unused settings key-rate (set key-from"},
		step{"doctor", exit.Unhealthy, "queue a has settings without effect: key-rate"},
		step{`policy set p --pattern ^a$ --definition {"max-length":9007199254740993} --key-from header:tenant --key-ordered --key-rule urn:acme:weight=5 --key-rule urn:acme:rate=10/s,burst=3`, exit.OK, "Set policy p."},
		step{"policy show p", exit.OK, `{"key-from":"header:tenant","key-ordered":true,"key-rules":{"urn:acme":{"burst":3,"rate":"10/s","weight":5}},"max-length":9007199254740993}`},
		step{"queue show a", exit.OK, "Key from header:tenant Limits per key one at a time, in order Key rules urn:acme (burst=3, rate=10/1s, weight=5)"},
		step{"queue add c --key-rate 1/s", exit.Refused, "x-key-from"},
		step{"queue add c --key-from routing-key --key-concurrency 2 --key-max-length 7 --concurrency 9 --rate 100/1m --burst 5", exit.OK, "Created queue c."},
		step{"queue show c", exit.OK, "Limits per key at most 2 unacked; at most 7 ready Queue limits at most 9 unacked; rate 100/1m in bursts of up to 5"},
		step{"queue list", exit.OK, "DRAINS IN LIMITED KEYS WHY"},
	)
}
