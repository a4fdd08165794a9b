package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// moveCommand implements the commands that move the messages that match a filter: move, delete,
// hurry (deliver delayed messages now), replay and undo. Each of these operations is called a move.
// The cluster does the work. The command starts the move, shows its progress, and cancels it on
// Ctrl-C.
type moveCommand struct {
	in          *Invocation
	fs          *flag.FlagSet
	client      *api.Options
	filter      *filterFlags
	yes         bool
	asJSON      bool
	dryRun      bool
	detach      bool
	rate        uint       // messages per second, or 0 for no limit
	limit       uint64     // messages, or 0 for all
	headers     url.Values // the API parameters that change headers
	pastTense   string     // the verb for the result, such as "Moved"
	skipReason  string     // why matching messages may be skipped
	listCommand string     // a command to suggest if nothing matches
	isUndo      bool       // this command undoes another move

	queue    string // the argument QUEUE, if the command has one
	undoable bool   // this move can be undone
	skipped  int    // matching messages that stayed in their queue; set by run, except in a dry run
}

// movePart is one of the moves that a command starts. A move has only one source queue, so a
// command that covers several queues has a part for each.
type movePart struct {
	path     string              // the API path of the operation
	expected int                 // messages, according to the dry run
	outcome  *schema.UndoOutcome // according to the dry run
}

// movePlan is the result of a dry run of a move.
type movePlan struct {
	Moved int            `json:"moved"`
	Left  int            `json:"left"` // matching messages that are unacked or have no target queue
	To    map[string]int `json:"to"`
	UpTo  uint64         `json:"up_to"`
	Next  *string        `json:"next"`
	Early int            `json:"early,omitempty"` // scheduled jobs that would become ready before they are due

	Outcome *schema.UndoOutcome `json:"outcome,omitempty"`
}

// moveInfo is a move or the total of several. It is also the --json output.
type moveInfo struct {
	schema.Move
	Moves []moveInfo `json:"moves,omitempty"` // the parts of a total
}

func (in *Invocation) newMoveCommand() *moveCommand {
	fs := in.Flags()
	m := &moveCommand{in: in, fs: fs, client: in.ClientFlags(fs), filter: addFilterFlags(fs), skipReason: "unacked, or the target queue is missing or full"}
	addYesFlag(fs, &m.yes)
	fs.BoolVar(&m.dryRun, "dry-run", false, "show how many messages match, and change nothing")
	fs.BoolVar(&m.asJSON, "json", false, "print the result as JSON")
	fs.BoolVar(&m.detach, "detach", false, "exit once the operation has started; to see its progress, run \"triagemq message moves\"")
	fs.UintVar(&m.rate, "rate", 0, "maximum `number` of messages that this operation handles per second, such as 100; 0 means no limit")
	fs.Func("limit", "maximum `number` of messages; by default all that match", func(value string) (err error) {
		if m.limit, err = strconv.ParseUint(value, 10, 31); err != nil || m.limit == 0 {
			return errors.New("expected a number of at least 1")
		}
		return nil
	})
	return m
}

func moveTo(in *Invocation) error {
	m := in.newMoveCommand()
	m.undoable = true
	m.addHeaderFlags()
	to := m.fs.String("to", "", "`queue` to move the messages to")
	return m.runOnQueue("move", "Moved", func() error {
		m.filter.query.Set("to", *to)
		return nil
	})
}

func deleteMessages(in *Invocation) error {
	m := in.newMoveCommand()
	forever := m.fs.Bool("forever", false, "delete permanently, which frees memory sooner but cannot be undone")
	m.skipReason = "unacked"
	err := m.runOnQueue("delete", "Deleted", func() error {
		m.undoable = !*forever
		if *forever {
			m.filter.query.Set("forever", "true")
		}
		return nil
	})
	namedByID := m.filter.query.Has("id") || m.filter.query.Has("message_id")
	if err != nil || !namedByID || m.skipped == 0 {
		return err
	}
	return &exit.Error{Code: exit.Unhealthy, Err: fmt.Errorf("did not delete %s that you named by ID, because a "+
		"message cannot be deleted while a consumer holds it. To cancel a running job, run: %s",
		output.Messages(m.skipped), m.cancelCommand())}
}

