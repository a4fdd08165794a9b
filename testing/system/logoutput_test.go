//go:build unix

package system

import (
	"os"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestBlockedLogOutput restarts all nodes with their output in pipes that are full. They must
// elect a leader, confirm a publish and stop, all of which they try to log.
func TestBlockedLogOutput(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	for _, n := range c.Nodes {
		n.Kill()
		check(t, os.Remove(n.LogFile()))
		check(t, syscall.Mkfifo(n.LogFile(), 0o600))
		pipe := must(syscall.Open(n.LogFile(), syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0))(t)
		t.Cleanup(func() { syscall.Close(pipe) })
		for err := error(nil); err == nil; {
			_, err = syscall.Write(pipe, make([]byte, 4096))
		}
		check(t, n.Start())
		check(t, os.Remove(n.LogFile())) // After a failure, the harness would wait for the pipe to end.
	}
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	ch := channel(t, c.Nodes[0])
	check(t, ch.Confirm(false))
	must(ch.QueueDeclare("jobs", true, false, false, false, nil))(t)
	publishAndConfirm(t, ch, "jobs", amqp.Publishing{Body: []byte("job")})
	check(t, c.Nodes[0].Terminate(within(t, 30*time.Second)))
}
