package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// moving is a command that moves the messages that fit a filter. The cluster does it: this process asks for it, shows how far it is, and has it end where somebody interrupts that.
type moving struct {
	in     *Invocation
	fs     *flag.FlagSet
	client *ClientFlags
	filter *filterFlags
	yes    bool
	asJSON bool
	dry    bool
	detach bool
	rate   uint   // messages a second; 0: no limit
	limit  uint64 // messages; 0: all
	path   string // of the API
	done   string // "Moved"
	stay   string // why some that fit may stay
	look   string // the command that shows what there is, where nothing fits
	undoes bool   // it takes back a move

	undoable bool // and another can take back this one

	otherwise string // the queue where none is named; "" where one has to be
}

// movePlan is what would be moved.
type movePlan struct {
	Moved int            `json:"moved"`
	Left  int            `json:"left"` // they fit, and stay: a consumer has them, or there is no queue for them
	To    map[string]int `json:"to"`
	UpTo  uint64         `json:"up_to"`
	Next  *string        `json:"next"`
}

// moveAnswer is a move that the cluster carries out, as the API has it. It is what --json prints too.
type moveAnswer struct {
	Name     string  `json:"name"` // for undo
	VHost    string  `json:"vhost"`
	Queue    string  `json:"queue"`
	Way      string  `json:"way"`
	To       string  `json:"to"`
	Undoes   string  `json:"undoes"`
	Rate     int     `json:"rate"`
	State    string  `json:"state"` // running, done, cancelled, failed
	Reason   string  `json:"reason"`
	User     string  `json:"user"`
	Expected *uint64 `json:"expected"`
	Moved    uint64  `json:"moved"`
	Left     uint64  `json:"left"`
	Started  int64   `json:"started"`
	Ended    *int64  `json:"ended"`
}

func (in *Invocation) newMoving() *moving {
	fs := in.Flags()
	m := &moving{in: in, fs: fs, client: in.ClientFlags(fs), filter: addFilter(fs), stay: "consumers have them, or there is no room where they would go"}
	addYes(fs, &m.yes)
	fs.BoolVar(&m.dry, "dry-run", false, "say how many messages it would be, and change nothing")
	fs.BoolVar(&m.asJSON, "json", false, "print what was moved as JSON")
	fs.BoolVar(&m.detach, "detach", false, "do not wait for the end: triagemq message moves tells how far it is")
	fs.UintVar(&m.rate, "rate", 0, "at most this `number` of messages a second; 0 is no limit")
	fs.Func("limit", "at most this `number` of messages; without it all", func(value string) (err error) {
		if m.limit, err = strconv.ParseUint(value, 10, 31); err != nil || m.limit == 0 {
			return errors.New("want a number, 1 or more")
		}
		return nil
	})
	return m
}

func moveTo(in *Invocation) error {
	m := in.newMoving()
	m.undoable = true
	to := m.fs.String("to", "", "`queue` that they go to")
	return m.queue("move", "Moved", func() error {
		m.filter.query.Set("to", *to)
		return nil
	})
}

func deleteMessages(in *Invocation) error {
	m := in.newMoving()
	forever := m.fs.Bool("forever", false, "do not keep them for ten minutes: frees their memory at once, and cannot be undone")
	return m.queue("delete", "Deleted", func() error {
		m.undoable = !*forever
		if *forever {
			m.filter.query.Set("forever", "true")
		}
		return nil
	})
}

func hurry(in *Invocation) error {
	m := in.newMoving()
	m.stay = "they are not delayed"
	return m.queue("hurry", "Hurried", nil)
}

func undo(in *Invocation) error {
	m := in.newMoving()
	words, err := in.Parse(m.fs, 1, 1)
	if err != nil {
		return err
	}
	m.path, m.done, m.undoes = apiPath("moves", m.filter.vhost, words[0], "undo"), "Returned", true
	return m.run()
}

// queue runs a command whose first argument is a queue.
func (m *moving) queue(way, done string, more func() error) error {
	least := 1
	if m.otherwise != "" {
		least = 0
	}
	words, err := m.in.Parse(m.fs, least, 1)
	if err != nil {
		return err
	}
	words = append(words, m.otherwise)
	if more != nil {
		if err := more(); err != nil {
			return err
		}
	}
	m.path, m.done = apiPath("queues", m.filter.vhost, words[0], "messages", way), done
	return m.run()
}

