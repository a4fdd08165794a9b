package nemesis

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// HookFault breaks a node with shell commands of the user's, so that a schedule can strike a cluster of theirs as well: `kubectl delete pod "$TRIAGEMQ_NODE"`. strike breaks it,
// heal mends it; "": the fault is over when strike has ended. Their environment names the node:
//
//	TRIAGEMQ_NODE   its name
//	TRIAGEMQ_URL    where its HTTP door is, for `triagemq cluster …`
//	TRIAGEMQ_AMQP   host:port for clients
//	TRIAGEMQ_PID    its process, where this program started it; otherwise 0
//
// Errors wrap ErrCommand where a command fails, and have what it wrote: the run ends, and the cluster is not to blame.
func HookFault(name, strike, heal string) Fault {
	f := Fault{Name: name, About: "runs " + strike, Weight: 4, Brief: heal == ""}
	f.Strike = func(ctx context.Context, a *Arena, n *harness.Node) (func(context.Context) error, error) {
		err := shell(ctx, strike, n, a.placeOf(n))
		if heal == "" {
			return nil, err
		}
		return func(ctx context.Context) error { return shell(ctx, heal, n, a.placeOf(n)) }, err
	}
	return f
}

// ErrCommand says that a command of the user's has failed.
var ErrCommand = errors.New("your command failed")

// hookBound is how long a command may take.
const hookBound = 2 * time.Minute

func shell(ctx context.Context, command string, n *harness.Node, at place) error {
	ctx, cancel := context.WithTimeout(ctx, hookBound)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Env = append(os.Environ(), "TRIAGEMQ_NODE="+n.Name, "TRIAGEMQ_URL=http://"+at.http, "TRIAGEMQ_AMQP="+at.amqp, "TRIAGEMQ_PID="+strconv.Itoa(n.PID()))
	cmd.WaitDelay = time.Second // what it leaves running may keep its output open
	if out, err := cmd.CombinedOutput(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%w: %s: %w: %s", ErrCommand, command, err, cmp.Or(string(bytes.TrimSpace(out)), "it wrote nothing"))
	}
	return nil
}
