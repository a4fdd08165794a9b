package amqp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/text"
)

// This file answers the two questions with which a job library sets up a queue.

const (
	// queueArgumentsBytesMax limits the headers of a question to triagemq.queue, which are kept
	// until it is answered.
	queueArgumentsBytesMax = 2 << 10
	schedulesBytesMax      = 1 << 20
	setupTimeout           = 10 * time.Second
)

type queueAnswer struct {
	KeyHeader     string              `json:"key_header"`
	PriorityMax   uint8               `json:"priority_max"`
	DeliveryLimit int64               `json:"delivery_limit"`
	Ordered       bool                `json:"ordered"`
	Records       bool                `json:"records"`
	Differences   []settingDifference `json:"differences"`
}

type settingDifference struct {
	Text       string `json:"text"`
	Overridden bool   `json:"overridden"`
}

// describeQueue answers a question to triagemq.queue.
func (s *Server) describeQueue(ctx context.Context, who broker.Principal, name string, wanted content.Table) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	q, err := s.broker.DescribeJobQueue(ctx, who, name, wanted)
	if err != nil {
		return nil, err
	}
	answer := queueAnswer{q.KeyHeader, q.PriorityMax, q.DeliveryLimit, q.Ordered, q.Records, []settingDifference{}}
	for _, d := range q.Differences {
		answer.Differences = append(answer.Differences, settingDifference{differenceText(who.VHost, name, d), d.Overridden})
	}
	return answer, nil
}

func differenceText(vhost, queue string, d fsm.SettingDifference) string {
	has := "no " + d.Key
	if d.Has != nil {
		has = fmt.Sprintf("%s=%v", d.Key, d.Has)
	}
	cause := ""
	if d.Overridden {
		cause = " because of an override or a policy"
	}
	flag := "--" + d.Key
	if on, isFlag := d.Want.(bool); isFlag {
		flag += fmt.Sprintf("=%t", on)
	} else {
		flag += " " + text.ShellWord(fmt.Sprint(d.Want))
	}
	return fmt.Sprintf("Queue '%s' has %s%s, but the application asks for %v. To change the queue, run: triagemq queue set %s %s%s",
		queue, has, cause, d.Want, text.ShellWord(queue), flag, vhostFlag(vhost))
}

func vhostFlag(vhost string) string {
	if vhost == "/" {
		return ""
	}
	return " --vhost " + text.ShellWord(vhost)
}

// saveSchedules answers a question to triagemq.schedule.
func (s *Server) saveSchedules(ctx context.Context, who broker.Principal, queue string, body []byte) (any, error) {
	var declared broker.JobSchedules
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&declared); err != nil {
		const format = "the body must be a JSON object of at most 1 MiB with types and schedules: %v"
		return nil, &jobs.StatusError{Code: jobs.StatusInvalid, Text: fmt.Sprintf(format, err)}
	}
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	changes, err := s.broker.SaveJobSchedules(ctx, who, queue, &declared)
	warnings := append([]string{}, changes.Warnings...)
	for _, name := range changes.Foreign {
		const format = "Schedule '%s' publishes a job that this worker does not handle. If no worker does, run: triagemq schedule delete %s%s"
		warnings = append(warnings, fmt.Sprintf(format, name, text.ShellWord(name), vhostFlag(who.VHost)))
	}
	return map[string][]string{"warnings": warnings}, err
}

// refusalOf returns the answer to a question that has failed.
func refusalOf(err error) *jobs.StatusError {
	if known, is := errors.AsType[*jobs.StatusError](err); is {
		return known
	}
	if r, is := errors.AsType[*broker.Refusal](err); is && r.Code != fsm.NotYet {
		return jobs.RefusalOf(r.Code, r.Text)
	}
	return &jobs.StatusError{Code: jobs.StatusUnavailable, Text: err.Error()}
}
