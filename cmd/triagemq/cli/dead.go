package cli

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Dead returns the dead command, which lists, shows, replays and deletes dead letters.
func Dead() Command {
	const selected = "Without QUEUE, the command acts on the dead letters that \"triagemq dead list\" shows, whichever queue " +
		"stores them. With QUEUE, it acts only on those that are stored there. The filter flags select messages. " +
		"A message must match all of them."
	return Command{
		Name: "dead", Args: "COMMAND", Summary: "list, inspect, replay and delete dead letters",
		Commands: []Command{
			{Name: "list", Args: "[QUEUE] [flags]", Summary: "list dead letters, grouped by origin and reason", Run: listDead,
				Help: "Lists the dead letters in a virtual host, or only those that are stored in QUEUE. They are grouped by " +
					"the queue in which they failed, the reason, and the consumer's error message. Jobs that are scheduled or " +
					"retrying, or that have only passed through a delay queue, are not dead letters.\n\n" +
					placeholderHelp + "\n\n" +
					"EXAMPLE ID is the ID of the newest message in the group. Pass it to \"triagemq dead show\".",
				Example: "triagemq dead list --newer 1h"},
			{Name: "show", Args: "[QUEUE] [ID] [flags]", Summary: "show a dead letter with its attempts, errors and body", Run: showDead,
				Help: "Shows the dead letter with the given ID, whichever queue stores it. Without an ID, shows the newest " +
					"dead letter that matches the filter flags. QUEUE limits the search to one queue.",
				Example: "triagemq dead show --died-in emails --failure 'HTTP 404'"},
			{Name: "replay", Args: "[QUEUE] [flags]", Summary: "send dead letters back to the queue in which they failed", Run: replay,
				Help: "Moves dead letters back to the queues in which they failed. Each message gets back its original " +
					"exchange, routing key and headers, and its failure count is reset. Messages that fail again during " +
					"the replay are not replayed a second time.\n\n" + selected + undoHelp,
				Example: "triagemq dead replay --died-in emails --failure 'connection refused' --limit 10"},
			{Name: "delete", Args: "[QUEUE] [flags]", Summary: "delete dead letters; you can undo this for ten minutes", Run: deleteDead,
				Help: "Deletes dead letters, and no other messages. They are kept in the queue triagemq.deleted for ten " +
					"minutes, unless you add --forever.\n\n" + selected + undoHelp,
				Example: "triagemq dead delete --died-in emails --failure 'HTTP 404'"},
		},
	}
}

const placeholderHelp = "In an error message, # stands for a number or an ID, and <url>, <host> and <email> stand for " +
	"any URL, host and email address. Status codes are kept."

func replay(in *Invocation) error {
	m := in.newMoveCommand()
	m.addHeaderFlags()
	m.undoable, m.pastTense = true, "Replayed"
	m.skipReason = "not a dead letter, unacked, or the original queue is missing or full"
	queues, err := in.parseDead(m.fs, m.filter, 1)
	if err != nil {
		return err
	}
	return m.runOnDead("replay", queues)
}

func deleteDead(in *Invocation) error {
	m := in.newMoveCommand()
	forever := m.fs.Bool("forever", false, "delete permanently, which frees memory sooner but cannot be undone")
	queues, err := in.parseDead(m.fs, m.filter, 1)
	if err != nil {
		return err
	}
	m.undoable, m.pastTense, m.skipReason = !*forever, "Deleted", "unacked"
	return m.runOnDead("delete", queues)
}

// parseDead parses the arguments of a dead command, all of which are optional.
func (in *Invocation) parseDead(fs *flag.FlagSet, filter *filterFlags, maxArgs int) ([]string, error) {
	words, err := in.Parse(fs, 0, maxArgs)
	if err != nil {
		return nil, err
	}
	if state := filter.query.Get("state"); state != "" && state != "dead" || filter.query.Has("bound_for") {
		return nil, exit.UsageErrorf("--state and --bound-for do not apply to dead letters. Use \"triagemq message list QUEUE\" for other messages")
	}
	filter.query.Del("state")
	return words, nil
}

// runOnDead runs a replay or a deletion on the dead letters in the given queue, or in all queues if
// none is given.
func (m *moveCommand) runOnDead(action string, queues []string) error {
	m.listCommand = "triagemq dead list"
	return m.run(func(ctx context.Context, c *api.Client) (parts []movePart, err error) {
		err = m.retry(ctx, c, func() (err error) {
			if len(queues) == 0 {
				queues, err = m.findDead(ctx, c)
				return err
			}
			return m.filter.checkStoresDead(ctx, c, queues[0], action)
		})
		if err == nil {
			err = m.selectOnlyDead(ctx, c, action, queues)
		}
		if !m.undoable { // only now, because a search does not accept this parameter
			m.filter.query.Set("forever", "true")
		}
		for _, queue := range queues {
			parts = append(parts, movePart{path: api.Path("queues", m.filter.vhost, queue, "messages", action)})
		}
		return parts, err
	})
}

