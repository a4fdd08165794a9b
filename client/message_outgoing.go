package client

// outgoing is what the client keeps of a validated Message, apart from its properties. It is much
// smaller than a Message, and exists for each unconfirmed publish.
type outgoing struct {
	Exchange, Key string
	Body          []byte
	Optional      bool

	// These fields are for connection.checkSupport.
	runsLater    bool
	needsBatches bool
	needsJobKeys bool
}

func (m *Message) outgoing() outgoing {
	return outgoing{
		Exchange: m.Exchange, Key: m.Key, Body: m.Body, Optional: m.Optional,
		runsLater: m.runsLater(), needsBatches: m.needsBatches(), needsJobKeys: m.needsJobKeys(),
	}
}
