package fsm

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// An entry that cannot be applied stops every node, and does so again after each restart, because
// skipping it on only one replica would cause divergence. There are two ways out. One is to run a
// version that can apply the entry. The other is to give all nodes the same Skip.
//
// A node confirms a command as soon as it has applied it, so the commands before the one that fails
// may have been confirmed, and a Skip keeps them. Nothing after that point has been confirmed. The
// entries that follow it in the log are likely to run into the same bug, so a Skip disarms them
// too: it closes all origins, as if their nodes had been lost, and it pauses the timers.

// Skip names a log entry that is not applied, or only in part.
type Skip struct {
	Index uint64
	Keep  uint32 // number of commands at the start of the entry that are still applied
	// IndexOnly means that the operator gave no Keep. That is the only form that versions without
	// feature.SkipsPauseTimers accept, so below that level it must act as it does there: only the
	// entry's batches are dropped, and only their origins are closed.
	IndexOnly bool
}

// String returns the form INDEX or INDEX:KEEP.
func (k Skip) String() string {
	if k.IndexOnly {
		return strconv.FormatUint(k.Index, 10)
	}
	return fmt.Sprintf("%d:%d", k.Index, k.Keep)
}

// MarshalText implements encoding.TextMarshaler.
func (k Skip) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText parses the result of String.
func (k *Skip) UnmarshalText(text []byte) error {
	indexText, keepText, hasKeep := strings.Cut(string(text), ":")
	if !hasKeep {
		keepText = "0"
	}
	index, indexErr := strconv.ParseUint(indexText, 10, 64)
	keep, keepErr := strconv.ParseUint(keepText, 10, 32)
	if indexErr != nil || keepErr != nil {
		return errors.New("expected a whole number such as 1234, or the value that the node's error names, such as 1234:2")
	}
	*k = Skip{Index: index, Keep: uint32(keep), IndexOnly: !hasKeep}
	return nil
}

// entryProgress is how far the entry that is being applied has come, and how far it may go.
type entryProgress struct {
	commands     uint32 // commands that have been applied completely
	commandsMax  uint32 // Skip.Keep, or math.MaxUint32 if the entry is not cut short
	dropsBatches bool   // see Skip.IndexOnly
	timer        currentTimer
}

func (p *entryProgress) isCutShort() bool { return p.commands == p.commandsMax }

// startProgress looks an entry up in Options.Skips.
func (s *State) startProgress(index uint64) entryProgress {
	for _, skip := range s.options.Skips {
		switch {
		case skip.Index != index:
		case skip.IndexOnly && s.env.Level < feature.SkipsPauseTimers:
			return entryProgress{commandsMax: math.MaxUint32, dropsBatches: true}
		default:
			return entryProgress{commandsMax: skip.Keep}
		}
	}
	return entryProgress{commandsMax: math.MaxUint32}
}

// finishSkip ends an entry that was cut short.
func (s *State) finishSkip() {
	for _, o := range s.sortedOrigins() {
		s.downOrigin(o.name())
	}
	pause, _ := s.TimerPause()
	s.openOrigin(pause)
	s.dispatchScheduled()
}

// pauseOrigin is a reserved origin, like RunOrigin. While it is open, the timers are paused. No
// message expires or becomes due, no deadline fires and no continuation runs. The clock still
// advances, so what is published meanwhile gets the right times.
//
// A Skip or an OriginOpen item begins the pause, and an OriginDown item ends it. An origin is used
// because the log and the snapshots of every feature level can hold one.
const pauseOrigin = "timers-paused"

// TimerPause reports whether the timers are paused. If they are, an OriginDown item for the origin
// resumes them. Otherwise an OriginOpen item for it pauses them. As the first item of an entry, it
// takes effect before that entry runs any timer.
func (s *State) TimerPause() (origin command.Origin, paused bool) {
	o, _ := s.Origin(pauseOrigin)
	if o.Open {
		return o.Origin, true
	}
	return command.Origin{Node: pauseOrigin, Boot: o.Boot + 1}, false
}

func (s *State) timersArePaused() bool {
	o := s.origins[pauseOrigin]
	return o != nil && o.open
}

func pausesTimers(it *command.Item) bool {
	return it.Kind == command.ItemOriginOpen && it.Origin.Node == pauseOrigin
}
