package amqp

// input tells the session when the reader has commands that it has not submitted yet, so that a
// basic.get on another connection does not overtake them. The zero value does nothing; it is in use
// during the handshake and after the connection has ended.
type input struct {
	session   Session
	publishes bool // the client has published, so its unread input is worth waiting for
}

// begin is called around a read that may have returned commands.
func (in *input) begin() {
	if in.session != nil {
		in.session.BeginInput()
	}
}

// pause is called before the reader lets input gather in the socket.
func (in *input) pause() {
	if in.publishes {
		in.session.PauseInput()
	} else {
		in.end()
	}
}

// end is called before the reader waits for something that may take long.
func (in *input) end() {
	if in.session != nil {
		in.session.EndInput()
	}
}

// awaitEarlier waits until what this node has read from all connections so far has been applied.
func (c *connection) awaitEarlier() error {
	if err := c.submit(); err != nil {
		return err
	}
	c.held.Store(true)
	defer c.held.Store(false)
	c.session.AwaitEarlier(c.ctx)
	return nil
}