// cancelCommand returns the command that cancels the jobs that the filter names by their ID.
func (m *moveCommand) cancelCommand() string {
	ids, id := slices.Concat(m.filter.query["id"], m.filter.query["message_id"]), "ID"
	if len(ids) == 1 {
		id = ids[0]
	}
	flags := " --queue " + output.ShellWord(m.queue) + vhostSuffix(m.filter.vhost) + connectionFlags(m.client, m.in.Getenv)
	return pasteable("job cancel", id, flags)
}

func hurry(in *Invocation) error {
	m := in.newMoveCommand()
	m.skipReason = "not delayed, waiting for a batch, expired, unroutable, or the target queue is full"
	return m.runOnQueue("hurry", "Released", nil)
}

// runOnQueue parses the QUEUE argument and runs the action on that queue. If prepare is not nil, it
// is called after the flags are parsed.
func (m *moveCommand) runOnQueue(action, pastTense string, prepare func() error) error {
	m.filter.addKeyFlag(m.fs)
	words, err := m.in.Parse(m.fs, 1, 1)
	if err != nil {
		return m.filter.pointToFind(err, connectionFlags(m.client, m.in.Getenv))
	}
	if prepare != nil {
		if err := prepare(); err != nil {
			return err
		}
	}
	m.pastTense, m.queue = pastTense, words[0]
	return m.run(func(ctx context.Context, c *api.Client) ([]movePart, error) {
		if isStream(ctx, c, m.filter.vhost, words[0]) {
			return nil, notForStreams(m.filter.vhost, words[0])
		}
		return []movePart{{path: api.Path("queues", m.filter.vhost, words[0], "messages", action)}}, m.filter.checkKeyFlag(ctx, c, words[0])
	})
}

// run plans the moves that findParts returns, asks for confirmation once, and runs them.
func (m *moveCommand) run(findParts func(ctx context.Context, c *api.Client) ([]movePart, error)) error {
	c, err := m.client.Open()
	if err != nil {
		return err
	}
	ctx, stop := m.in.UntilInterrupted()
	defer stop()
	parts, err := findParts(ctx, c)
	if err != nil {
		return err
	}
	plan, err := m.plan(ctx, c, parts)
	if err != nil {
		return err
	}
	if m.isUndo && plan.Moved+plan.Left == 0 {
		return nothingToUndo(plan.Outcome)
	}
	if plan.Moved+plan.Left == 0 && m.listCommand == "" { // The dead commands have checked already.
		if err := m.filter.checkNames(ctx, c); err != nil {
			return err
		}
	}
	if !m.dryRun {
		m.skipped = plan.Left
	}
	m.warnOfEarlyJobs(&plan)
	if m.dryRun || plan.Moved == 0 {
		return m.reportPlan(plan)
	}
	question := fmt.Sprintf("This will %s %s%s%s. Continue?", m.in.Command.Name, output.Messages(plan.Moved), destinations(plan.To), m.headerChanges(" and "))
	if err := m.in.confirm(m.yes, question); err != nil {
		return err
	}
	moves, err := m.runParts(ctx, c, parts, &plan)
	if len(moves) == 0 {
		return err
	}
	if !m.detach {
		m.skipped = int(totalOf(moves).Left)
	}
	return errors.Join(m.report(moves, parts, &plan), err)
}

