package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Doctor is the command that says what is wrong.
func Doctor() Command {
	return Command{
		Name: "doctor", Args: "[flags]", Summary: "say in words what is wrong, what it means for messages, and what to do", Run: doctor,
		Help: "Asks all nodes, and looks for alarms, silent and lagging nodes, a majority that hangs by one node, clocks and versions apart, certificates that end within 30 days, queues that are paused, that " +
			"nobody consumes or whose consumers do not keep up, and dead letters of the last hour. It changes nothing. The exit code is 0 where nothing is wrong, 4 where something is, 1 where it could not look everywhere.",
		Example: "triagemq doctor\ntriagemq doctor --json | jq -r '.[].code' | sort | uniq -c",
	}
}

// finding is one thing that is wrong.
type finding struct {
	Code  string `json:"code"` // for scripts: a warning of cluster status, or one of this file
	Node  string `json:"node,omitempty"`
	VHost string `json:"vhost,omitempty"`
	Queue string `json:"queue,omitempty"`
	What  string `json:"what"`
	Means string `json:"means"` // for messages
	Do    string `json:"do"`
}

// examination is one call of doctor.
type examination struct {
	*Client
	ctx     context.Context
	found   []finding
	parking map[[2]string]bool // virtual host and queue: dead letters are there, and nobody is expected to consume them
}

const (
	certificateDays = 30              // how long before its end a certificate is told of
	deadAge         = time.Hour       // dead letters that are older are known, or nobody minds
	abandonedAge    = time.Minute     // how long messages may wait for a first consumer
	failingAge      = 2 * time.Minute // how long jobs may fail and be tried again before that is told
	likeMax         = 5               // findings of one kind that are printed in full
)

func doctor(in *Invocation) error {
	fs := in.Flags()
	flags := in.ClientFlags(fs)
	asJSON := fs.Bool("json", false, "print the findings as JSON")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	x := &examination{Client: c, ctx: in.Context, found: []finding{}, parking: map[[2]string]bool{}}
	if err := x.cluster(); err != nil { // then nobody answers
		return err
	}
	err = joinDistinct(x.certificates(), x.deadLetters(), x.queues())
	if *asJSON {
		err = errors.Join(err, PrintJSON(in.Stdout, x.found))
	} else {
		printFindings(in.Stdout, x.found, err == nil)
	}
	switch {
	case err != nil:
		return &Error{Failed, fmt.Errorf("could not look everywhere: %w", err)}
	case len(x.found) > 0:
		return &Error{Code: Unhealthy}
	}
	return nil
}

// joinDistinct tells each cause once: a login that is refused is refused for every question.
func joinDistinct(errs ...error) error {
	var distinct []error
	for _, err := range errs {
		if err != nil && !slices.ContainsFunc(distinct, func(told error) bool { return strings.HasSuffix(err.Error(), told.Error()) }) {
			distinct = append(distinct, err)
		}
	}
	return errors.Join(distinct...)
}

// cluster asks those that were named, and every other member that answers this machine.
func (x *examination) cluster() error {
	named := slices.Clone(x.urls)
	known, err := askCluster(x.ctx, x.Client)
	if err != nil {
		x.chooseAgain()
		if known, err = askCluster(x.ctx, x.Client); err != nil {
			return err
		}
	}
	x.also(known.others(""))
	a, err := askEvery(x.ctx, x.Client)
	if err != nil {
		return err
	}
	versions := map[string][]string{}
	for _, m := range a.Nodes {
		versions[m.Version] = append(versions[m.Version], m.ID)
	}
	for _, w := range a.Warnings {
		if w.Code == "no_answer" && !slices.Contains(named, w.Node) {
			continue // its door is open to its own machine alone, perhaps; the others reach it
		}
		x.found = append(x.found, finding{Code: w.Code, Node: w.Node, What: w.Text, Means: w.Means, Do: w.Do})
	}
	if len(versions) > 1 {
		var parts []string
		for version, nodes := range versions {
			parts = append(parts, fmt.Sprintf("%s on %s", cmp.Or(version, "an unknown one"), strings.Join(nodes, ", ")))
		}
		slices.Sort(parts)
		x.found = append(x.found, finding{
			Code: "versions", What: "nodes run different versions: " + strings.Join(parts, "; "), Means: "none is in danger; what only the newer version can do waits for the last node", Do: "finish the upgrade, one node after the other",
		})
	}
	return nil
}

