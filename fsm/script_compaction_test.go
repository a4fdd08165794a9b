package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// This file defines the script commands with which the leader compacts the first partition of a
// topic. Like the leader, they are built from an earlier state, which is that before the block.
// keep= lists the offsets of the records that remain in the segments up to next=.
//
//	compact AT TOPIC seal|begin-pass|begin-staging|advance offset=N
//	compact AT TOPIC complete [tombstones], compact AT TOPIC discard [failure=TEXT]
//	stage-segment AT TOPIC next=N keep=1,2
//	swap-segment AT TOPIC next=N keep=1,2

var scriptCompactionActions = map[string]uint8{
	"seal": command.CompactionSeal, "begin-pass": command.CompactionBeginPass,
	"begin-staging": command.CompactionBeginStaging, "advance": command.CompactionAdvance,
	"complete": command.CompactionComplete, "discard": command.CompactionDiscard,
}

func (c *scriptCluster) compactionCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	if !slices.Contains([]string{"compact", "stage-segment", "swap-segment"}, l.verb) {
		return nil
	}
	log := c.first().vhosts["/"].topic(name).log.View()
	target := command.CompactionTarget{Stream: log.Serial, Version: log.Progress().Version}
	if l.verb == "compact" {
		return &command.ChangeCompaction{
			Ref: ref, CompactionTarget: target, Action: scriptCompactionActions[l.words[2]],
			Offset: l.number("offset", 0), HasTombstones: l.has("tombstones"), Failure: l.text("failure", ""),
		}
	}
	data, r := c.rewrite(l, log)
	if l.verb == "stage-segment" {
		return &command.StepCompaction{Ref: ref, CompactionTarget: target, Position: log.Progress().Staging.Bytes, Data: data}
	}
	return &command.SwapCompaction{
		Ref: ref, CompactionTarget: target, Next: r.Next, RecordsEnd: r.RecordsEnd, Bytes: r.Bytes,
		CRC: r.CRC, Messages: r.Messages, SourcesCRC: r.SourcesCRC,
	}
}

// rewrite encodes the staging segment that a line describes.
func (c *scriptCluster) rewrite(l *scriptLine, log *stream.View) ([]byte, stream.Rewritten) {
	sources := log.SealedBetween(log.Progress().Staging.First, l.number("next", 0))
	w := stream.NewRewriter(sources[0])
	for _, r := range c.recordsOf(log) {
		if !slices.Contains(l.list("keep"), fmt.Sprint(r.Offset)) {
			continue
		}
		if err := w.Add(&r, max(r.Count, 1)); err != nil {
			c.Fatalf("%v", err)
		}
	}
	rewritten := w.Finish(sources)
	return w.Take(), rewritten
}

func showCompaction(text *strings.Builder, s *State, topic string) {
	log := s.vhosts["/"].topic(topic).log.View()
	p := log.Progress()
	fmt.Fprintf(text, "cleaned=%d pass=%d/%d tombstones-before=%d staged=%d freed=%d failure=%q\n",
		p.Cleaned, p.Pass.At, p.Pass.End, p.Pass.TombstonesBefore, p.Staging.Bytes, p.FreedBytes, p.Failure)
	for segment := range log.Segments() {
		fmt.Fprintf(text, "%s next=%d messages=%d\n", segment.Name(), segment.Next, segment.Messages())
	}
}
