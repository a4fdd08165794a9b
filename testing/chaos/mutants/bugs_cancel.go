package mutants

import "time"

// cancelMutants returns bugs that deliver a job after its cancellation was confirmed.
func cancelMutants() []Mutant {
	trial := Trial{Workloads: []string{"cancel"}, Length: 10 * time.Second, Checkers: []string{"cancel"}}
	const check = "\tif !s.running.IsEmpty() && endIfCanceled("
	return []Mutant{
		{
			Name: "canceled-requeued", About: "a running job that was canceled is requeued after a nack or the loss of its worker",
			Bug: []Edit{{"fsm/delivery_settle.go", check, `
	if end.kind != acked && end.kind != rejected {
		s.running.End(info.Hold.Delivery)
	}
` + check}},
			Trial: trial,
		},
		{
			Name: "canceled-stays", About: "the cancellation of a waiting job is confirmed, but the job stays",
			Bug: []Edit{{
				"fsm/job_cancel.go", "\tremoveCanceled(s, gen, e, departure{canceledBy: user, wasRead: freeWindowIDs(s, gen, &info)})\n",
				"\tfreeWindowIDs(s, gen, &info)\n",
			}},
			Trial: trial,
		},
	}
}