// certificates finds those that end soon, or cannot be read.
func (x *examination) certificates() error {
	var answer *AnswerError
	err := x.Get(x.ctx, fmt.Sprintf("/api/health/checks/certificate-expiration/%d/days", certificateDays), nil)
	if !errors.As(err, &answer) || answer.Status != http.StatusServiceUnavailable {
		return err
	}
	var bad struct {
		Expired []struct {
			Node, Protocol string
			Own            json.RawMessage `json:"certfile_expires_on"`
			Authorities    json.RawMessage `json:"cacertfile_expires_on"`
			File           string          `json:"certfile"`
		}
	}
	if json.Unmarshal(answer.Body, &bad) != nil || len(bad.Expired) == 0 {
		return err
	}
	for _, c := range bad.Expired {
		x.found = append(x.found, finding{
			Code: "certificate", Node: c.Node, What: fmt.Sprintf("a certificate of %s for %s ends within %d days, or cannot be read: own %s, authorities %s", c.Node, c.Protocol, certificateDays, c.Own, c.Authorities),
			Means: "none can be published or consumed by clients that use TLS once it has ended", Do: "replace " + cmp.Or(c.File, "it") + "; the node notices by itself",
		})
	}
	return nil
}

// deadLetters finds those that have come lately.
func (x *examination) deadLetters() error {
	var vhosts []struct{ Name string }
	if err := x.Get(x.ctx, "/api/vhosts?columns=name", &vhosts); err != nil {
		return err
	}
	var errs []error
	for _, v := range vhosts {
		var a struct{ Groups []deadGroup }
		if err := x.Get(x.ctx, apiPath("dead-letters", v.Name), &a); err != nil {
			errs = append(errs, fmt.Errorf("dead letters of %s: %w", v.Name, err))
		}
		for _, g := range a.Groups {
			x.parking[[2]string{v.Name, g.Queue}] = true
			if time.Since(g.Last) > deadAge {
				continue
			}
			why := g.Reason
			if g.Failure != "" {
				why += ": " + oneLine(g.Failure, 100)
			}
			x.found = append(x.found, finding{
				Code: "dead_letters", VHost: v.Name, Queue: g.DiedIn, What: fmt.Sprintf("%s of queue %s failed for good (%s), the last one %s ago", messages(g.Count), oneLine(g.DiedIn, 100), why, age(time.Since(g.Last))),
				Means: fmt.Sprintf("they are kept in %s, and their work is not done", oneLine(g.Queue, 100)),
				Do:    "mend the cause, then " + g.replay(v.Name),
			})
		}
	}
	return errors.Join(errs...)
}

type examinedQueue struct {
	VHost     string
	Name      string
	Paused    bool
	Ready     int `json:"messages_ready"`
	Consumers int
	Oldest    float64 `json:"oldest_message_age"`
	Backlog   string
	Why       string                 `json:"backlog_reason"`
	Details   struct{ Rate float64 } `json:"messages_ready_details"`
}

func (x *examination) queues() error {
	query := url.Values{"page_size": {"500"}, "columns": {"vhost,name,paused,messages_ready,messages_ready_details.rate,consumers,oldest_message_age,backlog,backlog_reason"}}
	for page, pages := 1, 1; page <= pages; page++ {
		query.Set("page", fmt.Sprint(page))
		var a struct {
			Items []examinedQueue
			Pages int `json:"page_count"`
		}
		if err := x.Get(x.ctx, apiPath("queues")+"?"+query.Encode(), &a); err != nil {
			return fmt.Errorf("queues: %w", err)
		}
		pages = a.Pages
		for _, q := range a.Items {
			if q.Backlog == "retrying" {
				if err := x.failingFor(&q); err != nil {
					return fmt.Errorf("queue %s: %w", oneLine(q.Name, 100), err)
				}
			}
			if f := q.judge(x.parking[[2]string{q.VHost, q.Name}]); f.Code != "" {
				f.VHost, f.Queue = q.VHost, q.Name
				x.found = append(x.found, f)
			}
		}
	}
	return nil
}