func (m *moving) run() error {
	c, err := m.client.Open()
	if err != nil {
		return err
	}
	ctx, stop := m.in.UntilInterrupted()
	defer stop()
	plan, err := m.plan(ctx, c)
	if err != nil {
		return err
	}
	if m.undoes && plan.Moved+plan.Left == 0 {
		return &Error{Refused, errors.New("there is nothing to take back: no queue that you may read has messages of that move. Deleted ones are kept for ten minutes")}
	}
	if m.dry || plan.Moved == 0 {
		return m.reportPlan(plan)
	}
	if err := m.in.confirm(m.yes, fmt.Sprintf("%s%s. Go on?", messages(plan.Moved), destinations(plan.To))); err != nil {
		return err
	}
	a, err := m.start(ctx, c, plan.UpTo)
	if err != nil {
		return err
	}
	if !m.detach {
		a, err = m.follow(ctx, c, a, plan.Moved)
	}
	return errors.Join(m.report(&a), err)
}

// plan asks what would be moved.
func (m *moving) plan(ctx context.Context, c *Client) (total movePlan, err error) {
	total.To = map[string]int{}
	query := maps.Clone(m.filter.query)
	query.Set("dry_run", "true")
	for more := true; more; {
		var a movePlan
		err := m.persist(ctx, c, func() error { return c.Post(ctx, m.path+"?"+query.Encode(), struct{}{}, &a) })
		if err != nil {
			return total, orTooOld(err, fmt.Sprintf("there is no virtual host %q, or ", m.filter.vhost))
		}
		total.UpTo, total.Moved, total.Left = a.UpTo, total.Moved+a.Moved, total.Left+a.Left
		for queue, n := range a.To {
			total.To[queue] += n
		}
		if more = a.Next != nil; more {
			query.Set("after", *a.Next)
			query.Set("up_to", fmt.Sprint(a.UpTo))
		}
	}
	if m.limit > 0 && total.Moved > int(m.limit) {
		total.Moved = int(m.limit)
		if len(total.To) > 1 {
			total.To = nil // how many go to which is not known yet
		}
		for only := range total.To {
			total.To[only] = total.Moved
		}
	}
	return total, nil
}

// orTooOld tells what a node of an earlier version means, which does not know such a request. missing is what else there may not be, "" for nothing.
func orTooOld(err error, missing string) error {
	var answer *AnswerError
	if errors.As(err, &answer) && answer.Status == http.StatusNotFound && strings.HasPrefix(answer.Reason, "not found: ") {
		return &Error{Refused, fmt.Errorf("%sthe node runs a version before 0.3, which cannot do this", missing)}
	}
	return err
}

// start hands the move over to the cluster. It has a name from here, so that a request without an answer can be looked after: it may have begun the move.
func (m *moving) start(ctx context.Context, c *Client, upTo uint64) (a moveAnswer, err error) {
	query := maps.Clone(m.filter.query)
	name := rand.Text()[:10]
	for key, value := range map[string]any{"background": true, "name": name, "up_to": upTo, "rate": m.rate} {
		query.Set(key, fmt.Sprint(value))
	}
	if m.limit > 0 {
		query.Set("limit", fmt.Sprint(m.limit))
	}
	asked := 0
	err = m.persist(ctx, c, func() error {
		if asked++; asked > 1 && c.Get(ctx, m.movePath(name), &a) == nil {
			return nil
		}
		return c.Post(ctx, m.path+"?"+query.Encode(), struct{}{}, &a)
	})
	return a, err
}

func (m *moving) movePath(name string) string { return apiPath("moves", m.filter.vhost, name) }

// followEvery is how often a move is looked at.
const followEvery = 200 * time.Millisecond