// findDead returns the queues that store matching dead letters, or that were too long to search.
func (m *moveCommand) findDead(ctx context.Context, c *api.Client) (queues []string, err error) {
	list, err := fetchDead(ctx, c, m.filter.vhost, m.filter.query)
	if err != nil {
		return nil, explainOldVersion(err, fmt.Sprintf("virtual host %q does not exist, or ", m.filter.vhost))
	}
	for _, g := range slices.Concat(list.groups, list.Unfinished) {
		queues = append(queues, g.Queue)
	}
	switch {
	case !list.Complete && len(list.Unfinished) == 0: // Older nodes do not say which queues are left.
		return nil, errors.New(textIncomplete)
	case len(queues) == 0:
		if err := m.filter.checkNames(ctx, c); err != nil {
			return nil, err
		}
	}
	if len(list.Unreadable) > 0 {
		skipped := fmt.Sprintf("queue %q", list.Unreadable[0].Queue)
		if len(list.Unreadable) > 1 {
			skipped += " and others"
		}
		skipped += " for dead letters, because you do not have read permission there"
		if len(queues) == 0 && !m.filter.originHasNoDead(ctx, c) {
			return nil, api.Refusal("not_authorised", "could not search %s. No dead letters match in the queues that you can read", skipped)
		}
		output.Printf(m.in.Stderr, "Could not search %s.\n", skipped)
	}
	slices.Sort(queues)
	return slices.Compact(queues), nil
}

// originHasNoDead reports whether the queue in --died-in is known to have no dead letters anywhere.
// The count needs no read permission, so the dead letters of others do not make a command fail.
func (f *filterFlags) originHasNoDead(ctx context.Context, c *api.Client) bool {
	var q struct {
		Dead int `json:"messages_dead"`
	}
	origin := f.query.Get("died_in")
	return origin != "" && c.Get(ctx, api.Path("queues", f.vhost, origin)+"?columns=messages_dead", &q) == nil && q.Dead == 0
}

// checkStoresDead returns an error if a queue has no matching dead letters because of a mistake: a
// misspelled name, or the queue where they failed in place of the one that stores them.
func (f *filterFlags) checkStoresDead(ctx context.Context, c *api.Client, queue, action string) error {
	query := maps.Clone(f.query)
	query.Set("state", "dead")
	query.Set("limit", "1")
	query.Set("truncate", "0")
	var page messagePage
	switch err := c.Get(ctx, api.Path("queues", f.vhost, queue, "messages")+"?"+query.Encode(), &page); {
	case isBadState(err):
		return nil
	case err != nil || len(page.Messages) > 0 || page.Next != nil:
		return explainOldVersion(err, fmt.Sprintf("virtual host %q does not exist, or ", f.vhost))
	}
	if list, err := fetchDead(ctx, c, f.vhost, url.Values{"died_in": {queue}}); err == nil && len(list.groups) > 0 {
		return api.Refusal("not_found", "no matching dead letters are stored in %q. To %s those that failed there, run: triagemq dead %s --died-in %s%s",
			queue, action, action, output.ShellWord(queue), vhostSuffix(f.vhost))
	}
	return f.checkNames(ctx, c)
}

// selectOnlyDead adds the filter that leaves the other messages in the queues alone.
func (m *moveCommand) selectOnlyDead(ctx context.Context, c *api.Client, action string, queues []string) error {
	// A replay takes nothing else from the built-in queue. Without the filter, it also works while
	// the leader has an older version.
	if len(queues) == 0 || action == "replay" && slices.Equal(queues, []string{deadQueue}) {
		return nil
	}
	// No queue can have this name, so the node only checks the filter.
	err := c.Get(ctx, api.Path("dead-letters", m.filter.vhost)+"?state=dead&queue=amq.none", new(struct{}))
	switch {
	case !isBadState(err):
		m.filter.query.Set("state", "dead")
	case action != "replay":
		return api.Refusal("bad_request", "the node runs a version that cannot tell dead letters from other messages in a deletion. Use \"triagemq message delete QUEUE\"")
	}
	return nil
}

