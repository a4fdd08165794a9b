package amqp

import "testing"

// TestReplayLimitAppliesOnlyToOldMessages uses a limit at which each message takes minutes.
func TestReplayLimitAppliesOnlyToOldMessages(t *testing.T) {
	config := testConfig()
	config.ReplayBytesPerSecond = 1
	f := newStreamFixture(t, config)
	first, second := f.connect(), f.connect()
	first.fill("s", "stream", 2)
	first.do("basic.qos PrefetchCount=10")
	first.consume("s", "c")
	first.expect(0, 1)
	first.post("publish s new")
	first.expect(2)

	second.do("basic.qos PrefetchCount=10")
	second.consume("s", "c")
	first.post("publish s newer")
	first.expect(3)
	second.expectNoMore()
	second.do("basic.cancel ConsumerTag=c")
}
