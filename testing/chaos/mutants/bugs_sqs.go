package mutants

import "time"

// sqsMutants returns bugs in leases, FIFO queues and SNS topics.
func sqsMutants() []Mutant {
	trial := func(workload, checker string) Trial {
		return Trial{Workloads: []string{workload}, Faults: []string{"kill", "transfer"}, Length: 15 * time.Second, Checkers: []string{checker}}
	}
	return []Mutant{
		{
			Name: "lease-ends-early", About: "a received message is invisible for only half of its visibility timeout",
			Bug:   []Edit{{"fsm/lease_receive.go", "s.leaseDeadline(c.VisibilityMillis)", "s.leaseDeadline(c.VisibilityMillis/2)"}},
			Trial: trial("sqs", "lease"),
		},
		{
			Name: "extension-ignored", About: "the extension of a lease is confirmed but has no effect",
			Bug:   []Edit{{"fsm/lease.go", "\t\tgen.messages.SetReceipt(c.entry, rc)\n", ""}},
			Trial: trial("sqs", "lease"),
		},
		{
			Name: "delete-ignored", About: "some deletes are confirmed but leave the message in its queue",
			Bug: []Edit{{
				"fsm/lease.go", "LeaseDone {\n\t\t\ts.deleteClaimed",
				"LeaseDone && h.Delivery%100 != 0 {\n\t\t\ts.deleteClaimed",
			}},
			Trial: trial("sqs", "lease"),
		},
		{
			Name: "old-handle-deletes", About: "an outdated receipt handle deletes a FIFO message that another worker has received",
			Bug: []Edit{
				{"fsm/lease.go", "rc.Delivery != h.Delivery || ", ""},
				{"fsm/lease.go", "return !q.isOrdered()", "return true"},
			},
			Trial: trial("sqs-fifo", "lease"),
		},
		{
			Name: "late-delete-ignored", About: "a delete succeeds but leaves a message that has been received again",
			Bug:   []Edit{{"fsm/lease.go", "return !q.isOrdered()", "return false"}},
			Trial: trial("sqs", "lease"),
		},
		{
			Name: "lease-never-ends", About: "a message whose visibility timeout is changed stays invisible for an hour",
			Bug:   []Edit{{"fsm/lease.go", "s.leaseDeadline(spanMillis), 0, 0", "s.leaseDeadline(3_600_000), 0, 0"}},
			Trial: trial("sqs", "progress"),
		},
		{
			Name: "group-passes-lease", About: "a FIFO group delivers its next message while an older one is in flight",
			Bug:   []Edit{{"fsm/store/key.go", "if r.id().Less(s.entries.at(e).id()) {", "if r.id().Less(s.entries.at(e).id()) && s.leaseOf(r) == 0 {"}},
			Trial: trial("sqs-fifo", "group-order"),
		},
		{
			Name: "fifo-retry-duplicates", About: "a FIFO queue ignores the deduplication ID of a send",
			Bug:   []Edit{{"fsm/publish_send.go", "if isDeduplicated(s.env.Level, &into.found) {", "if false {"}},
			Trial: trial("sqs-fifo", "total"),
		},
		{
			Name: "topic-skips-queue", About: "some SNS publishes reach only the subscribers of one message format",
			Bug: []Edit{{"fsm/publish_send.go", "\t\tone := &copies[i]\n", `		one := &copies[i]
		if i > 0 && s.index%20 == 0 {
			continue
		}
`}},
			Trial: trial("sns", "total"),
		},
	}
}
