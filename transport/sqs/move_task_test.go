package sqs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// fill sends messages to a queue without the checks of the front end.
func (c *testClient) fill(queue string, bodies ...string) {
	c.t.Helper()
	send := command.Send{Name: queue}
	for _, body := range bodies {
		var one command.SendCopy
		one.Properties, one.Body = (&message.Message{ID: newUUID(), Body: body, GroupID: "g", DeduplicationID: body}).Content()
		send.Entries = append(send.Entries, command.SendEntry{Copies: []command.SendCopy{one}})
	}
	c.asGuest(func(ref command.Ref, request uint64) command.Command {
		send.Ref, send.Request = ref, request
		return &send
	})
}

// leaseAll receives up to ten messages for the given time.
func (c *testClient) leaseAll(queue string, millis uint32) []fsm.Effect {
	c.t.Helper()
	return c.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.Receive{Ref: ref, Request: request, Queue: queue, Messages: 10, VisibilityMillis: millis}
	}).Items
}

// addDeadLetters creates a queue, and lets some messages fail in it until they are in deadQueue.
func (c *testClient) addDeadLetters(queue, deadQueue string, bodies ...string) {
	c.t.Helper()
	c.addQueue(deadQueue)
	c.addQueue(queue, fsm.AttributeDeadLetterQueue, deadQueue, fsm.AttributeMaxReceives, "1")
	c.fill(queue, bodies...)
	for len(c.contents(queue)) > 0 {
		c.leaseAll(queue, 0)
	}
}

func (c *testClient) latestTask(queue string) moveTask {
	c.t.Helper()
	var list listMoveTasksResult
	if c.must("ListMessageMoveTasks", listMoveTasksRequest{SourceARN: c.arn(queue)}, &list); len(list.Results) != 1 {
		c.t.Fatalf("the tasks are %+v, want one", list.Results)
	}
	return list.Results[0]
}

func TestMoveTaskReturnsMessagesToTheirSources(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		for _, suffix := range []string{"", ".fifo"} {
			a, b, dead := "a"+suffix, "b"+suffix, "dead"+suffix
			c.addDeadLetters(a, dead, "a1", "a2")
			c.addDeadLetters(b, dead, "b1")
			c.must("StartMessageMoveTask", startMoveTaskRequest{SourceARN: c.arn(dead)}, nil)
			pass(1)
			task := c.latestTask(dead)
			if want := (moveTask{Status: "COMPLETED", SourceARN: c.arn(dead), Moved: 3, ToMove: 3, StartedMillis: task.StartedMillis}); task != want || task.StartedMillis == 0 {
				t.Errorf("the task is %+v, want %+v", task, want)
			}
			c.expectContents(a, "a1", "a2")
			if got := c.leaseAll(b, 1000); len(got) != 1 || got[0].Lease.Receives != 1 || got[0].Queue != "" {
				t.Errorf("the moved message is received as %+v", got)
			}
		}
	})
}

func TestMoveTaskKeepsItsRateUntilCanceled(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		c.addDeadLetters("q", "dead", strings.Split("abcdefghijklmnopqrst", "")...)
		c.addQueue("to")
		var handle taskHandle
		start := startMoveTaskRequest{c.arn("dead"), c.arn("to"), new(2)}
		c.must("StartMessageMoveTask", start, &handle)
		c.mustFail("StartMessageMoveTask", start, codeInvalidParameterValue, "already a task running")
		pass(2)
		if task := c.latestTask("dead"); task.Status != "RUNNING" || task.TaskHandle != handle.TaskHandle || task.Rate != 2 || task.DestinationARN != c.arn("to") {
			t.Errorf("the task is %+v", task)
		}
		var canceled cancelMoveTaskResult
		c.must("CancelMessageMoveTask", handle, &canceled)
		pass(2)
		c.expectContents("to", "a", "b", "c", "d", "e")
		if task := c.latestTask("dead"); task.Status != "CANCELLED" || task.TaskHandle != "" || canceled.Moved != 5 {
			t.Errorf("the task is %+v after moving %d messages", task, canceled.Moved)
		}

		c.must("StartMessageMoveTask", start, &handle)
		c.dropQueue("to")
		pass(2)
		var list listMoveTasksResult
		c.must("ListMessageMoveTasks", listMoveTasksRequest{c.arn("dead"), new(10)}, &list)
		if len(list.Results) != 2 || list.Results[0].Status != "FAILED" || list.Results[0].FailureReason != "AWS.SimpleQueueService.NonExistentQueue" {
			t.Errorf("the tasks are %+v", list.Results)
		}
		c.mustFail("CancelMessageMoveTask", handle, codeInvalidParameterValue, "already ended")
	})
}

func TestMoveTaskLeavesMessagesWithoutSource(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		c.addDeadLetters("q", "dead", "failed")
		c.fill("dead", "direct")
		c.must("StartMessageMoveTask", startMoveTaskRequest{SourceARN: c.arn("dead")}, nil)
		pass(1)
		if task := c.latestTask("dead"); task.Status != "FAILED" || task.Moved != 1 || !strings.Contains(task.FailureReason, "not moved: 1") {
			t.Errorf("the task is %+v", task)
		}
		c.expectContents("dead", "direct")
	})
}

func TestMoveTaskValidation(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.addDeadLetters("q", "dead")
		c.addQueue("to.fifo")
		const start = "StartMessageMoveTask"
		dead := c.arn("dead")
		c.mustFail(start, startMoveTaskRequest{}, codeMissingParameter, "SourceArn")
		c.mustFail(start, startMoveTaskRequest{SourceARN: c.url("dead")}, codeInvalidParameterValue, "SourceArn")
		c.mustFail(start, startMoveTaskRequest{SourceARN: c.arn("missing")}, codeResourceNotFound, "SourceArn")
		c.mustFail(start, startMoveTaskRequest{SourceARN: c.arn("q")}, codeInvalidParameterValue, "Dead Letter Queue")
		c.mustFail(start, startMoveTaskRequest{dead, c.arn("missing"), nil}, codeResourceNotFound, "DestinationArn")
		c.mustFail(start, startMoveTaskRequest{dead, c.arn("to.fifo"), nil}, codeInvalidParameterValue, "FIFO")
		c.mustFail(start, startMoveTaskRequest{dead, dead, nil}, codeInvalidParameterValue, "differ")
		for _, rate := range []int{0, 501} {
			c.mustFail(start, startMoveTaskRequest{dead, "", &rate}, codeInvalidParameterValue, fmt.Sprint(rate))
		}
		c.mustFail("ListMessageMoveTasks", listMoveTasksRequest{dead, new(11)}, codeInvalidParameterValue, "MaxResults")
		c.mustFail("CancelMessageMoveTask", taskHandle{"garbage"}, codeInvalidParameterValue, "TaskHandle")
		c.mustFail("CancelMessageMoveTask", taskHandle{taskHandlePrefix + "0"}, codeResourceNotFound, "does not exist")
	})
}
