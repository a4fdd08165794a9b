package http

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves /api/jobs and /api/job-types. They read this node's replica, and show only the
// queues that the user may read.

// jobBackend is the part of the broker that jobHandlers uses.
type jobBackend interface {
	publishAdmitter
	lossFinder
	JobFinder() *jobs.Finder
	CancelJobs(ctx context.Context, who broker.Principal, queue, id string) (broker.Cancellation, error)
	ReportProgress(ctx context.Context, who broker.Principal, queue, id, progress string) error
}

type jobHandlers struct{ broker jobBackend }

// jobSearchTimeout limits one search. The response says what it has not covered by then.
const jobSearchTimeout = 9 * time.Second

var (
	jobIDParam     = textParam("id", job.NameBytesMax)
	jobQueueParam  = nonEmptyText("queue", queueNameBytesMax)
	jobTypeParam   = nonEmptyText("type", job.NameBytesMax)
	jobFailedParam = boolParam("failed")
	jobLimitParam  = intParam("limit", 50, 1, 500)

	eventLimitParam = intParam("limit", 1000, 1, 1000)
	eventFromParam  = &param[jobs.RecordID]{name: "from", decode: parseRecordID}
)

// nonEmptyText is a textParam that must not be given as an empty text.
func nonEmptyText(name string, bytesMax int) *param[string] {
	p := nonEmpty(textParam(name, bytesMax))
	decode := p.decode
	p.decode = func(text string) (string, error) {
		if text == "" {
			return "", errors.New("must not be empty")
		}
		return decode(text)
	}
	return p
}

func parseRecordID(text string) (jobs.RecordID, error) {
	id, ok := jobs.ParseRecordID(text)
	if !ok {
		return id, errors.New("must be the ID of a record, such as 12.3456")
	}
	return id, nil
}

// jobVHosts returns the virtual host in the path, or else all in which the user has permissions.
func (r *request) jobVHosts() (vhosts []string) {
	if vhost, scoped := r.pathArgs["vhost"]; scoped {
		return []string{vhost}
	}
	r.view(func(s *fsm.State) {
		for _, vhost := range s.VHostNames() {
			if s.MayEnter(r.principal(vhost)) {
				vhosts = append(vhosts, vhost)
			}
		}
	})
	return vhosts
}

// findJobs searches one virtual host or all for the jobs that have an ID.
func (h *jobHandlers) findJobs(r *request) (response, error) {
	id := jobIDParam.get(r)
	if id == "" {
		return response{}, badRequest("id is missing: give a message ID, a correlation ID, an SQS message ID or a Celery task ID")
	}
	ctx, cancel := context.WithTimeout(r.ctx(), jobSearchTimeout)
	defer cancel()
	search, vhosts := newJobSearch(), r.jobVHosts()
	for _, vhost := range vhosts {
		if len(search.Jobs) >= jobs.JobsMax {
			text := fmt.Sprintf("There are too many matches, so virtual host %s was not searched.", vhost)
			search.Gaps = append(search.Gaps, schema.JobGap{VHost: vhost, Code: string(jobs.GapTooMany), Text: text})
			search.Complete = false
			continue
		}
		found := h.broker.JobFinder().FindInQueue(ctx, r.principal(vhost), jobQueueParam.get(r), id)
		addFoundJobs(&search, vhost, found, r.server.cfg.TraceURL)
	}
	r.addSkippedVHosts(&search)
	search.Losses = h.lossesOfJob(r, vhosts, id)
	if len(search.Jobs)+len(search.Losses) == 0 {
		search.Losses = h.recentLosses(ctx, r, vhosts)
	}
	return ok(objectOf(search))
}

// addSkippedVHosts adds a gap for each virtual host that the user can see but has no permissions
// in, unless the path names the one to search.
func (r *request) addSkippedVHosts(search *schema.JobSearch) {
	if _, scoped := r.pathArgs["vhost"]; scoped {
		return
	}
	for _, vhost := range r.visibleVHosts() {
		if r.hasVHostAccess(vhost) {
			continue
		}
		text := fmt.Sprintf("The search skipped virtual host %s, because you have no permissions in it.", vhost)
		search.Gaps = append(search.Gaps, schema.JobGap{VHost: vhost, Code: string(jobs.GapUnreadable), Text: text})
		search.Complete = false
	}
}

// listFinished responds with the newest jobs that have left their queues.
func (h *jobHandlers) listFinished(r *request) (response, error) {
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	filter := jobs.Filter{Queue: jobQueueParam.get(r), Type: jobTypeParam.get(r), Failed: jobFailedParam.get(r)}
	if filter.Queue != "" {
		if reason := r.readDenied(fsm.ObjectName{VHost: r.vhost(), Name: filter.Queue}); reason != "" {
			return response{}, notAuthorized(reason)
		}
	}
	search := newJobSearch()
	addJobResult(&search, r.vhost(), h.broker.JobFinder().Finished(ctx, r.principal(r.vhost()), filter, jobLimitParam.get(r)))
	return ok(objectOf(search))
}

// listEvents responds with one page of events, oldest first.
func (h *jobHandlers) listEvents(r *request) (response, error) {
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	read, err := h.broker.JobFinder().Events(ctx, r.principal(r.vhost()), eventFromParam.get(r), eventLimitParam.get(r))
	if errors.Is(err, jobs.ErrNoRecord) {
		return response{}, invalidParam("from", eventFromParam.get(r).String(), errors.New("is beyond the end of the records"))
	}
	if err != nil {
		return response{}, unavailable("cannot read the job records: " + err.Error())
	}
	page := schema.JobEventPage{Events: []schema.JobEvent{}, Next: read.Next.String(), More: read.More, Missed: read.Missed}
	for i := range read.Events {
		page.Events = append(page.Events, jobEventJSON(&read.Events[i]))
	}
	return ok(objectOf(page))
}

// listJobTypes responds with the statistics of the types that have run in the last hour. The row
// for the types beyond the limits has no queue and names nothing, so every user may see it.
func listJobTypes(r *request) (response, error) {
	types := []object{}
	for _, vhost := range r.jobVHosts() {
		var views []fsm.JobTypeView
		r.view(func(s *fsm.State) { views = s.JobTypes(vhost, time.Now().UnixMilli()) })
		for i := range views {
			v := &views[i]
			isShown := v.Recent.Attempts+v.Recent.Failures > 0 && (!jobQueueParam.isSet(r) || v.Queue == jobQueueParam.get(r))
			if isShown && (v.Queue == "" || r.readDenied(fsm.ObjectName{VHost: vhost, Name: v.Queue}) == "") {
				types = append(types, objectOf(jobTypeJSON(v)))
			}
		}
	}
	return ok(types)
}
