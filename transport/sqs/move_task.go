package sqs

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// A message move task is a background move (see fsm/move_task.go). Its handle is the name of the
// move, under which the management API and the web UI also show it.

const (
	taskHandlePrefix = "sqs-"
	taskRateMax      = 500
	tasksListedMax   = 10
)

// moveTaskActions lists the actions of message move tasks.
func moveTaskActions() []action {
	return []action{
		sqsAction("StartMessageMoveTask", (*call).startMoveTask),
		sqsAction("CancelMessageMoveTask", (*call).cancelMoveTask),
		sqsAction("ListMessageMoveTasks", (*call).listMoveTasks),
	}
}

type startMoveTaskRequest struct {
	SourceARN      string `json:"SourceArn"`
	DestinationARN string `json:"DestinationArn"`
	Rate           *int   `json:"MaxNumberOfMessagesPerSecond"`
}

// taskHandle is the result of StartMessageMoveTask, and the request of CancelMessageMoveTask.
type taskHandle struct {
	TaskHandle string `json:"TaskHandle"`
}

func (c *call) startMoveTask(in *startMoveTaskRequest) (*taskHandle, error) {
	// A message that is in flight is not waiting for a move, so it does not count as left behind.
	plan := browse.Plan{Filter: browse.Filter{State: browse.Ready}}
	if in.Rate != nil {
		if *in.Rate < 1 || *in.Rate > taskRateMax {
			return nil, errInvalidValue("MaxNumberOfMessagesPerSecond", *in.Rate, fmt.Sprintf("It must be from 1 to %d.", taskRateMax))
		}
		plan.Rate = uint32(*in.Rate)
	}
	start := command.StartMoveTask{Name: taskHandlePrefix + newUUID()}
	var invalid error
	err := c.read(func(s *fsm.State) {
		start.Queue, start.To, invalid = c.taskQueues(s, in)
		plan.Filter.UpToIndex = s.Applied() // A message that fails again must not be moved again.
	})
	if err = cmp.Or(err, invalid); err != nil {
		return nil, err
	}
	start.Plan = plan.Encode()
	_, err = c.change(c.queueARN(start.Queue), false, func(ref command.Ref, request uint64) command.Command {
		start.Ref, start.Request = ref, request
		return &start
	})
	switch {
	case isRefusal(err, fsm.Conflict):
		return nil, newError(codeInvalidParameterValue, "There is already a task running. Only one active task is allowed for a source queue arn at a given time.")
	case isRefusal(err, fsm.NotFound):
		return nil, errNoResource("SourceArn or DestinationArn")
	}
	return &taskHandle{start.Name}, err
}

// taskQueues returns the names of the queues of a new task. to is "" for the default destination.
func (c *call) taskQueues(s *fsm.State, in *startMoveTaskRequest) (from, to string, err error) {
	if from, _, err = c.taskSource(s, in.SourceARN); err != nil {
		return "", "", err
	}
	if len(s.DeadLetterSources(c.who.VHost, from)) == 0 {
		return "", "", newError(codeInvalidParameterValue, "Source queue must be configured as a Dead Letter Queue.")
	}
	if in.DestinationARN == "" {
		return from, "", nil
	}
	if to, err = parseQueueARN("DestinationArn", in.DestinationARN); err != nil {
		return "", "", err
	}
	source, _ := s.QueueAttributes(c.who.VHost, from)
	switch destination, exists := s.QueueAttributes(c.who.VHost, to); {
	case !exists:
		err = errNoResource("DestinationArn")
	case to == from:
		err = errInvalidValue("DestinationArn", in.DestinationARN, "It must differ from SourceArn.")
	case (source.Attributes[fsm.AttributeFIFOQueue] == "true") != (destination.Attributes[fsm.AttributeFIFOQueue] == "true"):
		err = errInvalidValue("DestinationArn", in.DestinationARN, "Either both queues must be FIFO queues, or neither.")
	}
	return from, to, err
}

// taskSource returns the name and the tasks of the queue that the parameter SourceArn refers to.
func (c *call) taskSource(s *fsm.State, arn string) (name string, tasks []fsm.MoveView, err error) {
	if name, err = parseQueueARN("SourceArn", arn); err != nil {
		return "", nil, err
	}
	tasks, denied := s.MoveTasks(c.who, name)
	if denied != "" {
		return "", nil, errDenied(denied)
	}
	if _, exists := s.QueueAttributes(c.who.VHost, name); !exists {
		return "", nil, errNoResource("SourceArn")
	}
	return name, tasks, nil
}

