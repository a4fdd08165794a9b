package amqp

// awaitToken runs before the body of each publish, and blocks until the virtual host's publish rate
// allows the message.
//
// Only the first message of a transaction waits, because an open transaction holds memory from a
// server-wide limit. The others borrow their tokens, and the next publish waits for those too.
func (ch *channel) awaitToken() error {
	c := ch.conn
	if ch.incoming.isDirectReply() {
		return nil // it does not go through the log
	}
	if t := ch.tx; t != nil {
		if t.hasToken {
			c.session.BorrowToken()
			return nil
		}
		t.hasToken = true
	}
	if c.session.TakeToken() {
		return nil
	}
	return c.waitForToken()
}

// waitForToken submits the commands decoded so far, most importantly acks, and waits like
// awaitPublish.
func (c *connection) waitForToken() error {
	if err := c.submit(); err != nil {
		return err
	}
	// Another channel may be in the middle of a large body, whose frames come after this header.
	// Other virtual hosts must not wait for its reservation meanwhile.
	if reserved := c.reservedBytes; reserved > 0 {
		c.server.bodyBudget.release(reserved)
		defer c.server.bodyBudget.forceReserve(reserved)
	}
	if err := c.waitHandlingWakeups(c.session.AwaitToken); err != nil {
		return err
	}
	c.input.begin()
	c.publishAllowed = false // an alarm may have begun during the wait
	return c.awaitPublish()
}
