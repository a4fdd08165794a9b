//go:build conformance

package conformance

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// manyChannels and fewerChannels are the old and new text of a patch. The client's
// TestChannelCounterShouldNotPanicIssue136 assumes a limit of 65,535 channels per connection, but
// brokers grant 2,047, so the suites shorten its loop.
const manyChannels, fewerChannels = "j < 10000;", "j < 1000;"

// suiteAMQP091 runs amqp091-go's own tests, including those with the build tag integration. Some of
// them return early if the product is not RabbitMQ, which counts as a pass and leaks a connection.
// The patch makes them run against both brokers.
func suiteAMQP091() Suite {
	return goTests{
		suite: "amqp091-go", module: "github.com/rabbitmq/amqp091-go", version: "v1.17.0", tags: "integration", levels: 1,
		patch: patchGoClient(`== "RabbitMQ"`, `!= ""`, manyChannels, fewerChannels),
		// Each recovery test waits ten seconds for RabbitMQ's management API, so the timeout is
		// long.
	}.Suite("The client's own tests, including its integration tests", 10*time.Minute)
}

// patchGoClient returns a patch that makes the given changes in integration_test.go.
//
// It also fixes a test that selects between a closed channel and a timer of one millisecond. On a
// busy machine, both can be ready, and Go then picks one at random.
func patchGoClient(changes ...string) func(string) error {
	return func(dir string) error {
		return errors.Join(
			replaceInFile(filepath.Join(dir, "integration_test.go"), changes...),
			replaceInFile(filepath.Join(dir, "client_test.go"), "case <-time.After(time.Millisecond):", "default:"),
		)
	}
}

// replaceInFile takes pairs of old and new strings. Each old string must occur.
func replaceInFile(file string, changes ...string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	for k := 0; k < len(changes); k += 2 {
		if !bytes.Contains(text, []byte(changes[k])) {
			return fmt.Errorf("cannot patch %s: it no longer contains %s", file, changes[k])
		}
		text = bytes.ReplaceAll(text, []byte(changes[k]), []byte(changes[k+1]))
	}
	return os.WriteFile(file, text, 0o644)
}

// suiteStreadway runs the tests of amqp091-go's predecessor, which many programs still use.
//
// This client can publish on a channel after it has sent channel.close-ok, and a broker then closes
// the connection. The patch marks the channel as closed first, as amqp091-go does.
func suiteStreadway() Suite {
	const closeOK = "ch.send(&channelCloseOk{})"
	return goTests{
		suite: "streadway-amqp", module: "github.com/streadway/amqp", version: "v1.1.0", tags: "integration", levels: 1,
		// TestTLSHandshake needs no broker, and panics because it logs after the test has ended.
		args: []string{"-test.skip=^TestTLSHandshake$"},
		patch: func(dir string) error {
			return errors.Join(
				patchGoClient(manyChannels, fewerChannels)(dir),
				replaceInFile(filepath.Join(dir, "channel.go"), closeOK, "atomic.StoreInt32(&ch.closed, 1); "+closeOK),
			)
		},
	}.Suite("The client's own tests, with a patch that stops it from publishing on a closed channel", 4*time.Minute)
}

// suiteWatermill runs Watermill's tests of its publishers and subscribers. With -test.short, a test
// takes a second instead of a minute.
//
// The library reconnects, but its tests fail if a call returns an error meanwhile. So the suite
// does not set Reconnects.
func suiteWatermill() Suite {
	return goTests{
		suite: "watermill-amqp", module: "github.com/ThreeDotsLabs/watermill-amqp/v3", version: "v3.0.2", dir: "pkg/amqp", levels: 2,
		args: []string{"-test.short", "-test.parallel=20"},
	}.Suite("The library's own tests, as run by its `make test_short`", 9*time.Minute)
}

// suiteGoCloud runs the conformance tests of the Go Cloud Development Kit's RabbitMQ driver.
func suiteGoCloud() Suite {
	return goTests{
		suite: "gocloud", module: "gocloud.dev/pubsub/rabbitpubsub", version: "v0.49.0", levels: 2,
		env: []string{"RABBIT_SERVER_URL=amqp://guest:guest@127.0.0.1:5672/"},
	}.Suite("The tests of gocloud.dev's RabbitMQ driver", 4*time.Minute)
}