func parseQueueARN(parameter, arn string) (string, error) {
	if arn == "" {
		return "", errMissing(parameter)
	}
	name, ok := parseARN(arn, serviceSQS)
	if !ok {
		return "", errInvalidValue(parameter, arn, "It must be the ARN of a queue.")
	}
	return name, nil
}

func errNoResource(parameter string) error {
	return newError(codeResourceNotFound, "The resource that you specified for the %s parameter doesn't exist.", parameter)
}

type cancelMoveTaskResult struct {
	Moved int64 `json:"ApproximateNumberOfMessagesMoved"`
}

func (c *call) cancelMoveTask(in *taskHandle) (*cancelMoveTaskResult, error) {
	if in.TaskHandle == "" {
		return nil, errMissing("TaskHandle")
	}
	if !strings.HasPrefix(in.TaskHandle, taskHandlePrefix) || len(in.TaskHandle) > command.ShortStringBytesMax {
		return nil, newError(codeInvalidParameterValue, "Value for parameter TaskHandle is invalid.")
	}
	reply, err := c.change(in.TaskHandle, false, func(ref command.Ref, request uint64) command.Command {
		return &command.CancelMoveTask{Ref: ref, Request: request, Name: in.TaskHandle}
	})
	if isRefusal(err, fsm.NotFound) {
		return nil, newError(codeResourceNotFound, "Task does not exist.")
	}
	return &cancelMoveTaskResult{int64(reply.Count)}, err
}

type listMoveTasksRequest struct {
	SourceARN  string `json:"SourceArn"`
	MaxResults *int   `json:"MaxResults"`
}

type listMoveTasksResult struct {
	Results []moveTask `json:"Results" query:"ListMessageMoveTasksResultEntry"`
}

type moveTask struct {
	TaskHandle     string `json:"TaskHandle,omitempty"` // only while the task runs
	Status         string `json:"Status"`
	SourceARN      string `json:"SourceArn"`
	DestinationARN string `json:"DestinationArn,omitempty"`
	Rate           int    `json:"MaxNumberOfMessagesPerSecond,omitempty"`
	Moved          int64  `json:"ApproximateNumberOfMessagesMoved"`
	ToMove         int64  `json:"ApproximateNumberOfMessagesToMove"`
	FailureReason  string `json:"FailureReason,omitempty"`
	StartedMillis  int64  `json:"StartedTimestamp"`
}

func (c *call) listMoveTasks(in *listMoveTasksRequest) (*listMoveTasksResult, error) {
	limit := 1
	if in.MaxResults != nil {
		if limit = *in.MaxResults; limit < 1 || limit > tasksListedMax {
			return nil, errInvalidValue("MaxResults", limit, fmt.Sprintf("It must be from 1 to %d.", tasksListedMax))
		}
	}
	var tasks []fsm.MoveView
	var invalid error
	err := c.read(func(s *fsm.State) { _, tasks, invalid = c.taskSource(s, in.SourceARN) })
	result := new(listMoveTasksResult)
	for i := range min(limit, len(tasks)) {
		result.Results = append(result.Results, describeTask(&tasks[i], in.SourceARN))
	}
	return result, cmp.Or(err, invalid)
}

// describeTask describes a task of the queue with the given ARN. On AWS, the destination is always
// in the same region and account.
func describeTask(m *fsm.MoveView, sourceARN string) moveTask {
	plan, _ := browse.DecodePlan(m.Plan) // A plan from a newer version is shown without its rate.
	task := moveTask{SourceARN: sourceARN, Rate: int(plan.Rate), Moved: int64(m.Moved), ToMove: int64(m.Expected), StartedMillis: m.StartedMillis}
	if m.To != "" {
		task.DestinationARN = siblingARN(sourceARN, m.To)
	}
	switch {
	case m.State == fsm.MoveRunning:
		task.Status, task.TaskHandle = "RUNNING", m.Name
	case m.State == fsm.MoveCancelled:
		task.Status = "CANCELLED"
	case m.State == fsm.MoveFailed && strings.HasPrefix(m.Reason, "no queue '"+m.To+"'"):
		task.Status, task.FailureReason = "FAILED", string(codeQueueDoesNotExist)
	case m.State == fsm.MoveFailed:
		task.Status, task.FailureReason = "FAILED", sentence(m.Reason)
	case m.Left > 0:
		task.Status = "FAILED"
		task.FailureReason = fmt.Sprintf("Messages not moved: %d. They had no source queue, their destination was full or deleted, or a client took them first.", m.Left)
	default:
		task.Status = "COMPLETED"
	}
	return task
}