// failingFor finds out for how long messages have failed that wait for their next attempt: the queue's age is that of ready ones.
func (x *examination) failingFor(q *examinedQueue) error {
	query := url.Values{"state": {"delayed"}, "min_age": {fmt.Sprint(failingAge.Seconds())}, "limit": {"1"}}
	var a struct{ Messages []struct{ Age float64 } }
	err := x.Get(x.ctx, apiPath("queues", q.VHost, q.Name, "messages")+"?"+query.Encode(), &a)
	if err == nil && len(a.Messages) > 0 {
		q.Oldest = a.Messages[0].Age
	}
	return err
}

// judge says what is wrong with a queue; nothing has no code.
func (q *examinedQueue) judge(parking bool) finding {
	name := oneLine(q.Name, 100)
	waits := "no message in it"
	if q.Ready > 0 {
		waits = fmt.Sprintf("%s in it, the oldest for %s", messages(q.Ready), spanOf(&q.Oldest))
	}
	old := q.Oldest >= abandonedAge.Seconds()
	switch {
	case q.Paused:
		return finding{Code: "paused", What: fmt.Sprintf("queue %s is paused, with %s", name, waits), Means: "they are kept, and nobody gets them", Do: "triagemq queue resume " + shellWord(q.Name) + vhostFlag(q.VHost)}
	case strings.HasPrefix(q.Name, "triagemq.") || parking:
	case q.Backlog == "no_consumer" && (q.Details.Rate > 0 || old):
		what := fmt.Sprintf("nobody consumes queue %s, with %s", name, waits)
		if q.Details.Rate > 0 {
			what += fmt.Sprintf(", and %.1f a second come", q.Details.Rate)
		}
		return finding{Code: "no_consumer", What: what, Means: "they are kept, and their work is not done", Do: "start its consumers; if nobody needs them: triagemq queue delete " + shellWord(q.Name) + vhostFlag(q.VHost)}
	case q.Backlog == "stuck" && old:
		return finding{Code: "stuck", What: fmt.Sprintf("queue %s stands still, with %s: %s", name, waits, q.Why), Means: "they wait for consumers that hang, or take long", Do: "look at the consumers: triagemq consumer list" + vhostFlag(q.VHost)}
	case q.Backlog == "failing":
		return finding{Code: "failing", What: fmt.Sprintf("queue %s: %s", name, q.Why), Means: "they are tried again until the queue gives them up as dead letters", Do: "see which: triagemq message list " + shellWord(q.Name) + " --failures 1" + vhostFlag(q.VHost)}
	case q.Backlog == "retrying" && q.Oldest >= failingAge.Seconds():
		return finding{Code: "failing", What: fmt.Sprintf("queue %s: %s, one of them came %s ago", name, q.Why, spanOf(&q.Oldest)), Means: "they are tried again and again, and their work is not done", Do: "see which: triagemq message list " + shellWord(q.Name) + " --state delayed" + vhostFlag(q.VHost)}
	case q.Backlog == "slow" && old:
		return finding{Code: "slow", What: fmt.Sprintf("queue %s grows, with %s: %s", name, waits, q.Why), Means: "each waits longer than the one before", Do: "start more consumers"}
	}
	return finding{}
}

func age(d time.Duration) string {
	seconds := d.Seconds()
	return spanOf(&seconds)
}

// printFindings prints the first of each kind, and how many more there are.
func printFindings(w io.Writer, found []finding, everywhere bool) {
	if len(found) == 0 && everywhere {
		fmt.Fprintln(w, "Nothing is wrong.")
	}
	seen := map[string]int{}
	for _, f := range found {
		if seen[f.Code]++; seen[f.Code] > likeMax {
			continue
		}
		for _, line := range []struct{ head, text string }{{"WRONG     ", f.What}, {"MESSAGES  ", f.Means}, {"DO        ", f.Do}} {
			if line.text == "" {
				continue // the node's version tells no more
			}
			fmt.Fprintf(w, "%s%s\n", line.head, strings.ReplaceAll(fold(line.text, helpWidth-10), "\n", "\n          "))
		}
		fmt.Fprintln(w)
	}
	for _, f := range found {
		if more := seen[f.Code] - likeMax; more > 0 {
			fmt.Fprintf(w, "And %d more like this: %s (--json has all)\n", more, f.Code)
			seen[f.Code] = 0
		}
	}
}