// follow shows how far a move is until it ends. Where ctx ends before, it is cancelled.
func (m *moving) follow(ctx context.Context, c *Client, a moveAnswer, expected int) (moveAnswer, error) {
	bar := newProgress(m.in.Stderr)
	defer bar.clear()
	for a.State == "running" && ctx.Err() == nil {
		bar.show(int(a.Moved), expected)
		pause(ctx, followEvery)
		if err := m.persist(ctx, c, func() error { return c.Get(ctx, m.movePath(a.Name), &a) }); err != nil && ctx.Err() == nil {
			return a, fmt.Errorf("%w\nThe cluster goes on with it: triagemq message moves", err)
		}
	}
	if a.State == "running" {
		if err := m.cancel(m.in.Context, c, a.Name, &a); err != nil {
			return a, fmt.Errorf("interrupted, and not cancelled: %w\nThe cluster goes on with it until you do that: triagemq message cancel %s%s", err, a.Name, vhostFlag(m.filter.vhost))
		}
	}
	switch a.State {
	case "cancelled":
		return a, errors.New("cancelled: the rest stayed where it was")
	case "failed":
		return a, fmt.Errorf("%s: the remaining messages were not moved", a.Reason)
	}
	return a, nil
}

// retryBound is how long a command goes on asking while no node answers.
const retryBound = 30 * time.Second

// persist asks again, another node where there is one, while none serves clients.
func (m *moving) persist(ctx context.Context, c *Client, ask func() error) error {
	for begun, told := time.Now(), false; ; told = true {
		err := ask()
		if err == nil || ctx.Err() != nil || !isPassing(err) || time.Since(begun) > retryBound {
			return err
		}
		if !told {
			fmt.Fprintf(m.in.Stderr, "waiting for a node that serves clients, %v at most: %v\n", retryBound, err)
		}
		c.chooseAgain()
		pause(ctx, followEvery)
	}
}

// isPassing tells errors that another node, or the next leader, may not have.
func isPassing(err error) bool {
	var answer *AnswerError
	if errors.As(err, &answer) {
		return answer.Status >= http.StatusInternalServerError
	}
	return CodeOf(err) == Failed
}

func pause(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func messages(n int) string {
	if n == 1 {
		return "1 message"
	}
	return fmt.Sprintf("%d messages", n)
}

func destinations(to map[string]int) string {
	var parts []string
	for _, queue := range slices.Sorted(maps.Keys(to)) {
		parts = append(parts, fmt.Sprintf("%d to %s", to[queue], oneLine(queue, 100)))
	}
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, ", ")
}

func (m *moving) reportPlan(plan movePlan) error {
	if m.asJSON {
		return PrintJSON(m.in.Stdout, plan)
	}
	outcome := "It would be"
	if !m.dry { // there was nothing to do
		outcome = m.done
	}
	fmt.Fprintf(m.in.Stdout, "%s %s%s.\n", outcome, messages(plan.Moved), destinations(plan.To))
	m.reportLeft(plan.Left)
	if plan.Moved == 0 && m.look != "" {
		fmt.Fprintf(m.in.Stderr, "To see what there is, and in which queue: %s%s\n", m.look, vhostFlag(m.filter.vhost))
	}
	return nil
}

func (m *moving) reportLeft(left int) {
	if left > 0 {
		fmt.Fprintf(m.in.Stdout, "%s stayed: %s.\n", messages(left), m.stay)
	}
}

func (m *moving) report(a *moveAnswer) error {
	if m.asJSON {
		return PrintJSON(m.in.Stdout, a)
	}
	if a.State == "running" {
		fmt.Fprintf(m.in.Stdout, "The cluster carries it out as %s.\nTo see how far it is: triagemq message moves%s\nTo end it: triagemq message cancel %s%s\n", a.Name, vhostFlag(m.filter.vhost), a.Name, vhostFlag(m.filter.vhost))
	} else {
		fmt.Fprintf(m.in.Stdout, "%s %s.\n", m.done, messages(int(a.Moved)))
		m.reportLeft(int(a.Left))
	}
	if m.undoable && (a.Moved > 0 || a.State == "running") {
		fmt.Fprintf(m.in.Stdout, "To take it back: triagemq message undo %s%s\n", a.Name, vhostFlag(m.filter.vhost))
	}
	return nil
}