// isBadState reports whether a node has refused the state filter, which older versions do for the
// values retrying, scheduled and dead.
func isBadState(err error) bool {
	var respErr *api.ResponseError
	return errors.As(err, &respErr) && respErr.Status == http.StatusBadRequest && strings.HasPrefix(respErr.Reason, "state=")
}

// deadQueue is the built-in dead-letter queue, for failed messages with no other destination.
const deadQueue = "triagemq.dead"

// deadList is the result of a search for dead letters.
type deadList struct {
	Raw        json.RawMessage `json:"groups"`
	Complete   bool
	Unfinished []schema.DeadGroup // the queues whose search timed out; only Queue is set
	Unreadable []schema.DeadGroup // the queues that the user may not search; only Queue is set

	groups []schema.DeadGroup
}

func fetchDead(ctx context.Context, c *api.Client, vhost string, query url.Values) (list deadList, err error) {
	if err := c.Get(ctx, api.Path("dead-letters", vhost)+"?"+query.Encode(), &list); err != nil {
		return list, err
	}
	return list, json.Unmarshal(list.Raw, &list.groups)
}

// searchDead returns the matching dead letters in the given queue, or in all queues if none is
// given. If there are none, it checks the names of the queues.
func (f *filterFlags) searchDead(ctx context.Context, c *api.Client, queue []string) (deadList, error) {
	if len(queue) > 0 {
		f.query.Set("queue", queue[0])
	}
	list, err := fetchDead(ctx, c, f.vhost, f.query)
	if err == nil && len(list.groups) == 0 {
		err = f.checkNames(ctx, c, queue...)
	}
	return list, err
}

const textIncomplete = "there are too many messages to search in time. Name the queue that stores the dead letters"

func listDead(in *Invocation) error {
	fs := in.Flags()
	flags, filter := in.ClientFlags(fs), addFilterFlags(fs)
	asJSON := fs.Bool("json", false, "print the groups as JSON")
	words, err := in.parseDead(fs, filter, 1)
	if err != nil {
		return err
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	list, err := filter.searchDead(in.Context, c, words)
	if err != nil {
		return err
	}
	if !list.Complete {
		defer output.Println(in.Stderr, "The list is incomplete, because "+textIncomplete+".")
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, list.Raw)
	}
	if len(list.groups) == 0 {
		_, err := output.Println(in.Stdout, filter.noDeadLetters(words))
		return err
	}
	t := output.NewTable("COUNT", "DIED IN", "REASON", "FAILURE", "FIRST", "LAST", "STORED IN", "EXAMPLE ID")
	t.Wrap("FAILURE").Optional("FIRST", "LAST")
	for _, g := range list.groups {
		t.Row(g.Count, output.OneLine(g.DiedIn, 60), g.Reason, output.OneLine(g.Failure, 200), g.First.Local().Format(time.DateTime), g.Last.Local().Format(time.DateTime), output.OneLine(g.Queue, 60), g.Example)
	}
	t.Print(in.Stdout)
	return nil
}

func (f *filterFlags) noDeadLetters(queue []string) string {
	switch {
	case len(f.query) > len(queue):
		return "No dead letters match in the queues that you can read."
	case len(queue) > 0:
		return fmt.Sprintf("No dead letters are stored in %s. To list those that failed there, run: triagemq dead list --died-in %s%s",
			output.OneLine(queue[0], 100), output.ShellWord(queue[0]), vhostSuffix(f.vhost))
	}
	return "No dead letters were found in the queues that you can read."
}

func showDead(in *Invocation) error {
	fs := in.Flags()
	flags, filter := in.ClientFlags(fs), addFilterFlags(fs)
	asJSON := fs.Bool("json", false, "print the message as JSON")
	words, err := in.parseDead(fs, filter, 2)
	if err != nil {
		return err
	}
	if last := len(words) - 1; last == 1 || last == 0 && brokerIDPattern.MatchString(words[0]) {
		filter.query.Set("id", words[last])
		words = words[:last]
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	list, err := filter.searchDead(in.Context, c, words)
	switch {
	case err != nil:
		return err
	case len(list.groups) > 0:
		newest := slices.MaxFunc(list.groups, func(a, b schema.DeadGroup) int { return a.Last.Compare(b.Last) })
		return in.printMessage(c, api.Path("queues", filter.vhost, newest.Queue, "messages", newest.Example), *asJSON)
	case !list.Complete:
		return errors.New(textIncomplete)
	}
	return api.Refusal("not_found", "no dead letter matches. A message gets a new ID when it is moved. To see the dead letters, run: triagemq dead list%s", vhostSuffix(filter.vhost))
}