// warnOfEarlyJobs warns that a move would end the wait of scheduled jobs.
func (m *moveCommand) warnOfEarlyJobs(plan *movePlan) {
	if plan.Early == 0 {
		return
	}
	count := output.Count(min(plan.Early, plan.Moved), "scheduled job")
	if m.limit > 0 { // The dry run has also counted the jobs beyond the limit.
		count = "up to " + count
	}
	m.in.warn("This move makes " + count + " ready at once, ahead of the due time.")
}

// runParts runs the moves one after the other, until one fails. It returns those that it started.
func (m *moveCommand) runParts(ctx context.Context, c *api.Client, parts []movePart, plan *movePlan) (moves []moveInfo, err error) {
	// The dry run may undercount, so the remainder of --limit is added to the first move's limit.
	unused := int(m.limit) - plan.Moved
	for _, part := range parts {
		if part.expected == 0 {
			continue
		}
		move, err := m.start(ctx, c, part, plan.UpTo, part.expected+unused)
		if err != nil {
			return moves, err
		}
		unused = 0
		if !m.detach {
			move, err = m.watchProgress(ctx, c, move, part.expected)
		}
		if moves = append(moves, move); err != nil {
			return moves, err
		}
	}
	return moves, nil
}

// query returns the parameters that dry runs and moves have in common.
func (m *moveCommand) query() url.Values {
	query := maps.Clone(m.filter.query)
	maps.Copy(query, m.headers)
	return query
}

// plan counts the messages of each part, within the limit, and returns the total.
func (m *moveCommand) plan(ctx context.Context, c *api.Client, parts []movePart) (total movePlan, err error) {
	total.To = map[string]int{}
	splitKnown := true
	for i := range parts {
		// All parts use the same up_to. Otherwise a message that is replayed from one queue and
		// fails into another would be replayed twice.
		plan, err := m.planPart(ctx, c, parts[i].path, total.UpTo)
		if err != nil {
			return total, err
		}
		if room := int(m.limit) - total.Moved; m.limit > 0 && plan.Moved > room {
			plan.Moved, plan.Outcome = room, nil
			splitKnown = splitKnown && (room == 0 || len(plan.To) <= 1)
		}
		parts[i].expected, parts[i].outcome = plan.Moved, plan.Outcome
		total.UpTo, total.Moved, total.Left = plan.UpTo, total.Moved+plan.Moved, total.Left+plan.Left
		total.Early += plan.Early
		total.Outcome = addOutcome(total.Outcome, plan.Outcome, i == 0)
		for queue, n := range plan.To {
			if plan.Moved > 0 {
				total.To[queue] += min(n, plan.Moved)
			}
		}
	}
	if !splitKnown {
		total.To = nil
	}
	return total, nil
}

// planPart sends dry-run requests, page by page, and returns their total.
func (m *moveCommand) planPart(ctx context.Context, c *api.Client, path string, upTo uint64) (total movePlan, err error) {
	total.To = map[string]int{}
	query := m.query()
	query.Set("dry_run", "true")
	for more := true; more; {
		if upTo > 0 {
			query.Set("up_to", fmt.Sprint(upTo))
		}
		var resp movePlan
		err := m.retry(ctx, c, func() error { return c.Post(ctx, path+"?"+query.Encode(), struct{}{}, &resp) })
		if err != nil {
			return total, explainOldVersion(explainNoHeaderChanges(err), fmt.Sprintf("virtual host %q does not exist, or ", m.filter.vhost))
		}
		upTo = resp.UpTo
		total.UpTo, total.Moved, total.Left = upTo, total.Moved+resp.Moved, total.Left+resp.Left
		total.Early += resp.Early
		total.Outcome = resp.Outcome // It includes the earlier pages.
		for queue, n := range resp.To {
			total.To[queue] += n
		}
		if more = resp.Next != nil; more {
			query.Set("after", *resp.Next)
		}
	}
	return total, nil
}

