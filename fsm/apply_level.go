package fsm

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// LevelHoldParameter is the global parameter with which operators cap the feature level, so that a
// downgrade stays possible. Its value is a JSON number, the highest level that the cluster may be
// raised to. Any other value keeps the current level.
const LevelHoldParameter = "feature_level_max"

// LevelUnheld is the result of LevelAllowed if no cap ("hold") is set on the feature level.
const LevelUnheld = math.MaxUint32

// checkCommandLevel refuses a command that needs a higher feature level.
func (s *State) checkCommandLevel(kind command.Kind) *refusal {
	if kind.Level() <= s.env.Level {
		return nil
	}
	return refuse(NotYet, "%s", feature.NotYet(fmt.Sprintf("'%v'", kind), kind.Level(), s.env.Level))
}

// raiseLevel raises the feature level, at the same index on every replica. The leader proposes a
// level only after every server has reported that it supports it. A server that has been downgraded
// in the meantime stops at this entry, in command.CheckEntry or else with the panic below. It can
// continue once it runs the newer version again.
func (s *State) raiseLevel(level uint32) {
	if level > feature.LevelMax {
		panic(fmt.Sprintf("fsm: entry %d: %v", s.index, &feature.LevelError{Level: level}))
	}
	if level <= s.env.Level || level > s.LevelAllowed() {
		return
	}
	before := s.env.Level
	if s.env.Level = level; before < feature.Level4 && level >= feature.Level4 {
		s.unlimitSystemQueues()
	}
	if before < feature.Level4 && level >= feature.Level3 {
		// Level 3 changes how policies merge, and level 4 the defaults of classic queues.
		s.reconfigureAll(s.collectObjects().queues)
	}
	s.addTraceExchanges()
	if before < feature.Level4 && level >= feature.Level4 {
		s.replicateSearches()
	}
	if before < feature.Level5 && level >= feature.Level5 {
		s.level5Index = s.index
		s.store.LimitOrderedKeys()
	}
	if before < feature.Level6 && level >= feature.Level6 {
		s.adoptJobRecords()
		grantReportAllowances(&s.env, s.collectObjects().queues)
		s.reconfigureAll(slices.DeleteFunc(s.collectObjects().queues, (*queue).lacksBackOffShape))
	}
	if before < feature.QueueJobRecords && level >= feature.QueueJobRecords {
		s.reconfigureAll(slices.DeleteFunc(s.collectObjects().queues, (*queue).lacksJobRecordsArgument))
	}
}

// LevelAllowed returns the highest level that LevelHoldParameter allows. The result is never below
// the current level.
func (s *State) LevelAllowed() uint32 {
	p, ok := s.parameters.Get("", "", LevelHoldParameter)
	if !ok {
		return LevelUnheld
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(p.Value)), 10, 32)
	if err != nil {
		return s.env.Level
	}
	return max(s.env.Level, uint32(n))
}
