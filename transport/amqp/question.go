package amqp

import (
	"encoding/json"
	"errors"
	"math"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// A question is a publish to one of the two exchanges below. This node answers it with a direct
// reply that has a JSON body. Nothing enters the log, so alarms and publish rates do not apply. The
// reader does not wait for the answer, and confirms the publish as soon as it has accepted it.
//
// The names of the exchanges are also the capabilities that announce them, and the type properties
// of their answers.
const (
	statusExchange = "triagemq.status"
	nodesExchange  = "triagemq.nodes"

	typeRefusal   = "triagemq.refusal" // the type of an answer that is a jobs.StatusError
	headerJobWait = "x-job-wait"
)

// These constants limit the unanswered questions, each of which has a goroutine. They are above the
// broker's limits on waiting requests, so that those cannot crowd out the others.
const (
	questionsPerConnectionMax = 2500
	questionsMax              = 6000
)

func isQuestionExchange(name []byte) bool {
	return string(name) == statusExchange || string(name) == nodesExchange
}

// question holds what the properties of a question say.
type question struct {
	correlationID, replyTo string
	jobID                  string
	wait                   time.Duration // negative if the header is invalid
}

// beginQuestion handles the content header of a question. The body is ignored.
func (ch *channel) beginQuestion(header *wire.ContentHeader) *exception {
	const method = wire.IDBasicPublish
	if header.BodySize > math.MaxInt32 {
		return exceptionf(preconditionFailed, method, "message size %d is larger than 2 GiB", header.BodySize)
	}
	summary, err := content.Scan(header.Properties)
	if err != nil {
		return &exception{syntaxError, err.Error(), method}
	}
	var identity content.Identity
	identity.Scan(header.Properties)
	id, _ := content.Find(summary.Headers, headerJobID)
	pub := &ch.incoming
	pub.question = &question{
		correlationID: string(identity.CorrelationID), replyTo: string(summary.ReplyTo), jobID: jobIDOf(id),
		wait: parseWait(summary.Headers),
	}
	pub.remainingBytes, pub.nextFrame = int(header.BodySize), expectBody
	ch.continueQuestion()
	return nil
}

// parseWait returns the time in the header x-job-wait, or -1 if that is invalid.
func parseWait(headers []byte) time.Duration {
	header, present := content.Find(headers, headerJobWait)
	if !present {
		return 0
	}
	millis, valid := millisOf(header)
	if !valid || millis < 0 || millis > jobs.StatusWaitMax.Milliseconds() {
		return -1
	}
	return time.Duration(millis) * time.Millisecond
}

// continueQuestion accepts the channel's question once its body has ended.
func (ch *channel) continueQuestion() {
	c, pub, q := ch.conn, &ch.incoming, ch.incoming.question
	if pub.remainingBytes > 0 {
		return
	}
	pub.nextFrame = expectMethod
	if ch.confirmMode {
		pub.command.Confirm = ch.publishSeq.Add(1)
	}
	c.mu.Lock()
	to := ch.replyConsumer
	c.mu.Unlock()
	if q.replyTo != directReplyTo || to.address == "" {
		// Without a return, the client would wait for an answer and never learn why it gets none.
		pub.command.Mandatory, pub.pseudo.reported.jobID = true, q.jobID
		ch.answerPseudoPublish(fsm.PreconditionFailed,
			"consume from "+directReplyTo+" on this channel, and set the request's reply-to to that name")
		return
	}
	ch.answerPseudoPublish(fsm.OK, "")
	if string(pub.exchange) == statusExchange {
		ch.askStatus(q, to, string(pub.key))
		return
	}
	nodes := struct {
		Nodes      []string `json:"nodes"`
		JobHeaders bool     `json:"job_headers"`
	}{append([]string{}, c.nodeAddrs()...), !c.jobHeadersOff()}
	ch.answer(q, to, nodesExchange, nodes)
}

// askStatus starts the goroutine that answers a question about a job.
func (ch *channel) askStatus(q *question, to replyConsumer, queue string) {
	c, s, who := ch.conn, ch.conn.server, ch.conn.principal()
	own, all := c.questions.Add(1), s.questions.Add(1)
	finish := func(answerType string, answer any) {
		c.questions.Add(-1)
		s.questions.Add(-1)
		ch.answer(q, to, answerType, answer)
	}
	switch {
	case q.wait < 0:
		finish(typeRefusal, &jobs.StatusError{Code: jobs.StatusInvalid, Text: headerJobWait + " must be from 0 to 60000 milliseconds"})
	case own > questionsPerConnectionMax || all > questionsMax:
		finish(typeRefusal, &jobs.StatusError{Code: jobs.StatusBusy, Text: "too many requests have not been answered yet"})
	default:
		s.goroutines.Go(func() {
			status, err := s.broker.JobFinder().Status(to.ctx, who, queue, q.jobID, q.wait)
			if err == nil {
				finish(statusExchange, status)
				return
			}
			refusal, known := errors.AsType[*jobs.StatusError](err)
			if !known { // The consumer has ended, so it will not get this answer.
				refusal = &jobs.StatusError{Code: jobs.StatusUnavailable, Text: err.Error()}
			}
			finish(typeRefusal, refusal)
		})
	}
}

// answer delivers the answer to a question, unless its consumer has ended. It may run on any
// goroutine.
func (ch *channel) answer(q *question, to replyConsumer, answerType string, answer any) {
	body, _ := json.Marshal(answer) // It has only texts, numbers and flags.
	p := content.Properties{Has: content.HasContentType | content.HasType, ContentType: "application/json", Type: answerType}
	if q.correlationID != "" {
		p.Has, p.CorrelationID = p.Has|content.HasCorrelationID, q.correlationID
	}
	ch.TakeReply(broker.DirectReply{Address: to.address, Properties: p.Append(nil), Body: body})
}
