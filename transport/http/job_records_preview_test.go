package http

import (
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestDryRunsOfJobRecords(t *testing.T) {
	const (
		nothing = `{"dry_run":true,"job_records":{"deletes":false,"warning":"","events":0`
		minute  = `{"keep_millis":60000}`
		policy  = `{"pattern":"^logs$","definition":{"keep-jobs-for":2000}}`
		quota   = `{"` + quotasSection + `":[{"vhost":"/","value":{"max-bytes":10}}]}`
	)
	s, _ := startWithJob(t)
	s.runSteps(t, []step{
		{"PUT", "job-records/%2F?dry_run=true", minute, 200, nothing},
		{"PUT", "job-records/%2F?dry_run=true&shorten_existing=true", minute, 200, "from up to 1 day to 1 minute"},
		{"PUT", "job-records/%2F?dry_run=true", `{"keep_millis":1,"max_bytes":5}`, 400, "at least 1 MiB"},
		{"PUT", "job-records/%2F?shorten_existing=true", `{"keep_millis":0}`, 400, "no period"},
		{"PUT", "job-records/%2F?shorten_existing=", minute, 400, "must be true or false"},
		{"PUT", "vhost-limits/%2F/max-bytes?dry_run=true", `{"value":10}`, 200, "(1 event) will be deleted at once"},
		{"PUT", "vhost-limits/%2F/max-bytes?dry_run=true", `{}`, 400, "whole number"},
		{"PUT", "vhost-limits/%2F/max-queues?dry_run=true", `{"value":1}`, 400, "no dry run"},
		{"GET", "vhost-limits/%2F", "", 200, "[]"},
		{"PUT", "policies/%2F/p?dry_run=true", policy, 200, nothing},
		{"PUT", "policies/%2F/p?dry_run=true", `{"pattern":"(","definition":{"max-length":1}}`, 400, ""},
		{"PUT", "policies/%2F/p?dry_run=true", `{}`, 400, "pattern"},
		{"DELETE", "policies/%2F/p?dry_run=true", "", 404, ""},
		{"PUT", "operator-policies/%2F/p", policy, 201, ""},
		{"DELETE", "operator-policies/%2F/p?dry_run=true", "", 200, nothing},
		{"GET", "operator-policies/%2F/p", "", 200, "logs"},
		{"GET", "job-records/%2F", "", 200, `"keep_millis":86400000`},

		{"POST", "definitions-check", quota, 200, "job records in vhost '/': The oldest"},
		{"POST", "definitions", `{"job_records":[{"vhost":"/","keep_millis":1}]}`, 204, ""},
		{"GET", "job-records/%2F", "", 200, `"earlier_keep_millis":86400000,"earlier_until":"`},
		{"GET", "jobs/%2F/finished", "", 200, `"message_id":"a"`},
		{"PUT", "job-records/%2F?shorten_existing=true", minute, 204, ""},
		{"GET", "job-records/%2F", "", 200, `"earlier_keep_millis":0,"earlier_until":null`},
		{"POST", "definitions?report=true", quota, 200, "job records in vhost '/': The oldest"},
	})
}

// At level 5, existing records do not keep their period.
func TestShorterPeriodsAtLevel5(t *testing.T) {
	s := startAtLevel(t, feature.Level5)
	s.finishFirstJob(t)
	s.runSteps(t, []step{{"PUT", "job-records/%2F?shorten_existing=true", `{"keep_millis":60000}`, 204, ""}})
}

func TestJobRecordLossInWords(t *testing.T) {
	got := describeJobRecordLoss(fsm.JobRecordLoss{Events: 2, Bytes: 2048, ExcessBytes: 1 << 20, FromMillis: 129_600_000, ToMillis: 1500})
	const want = "This change shortens the period of existing job records from up to 36 hours to 1500 milliseconds, " +
		"and deletes the older ones. The oldest 2 KiB of job records (2 events) will be deleted at once. " +
		"The job records will be 1 MiB above their size limit, so the oldest will be deleted as new ones arrive."
	if got != want {
		t.Errorf("warning = %q, want %q", got, want)
	}
}
