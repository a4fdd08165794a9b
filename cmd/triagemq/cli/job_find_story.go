package cli

import (
	"slices"

	"github.com/triagemq/triagemq/transport/http/schema"
)

// A search returns one element for each stay of a job in a queue. A job that died, was replayed and
// died again has four of them, and is printed as one.

// joinStays returns each job once, as its last stay with the timeline of all stays.
func joinStays(stays []schema.Job) (jobs []schema.Job) {
	used := make([]bool, len(stays))
	next := func(from *schema.Job) int {
		return slices.IndexFunc(stays, func(to schema.Job) bool { return leadsTo(from, &to) })
	}
	follow := func(first int) {
		job := stays[first]
		used[first] = true
		for i := next(&job); i >= 0 && !used[i]; i = next(&job) {
			job, used[i] = continued(&job, stays[i]), true
		}
		jobs = append(jobs, job)
	}
	for i := range stays {
		hasEarlier := slices.ContainsFunc(stays, func(from schema.Job) bool { return leadsTo(&from, &stays[i]) })
		if !hasEarlier {
			follow(i)
		}
	}
	for i := range stays { // An undo returns a job to a place that it has had, which can close a cycle.
		if !used[i] {
			follow(i)
		}
	}
	return jobs
}

func leadsTo(from, to *schema.Job) bool {
	return from.WentToID != "" && from.WentToID == to.ID && from.WentTo == to.Queue && from.VHost == to.VHost
}

// continued returns a stay with the earlier steps of its job. It leaves out the arrival, because
// the step before that says where the job went.
func continued(earlier *schema.Job, stay schema.Job) schema.Job {
	steps := slices.DeleteFunc(slices.Clone(stay.Timeline), func(s schema.JobStep) bool { return s.Event == "enqueued" })
	stay.Timeline = slices.Concat(earlier.Timeline, steps)
	return stay
}
