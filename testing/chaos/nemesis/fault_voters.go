package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"

	"github.com/triagemq/triagemq/testing/harness"
)

// These are the caps on voters outside and during the fault lower-cap.
const (
	votersUsual   = 5
	votersLowered = 3
)

// voterFaults returns the faults that change the voters while nodes fail.
func voterFaults() []Fault {
	return []Fault{{
		Name: "lower-cap", About: "kill one or two of five voters, and at once lower the cap on voters to three",
		Needs: "--nodes 5", Weight: 3, Scope: Alone, Available: requireFiveVoters, Strike: killAndLowerCap,
	}}
}

func requireFiveVoters(a *Arena) error {
	if a.upgradeBinary != "" {
		return errors.New("all nodes must run the same version")
	}
	return requireManagedNodes(votersUsual)(a)
}

// killAndLowerCap kills n, and half of the time another node too. It lowers the cap before the
// leader can have noticed. It fails unless three of the surviving nodes get the votes.
func killAndLowerCap(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	ctx, cancel := context.WithTimeout(ctx, membershipTimeout)
	defer cancel()
	others := a.otherActiveNodes(n)
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	extra := rand.IntN(2)
	victims, survivors := append([]*harness.Node{n}, others[:extra]...), others[extra:]

	clients, err := connectBystanders(ctx, survivors)
	if err != nil {
		return nil, err
	}
	killTogether(victims)
	heal := func(ctx context.Context) error {
		defer clients.recordAndClose(a.recorder)
		return errors.Join(restart(victims...)(ctx), setVoters(ctx, survivors[0], votersUsual))
	}
	if err := setVoters(ctx, survivors[0], votersLowered); err != nil {
		return heal, err
	}
	return heal, harness.Poll(ctx, func() error { return checkLoweredVoters(ctx, survivors[0]) })
}

// setVoters sets the cap on voters. It retries, because the cluster may be electing a leader.
func setVoters(ctx context.Context, n *harness.Node, count int) error {
	return harness.Poll(ctx, func() error {
		return n.Send(ctx, http.MethodPut, "/api/cluster/voters", map[string]int{"voters": count})
	})
}

// checkLoweredVoters returns nil if n has a leader and votersLowered voters, all of them running.
func checkLoweredVoters(ctx context.Context, n *harness.Node) error {
	st, err := n.Status(ctx)
	if err != nil {
		return err
	}
	voters := 0
	for _, member := range st.Nodes {
		if member.Voter && member.State == "unreachable" {
			return fmt.Errorf("%s is down, but still has a vote", member.ID)
		}
		if member.Voter {
			voters++
		}
	}
	if voters != votersLowered || st.Leader == "" {
		return fmt.Errorf("%s reports %d voters and the leader %q", n.Name, voters, st.Leader)
	}
	return nil
}
