package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// BenchmarkPutKeyRules changes a policy with keys that matches 50,000 queues, each with different
// arguments. The cost per queue should not depend on the number of rules.
//
//	go test ./fsm -run xxx -bench PutKeyRules
func BenchmarkPutKeyRules(b *testing.B) {
	const queues = 50_000
	d := newDriver(b)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
	for i := range queues {
		d.declare(fmt.Sprint("service-", i), table("x-concurrency", int32(i+1)))
	}
	for _, count := range []int{1, keyRulesMax} {
		b.Run(fmt.Sprint(count, "-rules"), func(b *testing.B) {
			var rules content.Table
			for i := range count {
				rules = append(rules, content.Field{Name: fmt.Sprint("tenant-", i), Value: table("weight", int32(2))})
			}
			for b.Loop() {
				d.putSettings("p", false, table("key-from", "routing-key", "key-rules", rules))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/queues, "ns/queue")
		})
	}
}