// explainOldVersion rewrites the 404 with which an older node responds to an endpoint that it
// lacks. The missing argument names another possible cause, and may be empty.
func explainOldVersion(err error, missing string) error {
	if isGenericNotFound(err) {
		return &exit.Error{Code: exit.Refused, Err: fmt.Errorf("%sthe node runs a version before 0.3, which does not support this command", missing)}
	}
	return err
}

// start starts the move in the cluster. A request whose response was lost may have started the
// move, so the command chooses the move's name itself and looks it up before it retries. The
// limit argument is ignored unless --limit is set.
func (m *moveCommand) start(ctx context.Context, c *api.Client, part movePart, upTo uint64, limit int) (move moveInfo, err error) {
	query := m.query()
	name := rand.Text()[:10]
	for key, value := range map[string]any{"background": true, "name": name, "up_to": upTo, "rate": m.rate} {
		query.Set(key, fmt.Sprint(value))
	}
	if m.limit > 0 {
		query.Set("limit", fmt.Sprint(limit))
	}
	attempts := 0
	err = m.retry(ctx, c, func() error {
		if attempts++; attempts > 1 && c.Get(ctx, m.movePath(name), &move) == nil {
			return nil
		}
		return c.Post(ctx, part.path+"?"+query.Encode(), struct{}{}, &move)
	})
	return move, err
}

func (m *moveCommand) movePath(name string) string { return api.Path("moves", m.filter.vhost, name) }

// pollInterval is the interval at which the progress of a move is fetched.
const pollInterval = 200 * time.Millisecond

// watchProgress shows the progress of a move until it ends. If ctx ends first, it cancels the move.
func (m *moveCommand) watchProgress(ctx context.Context, c *api.Client, move moveInfo, expected int) (moveInfo, error) {
	bar := output.NewProgress(m.in.Stderr)
	defer bar.Clear()
	for move.State == "running" && ctx.Err() == nil {
		bar.Show(int(move.Moved), expected)
		sleep.For(ctx, pollInterval)
		if err := m.retry(ctx, c, func() error { return c.Get(ctx, m.movePath(move.Name), &move) }); err != nil && ctx.Err() == nil {
			return move, &exit.Error{Code: exit.Unknown, Err: fmt.Errorf("the operation has started and continues in the cluster, "+
				"but its progress cannot be read: %w. To see it, run: triagemq message moves%s", err, vhostSuffix(m.filter.vhost))}
		}
	}
	if move.State == "running" {
		if err := m.cancel(m.in.Context, c, move.Name, &move); err != nil {
			return move, fmt.Errorf("interrupted, but the operation could not be canceled: %w. "+
				"It continues in the cluster. To cancel it, run: triagemq message cancel %s%s", err, move.Name, vhostSuffix(m.filter.vhost))
		}
	}
	switch move.State {
	case "cancelled":
		return move, errors.New("canceled: the remaining messages were not moved")
	case "failed":
		return move, fmt.Errorf("%s: the remaining messages were not moved", move.Reason)
	}
	return move, nil
}

// retryTimeout limits how long a command retries while no node can serve it.
const retryTimeout = 30 * time.Second

// retry repeats a request after transient errors, and selects a node again each time.
func (m *moveCommand) retry(ctx context.Context, c *api.Client, request func() error) error {
	for start, warned := time.Now(), false; ; warned = true {
		err := request()
		if err == nil || ctx.Err() != nil || !isTransient(err) || time.Since(start) > retryTimeout {
			return err
		}
		if !warned {
			output.Printf(m.in.Stderr, "Waiting up to %v for a node that accepts clients: %v\n", retryTimeout, err)
		}
		c.ResetNode()
		wait := pollInterval
		if respErr := (*api.ResponseError)(nil); errors.As(err, &respErr) {
			wait = min(max(wait, respErr.RetryAfter), retryTimeout)
		}
		sleep.For(ctx, wait)
	}
}

