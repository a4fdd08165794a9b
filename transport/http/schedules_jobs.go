package http

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// runJobsTimeout limits the search for the jobs of a schedule's runs. It is short because the web
// UI polls a schedule, and the search reads every queue of the virtual host.
const runJobsTimeout = time.Second

// runJobsParam asks for that search.
var runJobsParam = boolParam("jobs")

// addRecentRuns adds the recent runs of a schedule, with the states of their jobs if the request
// asks for them.
func (h *jobHandlers) addRecentRuns(r *request, out *schema.Schedule, sc *fsm.ScheduleView) {
	runs, zone := sc.RecentRuns(), scheduleZone(sc)
	byID, complete := h.findRunJobs(r, runs)
	out.RecentRuns = []schema.ScheduleRun{}
	for _, run := range runs {
		listed := pastRunOf(&run, zone)
		for _, j := range byID[run.JobID] {
			listed.Jobs = append(listed.Jobs, schema.RunJob{Queue: j.Queue, State: string(j.State), Failed: j.Failed, Error: j.Error})
		}
		out.RecentRuns = append(out.RecentRuns, listed)
	}
	if runJobsParam.get(r) {
		out.JobsComplete = &complete
	}
}

func (h *jobHandlers) findRunJobs(r *request, runs []fsm.ScheduleRun) (byID map[string][]*jobs.Job, complete bool) {
	var ids []string
	for _, run := range runs {
		if run.JobID != "" {
			ids = append(ids, run.JobID)
		}
	}
	if len(ids) == 0 || !runJobsParam.get(r) {
		return nil, true
	}
	ctx, cancel := context.WithTimeout(r.ctx(), runJobsTimeout)
	defer cancel()
	return h.broker.JobFinder().Latest(ctx, r.principal(r.vhost()), ids)
}
