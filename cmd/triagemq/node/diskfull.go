package node

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/discard"
)

// adviceTimeout limits how long a node that is exiting waits for the sizes of its streams. The
// goroutine that has failed may hold the state's lock.
const adviceTimeout = 5 * time.Second

// adviseWhileRunning adds the cause and the remedy to the error of a running node with a full disk.
func (n *Node) adviseWhileRunning(full error) error {
	advice := make(chan string, 1)
	// The process exits next, so nothing waits for this goroutine.
	go func() { advice <- discard.Advice(n.cfg.DataDir, n.broker.StreamSizes()) }()
	select {
	case text := <-advice:
		return fmt.Errorf("%w; %s", full, text)
	case <-time.After(adviceTimeout):
		return n.adviseWithoutSizes(full)
	}
}

// adviseAtStart adds the cause and the remedy to the error of a node that cannot open its log
// because its disk is full.
func (n *Node) adviseAtStart(full error) error {
	if id, err := datadir.ReadIdentity(n.cfg.DataDir); err != nil || !id.Opened {
		return full // The node has never stored anything.
	}
	lock, err := datadir.Lock(n.cfg.DataDir)
	if err != nil {
		return n.adviseWithoutSizes(full)
	}
	defer lock.Close()
	sizes, err := discard.Survey(n.cfg.DataDir, n.cfg.SkipEntries)
	if err != nil {
		return n.adviseWithoutSizes(full)
	}
	return fmt.Errorf("%w; %s", full, discard.Advice(n.cfg.DataDir, sizes))
}

func (n *Node) adviseWithoutSizes(full error) error {
	return fmt.Errorf("%w; to list the streams that take the space, run: triagemq discard-stream --data-dir %s",
		full, output.ShellWord(n.cfg.DataDir))
}

// clearDiscarded is called once the node no longer needs its list of discarded streams.
func (n *Node) clearDiscarded() {
	if err := discard.ClearList(n.cfg.DataDir); err != nil {
		n.log.Warn("cannot delete the list of discarded streams; the next start deletes it", "error", err)
	}
}
