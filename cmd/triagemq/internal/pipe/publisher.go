package pipe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/amqpconn"
)

// Publisher publishes the records of its input as messages. Set the exported fields and then call
// Run once.
type Publisher struct {
	Framing
	Input   io.Reader
	Message client.Message // the template for every message
	Trace   client.Headers // for the messages without a traceparent; see TraceFromEnvironment
	Timeout time.Duration  // limits each send, and each wait for a confirm

	unconfirmed []pendingPublish // in input order
	read        int              // the number of records read
	confirmed   int
	timedOut    bool // a confirm has not arrived within Timeout
	errs        []error
	blankLines  lineCount
	linesWithCR lineCount
	splitsJSON  bool // the input seems to be one indented JSON document
}

// pendingPublish is a message that is waiting for its confirm.
type pendingPublish struct {
	number int // its position in the input, starting at 1
	*client.Receipt
}

func (m *pendingPublish) isDone() bool {
	select {
	case <-m.Done():
		return true
	default:
		return false
	}
}

// Run publishes records until the input ends, a message fails or interrupted ends. It then waits
// for the outcomes of all messages that were sent, unless ctx ends. It returns nil only if the
// whole input was confirmed.
func (p *Publisher) Run(ctx, interrupted context.Context, c *client.Client) error {
	reading, cancel := context.WithCancel(interrupted)
	defer cancel()
	records := make(chan record)
	// A read from a terminal or a pipe cannot be interrupted, so this goroutine may run until the
	// process exits.
	go func() {
		defer close(records)
		p.readRecords(p.Input, func(r record) bool {
			select {
			case records <- r:
				return true
			case <-reading.Done():
				return false
			}
		})
	}()
	for open := true; open && len(p.errs) == 0; {
		var first <-chan struct{}
		if len(p.unconfirmed) > 0 {
			first = p.unconfirmed[0].Done()
		}
		select {
		case <-interrupted.Done():
			open = false
		case <-first:
			p.awaitOldest(ctx)
		case r, more := <-records:
			if open = more; more {
				p.send(ctx, c, r)
			}
		}
	}
	for len(p.unconfirmed) > 0 {
		p.awaitOldest(ctx)
	}
	return p.result(interrupted)
}

func (p *Publisher) send(ctx context.Context, c *client.Client, r record) {
	p.read++
	if r.err != nil {
		p.fail(p.read, fmt.Errorf("cannot read the input: %w", r.err))
		return
	}
	if p.JSON && len(bytes.TrimSpace(r.text)) == 0 {
		return
	}
	m, err := p.decode(r.text, p.Message)
	if err != nil {
		err = fmt.Errorf("%v: %w", r.positionOf(err), err)
		p.fail(p.read, &exit.Error{Code: exit.Usage, Err: err})
		return
	}
	m.Headers = withTrace(m.Headers, p.Trace)
	if err := p.adaptKeys(&m); err != nil {
		p.fail(p.read, err)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	receipt, err := c.Send(ctx, m)
	if err != nil {
		p.fail(p.read, err)
		return
	}
	p.unconfirmed = append(p.unconfirmed, pendingPublish{p.read, receipt})
	switch {
	case p.JSON || p.Null || p.Whole:
	case len(bytes.TrimSpace(r.text)) == 0:
		p.blankLines.add(r.start)
	case bytes.ContainsRune(r.text, '\r'):
		p.linesWithCR.add(r.start)
	case p.read == 1:
		line := string(bytes.TrimSpace(r.text))
		expectsOneDocument := m.ID != "" || strings.Contains(m.ContentType, "json")
		p.splitsJSON = expectsOneDocument && (line == "{" || line == "[")
	}
}

// adaptKeys keeps the keys of the command line from dropping the messages after the first one.
func (p *Publisher) adaptKeys(m *client.Message) error {
	switch {
	case p.read == 1:
	case m.UniqueKey != "" || m.DebounceID != "":
		return exit.UsageErrorf("--unique-key and --debounce-id take one message, because only one would be kept. " +
			"To publish the input as one message, use --whole")
	case m.IdempotencyKey != "":
		m.IdempotencyKey += "#" + strconv.Itoa(p.read)
	}
	return nil
}

// Warnings describes the lines that Run sent as they were, but that are probably mistakes.
func (p *Publisher) Warnings() (warnings []string) {
	if c := p.blankLines; c.count > 0 {
		warnings = append(warnings, fmt.Sprintf("the input has %s, first at line %d. Each blank line becomes a message. "+
			"To leave them out, pipe the input through grep '[^[:space:]]'", output.Count(c.count, "blank line"), c.first))
	}
	if c := p.linesWithCR; c.count > 0 {
		warnings = append(warnings, fmt.Sprintf("the input has %s with a carriage return (CR) inside, first at line %d. "+
			"Only a line feed ends a message", output.Count(c.count, "line"), c.first))
	}
	if p.splitsJSON {
		warnings = append(warnings, "the input looks like one indented JSON document, but each of its lines becomes a message. "+
			"To publish it as one message, use --whole")
	}
	return warnings
}

// awaitOldest waits for the outcome of the oldest unconfirmed message. Confirms arrive in order, so
// after one timeout it does not wait again for each of the later messages.
func (p *Publisher) awaitOldest(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	oldest := p.unconfirmed[0]
	p.unconfirmed = p.unconfirmed[1:]
	if p.timedOut && !oldest.isDone() {
		cancel()
	}
	if err := oldest.Wait(ctx); err != nil {
		if ctx.Err() != nil {
			p.timedOut = true
			err = fmt.Errorf("%w: no confirm within %v", client.ErrUnknownOutcome, p.Timeout)
		}
		p.fail(oldest.number, err)
		return
	}
	p.confirmed++
}

// rangeError is an error that consecutive messages have in common.
type rangeError struct {
	first, last int
	error
}

func (e *rangeError) Unwrap() error { return e.error }

func (e *rangeError) Error() string {
	if e.first == e.last {
		return fmt.Sprintf("message %d: %v", e.first, e.error)
	}
	return fmt.Sprintf("messages %d to %d: %v", e.first, e.last, e.error)
}

func (p *Publisher) fail(number int, err error) {
	err = amqpconn.WithExitCode(err)
	if n := len(p.errs); n > 0 {
		if f, ok := p.errs[n-1].(*rangeError); ok && f.last == number-1 && f.error.Error() == err.Error() {
			f.last = number
			return
		}
	}
	p.errs = append(p.errs, &rangeError{number, number, err})
}

// result returns nil if all messages were confirmed. Otherwise it returns the failures and the
// number of confirmed messages.
func (p *Publisher) result(interrupted context.Context) error {
	if interrupted.Err() != nil {
		p.errs = append(p.errs, errors.New("interrupted"))
	}
	if len(p.errs) == 0 {
		return nil
	}
	return errors.Join(append(p.errs, fmt.Errorf("confirmed %d of %s read", p.confirmed, output.Messages(p.read)))...)
}
