package fsm

import "github.com/triagemq/triagemq/fsm/command"

// RateMeter receives what a node needs to enforce the publish rates of virtual hosts. Apply calls
// its methods, which must not block or call the State. A RateMeter never influences a result.
type RateMeter interface {
	// SetRate is called when a virtual host's rate may have changed. It is command.NoLimit if the
	// virtual host has no rate or has been deleted. A restored State does not report its rates, so
	// the node must call PublishRates.
	SetRate(vhost string, perSecond int64)

	// PublishedElsewhere is called for the messages that clients of other nodes have published to a
	// virtual host with a rate. It includes refused messages, because they too are in the log.
	PublishedElsewhere(vhost string, messages int)
}

// PublishRates returns the publish rate of each virtual host that has one.
func (s *State) PublishRates() map[string]int64 {
	rates := make(map[string]int64)
	//fsm:unordered the result is a map
	for name, v := range s.vhosts {
		if v.hasRate() {
			rates[name] = v.quotas.PublishRate
		}
	}
	return rates
}

// OpenOrigins returns the number of nodes that can submit commands.
func (s *State) OpenOrigins() (n int) {
	//fsm:unordered a count does not depend on the order
	for _, o := range s.origins {
		if o.open && s.serves(o.node) {
			n++
		}
	}
	return n
}

func (v *vhost) hasRate() bool { return v.quotas.PublishRate >= 0 }

func (s *State) reportRate(vhost string, perSecond int64) {
	if m := s.options.RateMeter; m != nil {
		m.SetRate(vhost, perSecond)
	}
}

// isMetered reports whether the RateMeter must learn of a session's messages.
func (s *State) isMetered(ses *session) bool {
	return ses.vhost.hasRate() && ses.origin != s.localOrigin && s.options.RateMeter != nil
}

// meterCommand reports the messages of a command to the RateMeter. The session must be metered.
func (s *State) meterCommand(ses *session, kind command.Kind, ref command.Ref, payload []byte) {
	switch kind {
	case command.KindPublish:
		s.options.RateMeter.PublishedElsewhere(ses.vhost.name, 1)
	case command.KindTx, command.KindTryTx:
		var tx command.Tx
		s.checkDecoded(tx.Decode(ref, payload))
		s.options.RateMeter.PublishedElsewhere(ses.vhost.name, countPublishes(tx.Commands))
	}
}

// meterRequest reports the messages of a request that was not refused as a whole.
func (s *State) meterRequest(ses *session, c command.Request) {
	if !s.isMetered(ses) {
		return
	}
	switch c := c.(type) {
	case *command.Send:
		s.options.RateMeter.PublishedElsewhere(ses.vhost.name, len(c.Entries))
	case *command.AppendBatches:
		s.options.RateMeter.PublishedElsewhere(ses.vhost.name, c.Records())
	}
}
