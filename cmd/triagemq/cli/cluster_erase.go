package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
	"github.com/triagemq/triagemq/transport/http/schema"
)

const (
	erasurePath         = "/api/cluster/erasure"
	erasurePollInterval = 500 * time.Millisecond
)

// erasure is one run of "cluster erase-deleted".
type erasure struct {
	*apiCommand
	index  uint64               // the erasure is complete once all members have reached it
	status schema.ErasureStatus // the latest

	progress io.Writer
	shown    map[string]string // the last line about each node
}

func eraseDeleted(in *Invocation) error {
	e := &erasure{apiCommand: in.newAPICommand(), progress: in.Stdout, shown: map[string]string{}}
	onlyStatus := e.fs.Bool("status", false, "show the state of the last erasure instead of starting one")
	timeout := e.fs.Duration("timeout", time.Hour, "how long to wait; the nodes continue afterward")
	asJSON := e.fs.Bool("json", false, "print the final status as JSON, and the progress on standard error")
	if _, err := e.open(0); err != nil {
		return err
	}
	if *timeout <= 0 {
		return exit.UsageErrorf("--timeout %v: must be positive", *timeout)
	}
	if *asJSON {
		e.progress = in.Stderr
	}
	// This also keeps an erasure from starting whose progress the user could not see.
	if err := e.refresh(in.Context); err != nil {
		return err
	}
	e.index = e.status.RequestedIndex
	if !*onlyStatus {
		if err := e.begin(); err != nil {
			return err
		}
		e.await(*timeout)
	}
	e.printProgress()
	e.printSummary()
	if *asJSON {
		if err := output.PrintJSON(in.Stdout, e.status); err != nil {
			return err
		}
	}
	return e.outcome()
}

func (e *erasure) begin() error {
	var start schema.ErasureStart
	err := e.Post(e.in.Context, erasurePath, struct{}{}, &start)
	if api.IsOutcomeUnknown(err) {
		return &exit.Error{Code: exit.Unknown, Err: fmt.Errorf("the outcome is unknown. Run the command again: %w", err)}
	}
	e.index = start.Index
	return err
}

func (e *erasure) refresh(ctx context.Context) error {
	var status schema.ErasureStatus
	err := e.Get(ctx, erasurePath, &status)
	if err == nil {
		e.status = status
	}
	return err
}

// await polls until the erasure is complete or the time is up. It outlasts a restart of the node
// that it asks.
func (e *erasure) await(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(e.in.Context, timeout)
	defer cancel()
	for failed := false; ctx.Err() == nil; sleep.For(ctx, erasurePollInterval) {
		call, cancel := context.WithTimeout(ctx, siteChangeTimeout)
		err := e.refresh(call)
		cancel()
		if err != nil && !failed && ctx.Err() == nil {
			e.in.warn("cannot get the state of the erasure; still waiting: " + output.ErrorText(err))
		}
		failed = err != nil
		if e.isComplete() {
			return
		}
		e.printProgress()
	}
}

// isCurrent reports whether the status is about this erasure or a later one.
func (e *erasure) isCurrent() bool { return e.status.RequestedIndex >= e.index || e.isComplete() }

func (e *erasure) isComplete() bool { return e.index > 0 && e.status.CompletedIndex >= e.index }

// printProgress prints a line for each node whose state has changed.
func (e *erasure) printProgress() {
	if e.index == 0 || !e.isCurrent() {
		return
	}
	for _, node := range e.status.Nodes {
		line := describeErasure(node, e.isComplete())
		if line != e.shown[node.Name] {
			e.shown[node.Name] = line
			output.Printf(e.progress, "%s: %s\n", node.Name, line)
		}
	}
}

func describeErasure(node schema.NodeErasure, isComplete bool) string {
	switch {
	case isComplete || node.State == broker.ErasureDone:
		return "done"
	case node.State == broker.ErasureUnreachable:
		return "unreachable; it erases its data when it returns"
	case node.State == broker.ErasureOldVersion:
		return "its version cannot erase; it erases its data when it has been upgraded"
	}
	return node.Activity
}

func (e *erasure) printSummary() {
	if before := e.status.ErasedBeforeMillis; before != 0 {
		output.Printf(e.progress, "All members have erased the messages that were removed before %s.\n", millisText(before))
	}
	if millis := e.status.MaxAgeMillis; millis > 0 {
		output.Printf(e.progress, "The maximum age of deleted messages is %s.\n", output.Duration(time.Duration(millis)*time.Millisecond))
	}
	for _, s := range e.status.StreamsWithRemnants {
		e.in.warn(fmt.Sprintf("the oldest segment of the stream %s%s keeps its deleted messages until the whole segment is deleted",
			s.Name, vhostSuffix(s.VHost)))
	}
}

// outcome returns nil only if no member can have a removed message in its data directory.
func (e *erasure) outcome() error {
	var unfinished, unreachable, setAside []string
	for _, node := range e.status.Nodes {
		if node.State != broker.ErasureDone || !e.isCurrent() {
			unfinished = append(unfinished, node.Name)
		}
		if node.State == broker.ErasureUnreachable {
			unreachable = append(unreachable, node.Name)
		}
		for _, path := range node.SetAside {
			setAside = append(setAside, node.Name+":"+path)
		}
	}
	const check = `Run "triagemq cluster erase-deleted --status" to check again`
	if len(setAside) > 0 {
		e.in.warn("these directories have old data, and were not touched: " + strings.Join(setAside, ", "))
	}
	switch {
	case e.index == 0:
		return &exit.Error{Code: exit.Unhealthy, Err: errors.New("this cluster has not begun an erasure")}
	case !e.isComplete() && len(unfinished) == 0:
		return &exit.Error{Code: exit.Unknown, Err: errors.New("the leader has not confirmed the erasure yet. " + check)}
	case !e.isComplete():
		err := fmt.Errorf("the erasure is not complete on %s, and continues. %s", strings.Join(unfinished, ", "), check)
		return &exit.Error{Code: exit.Unknown, Err: err}
	case len(setAside) > 0:
		err := errors.New("data that was set aside may still have deleted messages. Delete it when you no longer need it. " + check)
		return &exit.Error{Code: exit.Unhealthy, Err: err}
	case len(e.status.StreamsWithRemnants) > 0:
		err := errors.New("some streams still have deleted messages. Delete those streams, or wait for their retention. " + check)
		return &exit.Error{Code: exit.Unhealthy, Err: err}
	case len(unreachable) > 0:
		err := fmt.Errorf("cannot ask %s for data that was set aside. %s", strings.Join(unreachable, ", "), check)
		return &exit.Error{Code: exit.Unknown, Err: err}
	}
	return nil
}
