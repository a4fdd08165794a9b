package fsm

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// LevelHoldParameter is the global parameter with which operators keep the feature level where it is, so that a downgrade stays possible: its value is the
// highest level that the cluster may be raised to, a JSON number; any other value stands for the present level.
const LevelHoldParameter = "feature_level_max"

// LevelUnheld is LevelAllowed where no operator holds the level back.
const LevelUnheld = math.MaxUint32

// early refuses a kind of command that the state does not have yet.
func (s *State) early(kind command.Kind) *refusal {
	if kind.Level() <= s.level {
		return nil
	}
	return refuse(NotYet, "%s", feature.NotYet(fmt.Sprintf("'%v'", kind), kind.Level(), s.level))
}

// raiseLevel is applied by every replica at the same index. The leader proposes it only once every server has said that it knows the level; a server whose
// program was replaced by an older one in between stops here (command.CheckEntry, and this panic behind it), and goes on with the newer program.
func (s *State) raiseLevel(level uint32) {
	if level > feature.LevelMax {
		panic(fmt.Sprintf("fsm: entry %d: %v", s.index, &feature.LevelError{Level: level}))
	}
	if level <= s.level || level > s.LevelAllowed() {
		return
	}
	before := s.level
	if s.level = level; before < feature.Level4 && level >= feature.Level4 {
		s.unlimitOwnQueues()
	}
	if before < feature.Level4 && level >= feature.Level3 {
		// Level 3 changes how policies merge, and level 4 the defaults of classic queues.
		s.reconfigureAll(s.gather().queues)
	}
	s.addTraceExchanges()
	if before < feature.Level4 && level >= feature.Level4 {
		s.replicateSearches()
	}
}

// LevelAllowed is the highest level that operators allow the cluster to be raised to (LevelHoldParameter); never below the present one.
func (s *State) LevelAllowed() uint32 {
	p := s.parameters[parameterKey{name: LevelHoldParameter}]
	if p == nil {
		return LevelUnheld
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(p.value)), 10, 32)
	if err != nil {
		return s.level
	}
	return max(s.level, uint32(n))
}
