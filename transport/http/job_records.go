package http

import (
	"fmt"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves /api/job-records, which says how long a virtual host keeps its finished jobs.

func (r *request) jobRecordsOf(vhost string) schema.JobRecords {
	var view fsm.JobRecordsView
	var asking int
	r.view(func(s *fsm.State) {
		view, _ = s.JobRecords(vhost)
		asking = s.QueuesAskingForRecords(vhost)
	})
	return schema.JobRecords{
		VHost: vhost, KeepMillis: view.ForMillis, Bodies: view.Bodies, MaxBytes: view.Bytes, RecordingQueues: asking,
		LimitBytes: view.LimitBytes, Bytes: view.Stream.Bytes, Events: view.Stream.Messages(),
		Since: timeOrZero(view.SinceMillis()), Shortened: view.Shortened,
		Skipped: view.Skipped, LastSkippedAt: timeOrZero(view.SkippedMillis),
		EarlierKeepMillis: view.EarlierMillis, EarlierUntil: timeOrZero(view.EarlierUntilMillis),
	}
}

func listJobRecords(r *request) (response, error) {
	var items []object
	for _, vhost := range r.visibleVHosts() {
		items = append(items, objectOf(r.jobRecordsOf(vhost)))
	}
	return r.respondList(items)
}

func getJobRecords(r *request) (response, error) {
	return r.respondObject(objectOf(r.jobRecordsOf(r.vhost())))
}

// shortenExistingParam makes new settings apply to the records that exist, too.
var shortenExistingParam = nonEmpty(boolParam("shorten_existing"))

func putJobRecords(r *request) (response, error) {
	keep, err := r.parseJobKeeping(r.vhost(), r.fields)
	if err != nil {
		return response{}, err
	}
	commands := []command.Command{keep}
	if shortenExistingParam.get(r) {
		commands = append(commands, &command.ShortenJobs{VHost: r.vhost()})
	}
	// A real request is checked too, so that the settings are not saved if the rest is refused.
	preview, err := r.previewJobRecords(commands...)
	if err != nil || dryRunParam.get(r) {
		return preview, err
	}
	err = r.submitJobKeeping(keep)
	if err == nil && shortenExistingParam.get(r) {
		err = r.shortenJobRecords()
	}
	if err != nil {
		return response{}, err
	}
	return noContent()
}

func (r *request) shortenJobRecords() error {
	if r.levelNow() < command.KindShortenJobs.Level() {
		return nil // At this level, the settings have shortened the records already.
	}
	return r.operate(nil, func(ref command.Ref) command.Command {
		return &command.ShortenJobs{Ref: ref, VHost: r.vhost()}
	})
}

func deleteJobRecords(r *request) (response, error) {
	err := r.checkJobRecordsLevel()
	if err != nil {
		return response{}, err
	}
	err = r.operate([]string{r.vhost()}, func(ref command.Ref) command.Command {
		return &command.ForgetJobs{Ref: ref, VHost: r.vhost()}
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}

// parseJobKeeping returns the command that gives a virtual host the settings in body.
func (r *request) parseJobKeeping(vhost string, body fields) (*command.KeepJobs, error) {
	for _, key := range slices.Sorted(maps.Keys(body)) {
		if !slices.Contains(jobKeepingKeys, key) {
			return nil, badRequest(fmt.Sprintf("unknown field %q; the fields are keep_millis, bodies and max_bytes", excerpt(key)))
		}
	}
	err := body.require("keep_millis")
	if err != nil {
		return nil, err
	}
	c := &command.KeepJobs{VHost: vhost}
	c.ForMillis, err = body.integer("keep_millis", 0)
	if err != nil {
		return nil, err
	}
	c.Bytes, err = body.integer("max_bytes", 0)
	if err != nil {
		return nil, err
	}
	c.Bodies, err = body.bool("bodies", false)
	if err != nil {
		return nil, err
	}
	return c, r.checkJobRecordsLevel()
}

func (r *request) submitJobKeeping(c *command.KeepJobs) error {
	return r.operate([]string{c.VHost}, func(ref command.Ref) command.Command {
		c.Ref = ref
		return c
	})
}

func (r *request) checkJobRecordsLevel() error {
	needed, level := command.KindKeepJobs.Level(), r.levelNow()
	if level < needed {
		return &broker.Refusal{Code: fsm.NotYet, Text: feature.NotYet("keeping finished jobs", needed, level)}
	}
	return nil
}

func (r *request) levelNow() (level uint32) {
	r.view(func(s *fsm.State) { level = s.FeatureLevel() })
	return level
}
