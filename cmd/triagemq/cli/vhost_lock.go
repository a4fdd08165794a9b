package cli

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

const lockDetails = "docs/operations/several-clusters.md describes how to move a virtual host to another cluster."

func lockVHostCommand() Command {
	return Command{
		Name: "lock", Args: "VHOST [flags]", Run: lockVHost,
		Summary: "close the connections of a virtual host and refuse its clients",
		Help: "Once the command has returned, nothing is published, delivered or changed in the virtual host, " +
			"so a later backup contains everything that was confirmed there. Clients get errors that tell them to " +
			"try again. Their unacknowledged messages are requeued, and do not count as failed.\n\n" +
			"Exclusive queues, and auto-delete queues that are not durable, are deleted with their connections. " +
			"If they hold messages, the command names them and asks. With --yes or without a terminal, " +
			"it then refuses to lock unless you add --accept-loss.\n\n" +
			"You can still look at a locked virtual host, change its permissions, and delete it.",
		Example: "triagemq vhost lock shop", Details: lockDetails,
	}
}

func unlockVHostCommand() Command {
	return Command{
		Name: "unlock", Args: "VHOST [flags]", Run: unlockVHost,
		Summary: "let clients use a locked virtual host again",
		Help: "If you have restored the virtual host to another cluster, unlock only one of the two copies. " +
			"Otherwise both deliver the same messages.",
		Example: "triagemq vhost unlock shop", Details: lockDetails,
	}
}

func lockVHost(in *Invocation) error {
	cmd := in.newAPICommand()
	yes := false
	addYesFlag(cmd.fs, &yes)
	acceptLoss := cmd.fs.Bool("accept-loss", false, "lock even if that deletes the messages in exclusive or non-durable auto-delete queues")
	lock, err := cmd.openLock()
	if err != nil {
		return err
	}
	asks := !yes && !lock.Locked && output.IsTerminal(in.Stdin)
	// The answer to the question accepts a loss only if the user has been warned of it.
	if lock.LostMessages > 0 && (asks || *acceptLoss) {
		warnOfLoss(in, &lock)
		*acceptLoss = true
	}
	question := fmt.Sprintf("This will close %s to virtual host %s, and refuse its clients until you unlock it. Continue?",
		output.Count(lock.Connections, "connection"), lock.VHost)
	if err := in.confirm(!asks, question); err != nil {
		return err
	}
	// The request is sent in any case, because this node may not have applied an unlock yet.
	return cmd.putLock(lock.VHost, *acceptLoss)
}

func warnOfLoss(in *Invocation, lock *schema.VHostLock) {
	names := strings.Join(lock.LostQueueNames, ", ")
	if lock.LostQueues > len(lock.LostQueueNames) {
		names += " and others"
	}
	output.Printf(in.Stderr, "Warning: Locking deletes %s in %s (%s), because exclusive queues and non-durable "+
		"auto-delete queues end with their connections.\n",
		output.Messages(lock.LostMessages), output.Count(lock.LostQueues, "queue"), names)
}

// putLock locks a virtual host. The cluster checks for a loss, because messages can arrive at any
// time.
func (cmd *apiCommand) putLock(vhost string, acceptLoss bool) error {
	path := lockPath(vhost)
	if acceptLoss {
		path += "?accept_loss=true"
	}
	err := cmd.do(http.MethodPut, path, nil, resultTexts{done: "Locked virtual host " + vhost + "."})
	refusal, isRefusal := errors.AsType[*api.ResponseError](err)
	if isRefusal && refusal.Status == http.StatusBadRequest && !acceptLoss {
		return fmt.Errorf("%w. Try again when they are empty, or add --accept-loss", err)
	}
	return err
}

func unlockVHost(in *Invocation) error {
	cmd := in.newAPICommand()
	yes := false
	addYesFlag(cmd.fs, &yes)
	lock, err := cmd.openLock()
	if err != nil {
		return err
	}
	question := "If another cluster serves a copy of virtual host " + lock.VHost +
		", both will deliver the same messages. Unlock it?"
	if err := in.confirm(yes || !lock.Locked, question); err != nil {
		return err
	}
	return cmd.do(http.MethodDelete, lockPath(lock.VHost), nil, resultTexts{done: "Unlocked virtual host " + lock.VHost + "."})
}

func lockPath(vhost string) string { return api.Path("vhosts", vhost, "lock") }

// openLock parses the name of a virtual host, and fetches the state of its lock.
func (cmd *apiCommand) openLock() (lock schema.VHostLock, err error) {
	words, err := cmd.open(1)
	if err != nil {
		return lock, err
	}
	err = cmd.Get(cmd.in.Context, lockPath(words[0]), &lock)
	if isGenericNotFound(err) { // A node that has the route names the missing virtual host.
		err = &exit.Error{Code: exit.Refused, Err: errors.New("the node runs an older version, which cannot lock virtual hosts")}
	}
	return lock, err
}
