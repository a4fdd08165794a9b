package fsm

import (
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
)

// Replicas that agree with each other can still all leave out the same effect. A client would then
// wait forever for something that the state records as done. clientProgress detects that.

// clientProgress is the part of the state that the local node learns only through effects.
type clientProgress struct {
	lastTags map[*channel]uint64
	reading  map[*consumer]bool // the stream consumers that are not waiting for their name
}

func localProgress(s *State) clientProgress {
	p := clientProgress{lastTags: map[*channel]uint64{}, reading: map[*consumer]bool{}}
	if s.localOrigin == nil {
		return p
	}
	for _, ses := range s.localOrigin.sessions {
		for _, ch := range ses.channels {
			p.lastTags[ch] = ch.lastTag
			for _, c := range ch.consumers {
				p.reading[c] = c.queue.stream != nil && (c.offset == nil || c.offset.consumers[0] == c)
			}
		}
	}
	return p
}

// checkReported returns an error unless the effects report all progress since before.
func (p clientProgress) checkReported(before clientProgress, effects []Effect) error {
	type delivery struct {
		ref command.Ref
		tag uint64
	}
	reported := map[delivery]bool{}
	for i := range effects {
		if e := &effects[i]; e.Kind == Delivered {
			reported[delivery{e.Ref, e.Tag}] = true
		}
	}
	for ch, lastTag := range p.lastTags {
		for tag := before.lastTags[ch] + 1; tag <= lastTag; tag++ {
			if !reported[delivery{ch.ref(), tag}] {
				return fmt.Errorf("no effect reports delivery %d on channel %+v", tag, ch.ref())
			}
		}
	}
	for c, reading := range p.reading {
		starts := func(e Effect) bool { return e.Kind == StreamStarted && e.Ref == c.channel.ref() && e.Consumer == c.tag }
		if reading && !before.reading[c] && !slices.ContainsFunc(effects, starts) {
			return fmt.Errorf("no effect starts the active stream consumer %q on channel %+v", c.tag, c.channel.ref())
		}
	}
	return nil
}