// isTransient reports whether a request might succeed on another node or under the next leader.
func isTransient(err error) bool {
	var respErr *api.ResponseError
	if errors.As(err, &respErr) {
		return respErr.Status >= http.StatusInternalServerError && !respErr.IsLocked()
	}
	return api.IsOutcomeUnknown(err) || exit.CodeOf(err) == exit.Failed && !errors.As(err, new(api.TLSError))
}

func destinations(to map[string]int) string {
	var parts []string
	for _, queue := range slices.Sorted(maps.Keys(to)) {
		parts = append(parts, fmt.Sprintf("%d to %s", to[queue], output.OneLine(queue, 100)))
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

func (m *moveCommand) reportPlan(plan movePlan) error {
	if m.asJSON {
		return output.PrintJSON(m.in.Stdout, plan)
	}
	if plan.Outcome != nil {
		printOutcome(m.in.Stdout, plan.Outcome, plan.Moved, m.dryRun)
		return nil
	}
	switch matches := plan.Moved + plan.Left; {
	case !m.dryRun: // there was nothing to do
		output.Printf(m.in.Stdout, "%s 0 messages.\n", m.pastTense)
	case matches == 1:
		output.Printf(m.in.Stdout, "Dry run: 1 message matches%s.\n", destinations(plan.To))
	default:
		output.Printf(m.in.Stdout, "Dry run: %d messages match%s.\n", matches, destinations(plan.To))
	}
	if changes := m.headerChanges("Would "); changes != "" && plan.Moved > 0 {
		output.Printf(m.in.Stdout, "%s.\n", changes)
	}
	m.reportLeft(plan.Left)
	if plan.Moved == 0 && m.listCommand != "" {
		output.Printf(m.in.Stderr, "To see the dead letters and the queues that store them, run: %s%s\n", m.listCommand, vhostSuffix(m.filter.vhost))
	}
	return nil
}

func (m *moveCommand) reportLeft(left int) {
	verb := "Skipped"
	if m.dryRun {
		verb = "Would skip"
	}
	reason := m.skipReason
	if len(m.headers) > 0 {
		reason += "; or the headers would be too large, or your topic permissions forbid the routing key"
	}
	if left > 0 {
		output.Printf(m.in.Stdout, "%s %s (%s).\n", verb, output.Messages(left), reason)
	}
}

func (m *moveCommand) report(moves []moveInfo, parts []movePart, plan *movePlan) error {
	total, vhost := totalOf(moves), vhostSuffix(m.filter.vhost)
	if m.asJSON {
		return output.PrintJSON(m.in.Stdout, total)
	}
	for _, part := range parts {
		if part.expected == 0 && m.limit == 0 { // It was not started, because it had nothing to move.
			total.Outcome = addOutcome(total.Outcome, part.outcome, false)
		}
	}
	if total.Outcome == nil && int(total.Moved) == plan.Moved {
		total.Outcome = plan.Outcome // The cluster records it only from feature level 4 on.
	}
	var undoable []string
	for _, move := range moves {
		if move.State == "running" {
			output.Printf(m.in.Stdout, "Started operation %s.\nTo see its progress: triagemq message moves%s\nTo cancel: triagemq message cancel %s%s\n", move.Name, vhost, move.Name, vhost)
		}
		if m.undoable && (move.Moved > 0 || move.State == "running") {
			undoable = append(undoable, move.Name)
		}
	}
	switch {
	case total.State == "running":
	case total.Outcome != nil:
		printOutcome(m.in.Stdout, total.Outcome, int(total.Moved), false)
	default:
		output.Printf(m.in.Stdout, "%s %s.\n", m.pastTense, output.Messages(int(total.Moved)))
		m.reportLeft(int(total.Left))
	}
	if len(undoable) > 0 {
		output.Printf(m.in.Stdout, "To undo: triagemq message undo %s%s\n", strings.Join(undoable, " "), vhost)
	}
	return nil
}

// totalOf combines the parts of a command. The total of several moves has no name and no queue.
func totalOf(moves []moveInfo) moveInfo {
	if len(moves) == 1 {
		return moves[0]
	}
	total := moves[len(moves)-1]
	total.Name, total.Queue, total.Undoes, total.Started, total.Moves = "", "", "", moves[0].Started, moves
	total.Expected, total.Moved, total.Left = nil, 0, 0
	for i, move := range moves {
		total.Moved, total.Left = total.Moved+move.Moved, total.Left+move.Left
		total.Outcome = addOutcome(total.Outcome, move.Outcome, i == 0)
		if move.State == "running" {
			total.State, total.Ended = move.State, nil
		}
	}
	return total
}

// listMoves lists the running moves and those of the last 24 hours.
func listMoves(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	asJSON := cmd.fs.Bool("json", false, "print all fields as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	var raw json.RawMessage
	if err := cmd.Get(in.Context, api.Path("moves", vhost), &raw); err != nil {
		return explainOldVersion(err, fmt.Sprintf("virtual host %q does not exist, or ", vhost))
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, raw)
	}
	var moves []moveInfo
	if err := json.Unmarshal(raw, &moves); err != nil {
		return err
	}
	t := output.NewTable("NAME", "STARTED", "USER", "OPERATION", "STATE", "MOVED", "TOTAL", "SKIPPED", "REASON")
	t.Wrap("OPERATION", "REASON")
	for _, move := range moves {
		if move.Outcome != nil && move.Reason == "" {
			move.Reason = strings.Join(notReturned(move.Outcome, int(move.Moved), false), " ")
		}
		total := "?"
		if move.Expected != nil {
			total = fmt.Sprint(*move.Expected)
		}
		t.Row(output.OneLine(move.Name, 60), time.UnixMilli(move.Started).Format(time.DateTime), output.OneLine(move.User, 60), output.OneLine(move.describe(), 100), move.State, move.Moved, total, move.Left, output.OneLine(move.Reason, 300))
	}
	t.Print(in.Stdout)
	return nil
}

// describe returns a short description of the move, such as "move emails to slow".
func (m *moveInfo) describe() string {
	changes := describeHeaderChanges(" and ", m.SetHeaders, m.RemoveHeaders)
	switch {
	case m.Undoes != "":
		return "undo " + m.Undoes
	case m.To != "":
		return m.Way + " " + m.Queue + " to " + m.To + changes
	}
	return m.Way + " " + m.Queue + changes
}

func cancelMove(in *Invocation) error {
	m := &moveCommand{in: in, fs: in.Flags(), filter: &filterFlags{}}
	m.client = in.ClientFlags(m.fs)
	addVHostFlag(m.fs, &m.filter.vhost)
	words, err := in.Parse(m.fs, 1, 1)
	if err != nil {
		return err
	}
	c, err := m.client.Open()
	if err != nil {
		return err
	}
	var move moveInfo
	err = m.cancel(in.Context, c, words[0], &move)
	if isNotFound(err) && !isGenericNotFound(err) {
		cancelJob := pasteable("job cancel", words[0], vhostSuffix(m.filter.vhost)+connectionFlags(m.client, in.Getenv))
		return fmt.Errorf("%w. This command cancels a move, a deletion or a replay. To cancel a job, run: %s", err, cancelJob)
	}
	if err != nil {
		return err
	}
	result := "Operation %s had already ended. It moved %s.\n"
	if move.State == "cancelled" {
		result = "Canceled operation %s. It moved %s.\n"
	}
	_, err = output.Printf(in.Stdout, result, move.Name, output.Messages(int(move.Moved)))
	return err
}

// cancel cancels a move and stores its final state in move. A move that has ended is unaffected.
func (m *moveCommand) cancel(ctx context.Context, c *api.Client, name string, move *moveInfo) error {
	return m.retry(ctx, c, func() error { return c.Call(ctx, http.MethodDelete, m.movePath(name), nil, move) })
}
