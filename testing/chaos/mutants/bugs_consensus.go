package mutants

import "time"

// consensusMutants returns bugs in log replication. Most of them remove a protection that packages
// guard and logstore add to hashicorp/raft.
func consensusMutants() []Mutant {
	return []Mutant{
		{
			Name: "confirm-alone", About: "the leader confirms after its own write and replicates 50 ms later",
			Bug: []Edit{
				{"cluster/guard/transport_send.go", "\trest := *args\n\tfor {\n", `
	if refused, err := t.lastRefused(id, resp); refused {
		return err
	}
	if len(args.Entries) > 0 {
		t.sendLater(id, target, *args)
		*resp = raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: protocolVersion}, Term: args.Term, Success: true}
		return nil
	}
	rest := *args
	for {
`},
				{"cluster/guard/transport_send.go", "// isHeartbeat reports whether raft treats req as a heartbeat.\n", `
// late maps each follower to a channel with the result of its last delayed request.
var late sync.Map

type lateAnswer struct {
	resp raft.AppendEntriesResponse
	err  error
}

func (t *Transport) sendLater(id raft.ServerID, target raft.ServerAddress, args raft.AppendEntriesRequest) {
	answer := make(chan lateAnswer, 1)
	late.Store(id, answer)
	go func() {
		time.Sleep(50 * time.Millisecond)
		var a lateAnswer
		a.err = t.inner.AppendEntries(id, target, clampCommitIndex(&args), &a.resp)
		answer <- a
	}()
}

// lastRefused reports whether the last delayed request failed, so that raft sends it again.
func (t *Transport) lastRefused(id raft.ServerID, resp *raft.AppendEntriesResponse) (refused bool, err error) {
	answer, sent := late.LoadAndDelete(id)
	if !sent {
		return false, nil
	}
	a := <-answer.(chan lateAnswer)
	*resp = a.resp
	return a.err != nil || !a.resp.Success, a.err
}

// isHeartbeat reports whether raft treats req as a heartbeat.
`},
				{"cluster/guard/transport_send.go", "import (\n\t\"io\"\n", "import (\n\t\"io\"\n\t\"sync\"\n"},
			},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill"}, Seed: leaderKillSeed, Length: time.Minute, Checkers: []string{"total"}},
		},
		{
			Name: "leader-unsynced", About: "the leader confirms after one follower's fsync, without waiting for its own",
			Bug: []Edit{
				{"cluster/guard/transport_send.go", "return t.hooks.Durability.AwaitDurable(lastVerified(part))", "return nil"},
				{"cluster/guard/earlycommit.go", "\tif t.hooks.Durability.Durable(index) {\n", "\tif true {\n"},
			},
			Trial: Trial{Test: Test{"./cluster", "TestNothingIsCommittedBeforeTheLeadersFsync"}},
		},
		{
			Name: "response-early", About: "raft counts a follower's response before the leader's own copy is durable",
			Bug:   []Edit{{"cluster/guard/transport_send.go", "return t.hooks.Durability.AwaitDurable(lastVerified(part))", "return nil"}},
			Trial: Trial{Test: Test{"./cluster/guard", "TestResponseWaitsForTheLeadersFsync"}},
		},
		{
			Name: "notice-early", About: "a commit notice is sent before the leader's copy is durable",
			Bug:   []Edit{{"cluster/guard/earlycommit.go", "t.hooks.Durability.AwaitDurable(index)", "t.hooks.Durability.AwaitDurable(index - 1)"}},
			Trial: Trial{Test: Test{"./cluster/guard", "TestEarlyCommitWaitsForTheLeadersFsync"}},
		},
		{
			Name: "sole-voter-unsynced", About: "a standalone node confirms before its fsync",
			Bug:   []Edit{{"cluster/open.go", "return len(g.otherVoters()) > 0", "return true"}},
			Trial: Trial{Test: Test{"./cluster", "TestSoleVoterCommitsAfterItsFsync"}},
		},
		{
			Name: "former-leader-unsynced", About: "a former leader acknowledges an entry that it is still writing",
			Bug:   []Edit{{"cluster/guard/transport.go", "t.hooks.Durability.AwaitDurable(lastVerified(req))", "nil"}},
			Trial: Trial{Test: Test{"./cluster/guard", "TestFormerLeaderAcknowledgesOnlyWhatIsDurable"}},
		},
		{
			Name: "commit-unclamped", About: "a follower commits entries beyond those that the leader's request verified (unmodified raft behavior)",
			Bug: []Edit{
				{"cluster/guard/transport.go", "\t\trpc.Command = clampCommitIndex(req)\n", ""},
				{"cluster/guard/transport_send.go", "clampCommitIndex(req), resp, notice)", "req, resp, notice)"},
			},
			Trial: Trial{Test: Test{"./cluster/guard", "TestCommitBeyondVerified"}},
		},
		{
			Name: "pipelined", About: "replication is pipelined and log store errors are not fatal, so replication to a follower stops",
			Bug: []Edit{
				{"cluster/guard/config.go", "\tc.MaxRPCsInFlight = 1\n", "\tc.MaxRPCsInFlight = 2\n"},
				{"cluster/guard/transport_send.go", `
func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
`, `
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	return t.inner.AppendEntriesPipeline(id, target)
`},
				{"cluster/logstore/watchdog.go", "\t\tw.fail(err)\n\t}\n\treturn err\n", "\t}\n\treturn err\n"},
			},
			Trial: Trial{Test: Test{"./cluster/logstore", "TestWatchdogError"}},
		},
		{
			Name: "no-watchdog", About: "a hanging log write is not fatal, so a leader with a stalled disk stays leader",
			Bug:   []Edit{{"cluster/logstore/watchdog.go", "\tstop := w.watch(&decided, op)\n\tdefer stop()\n", ""}},
			Trial: Trial{Test: Test{"./cluster/logstore", "TestWatchdogHang"}},
		},
		{
			Name: "vote-torn", About: "a vote is stored in two writes, so a crash can pair the new term with the previous candidate",
			Bug: []Edit{{"cluster/logstore/stablestore.go", "\t\ts.pendingTerm = &val\n\t\treturn nil\n", `
		s.pendingTerm = &val
		if vote, err := s.readVote(); err == nil {
			return s.write(voteRecordKey, append(binary.BigEndian.AppendUint64(nil, val), vote[8:]...))
		}
		return nil
`}},
			Trial: Trial{Test: Test{"./cluster/guard", "TestTornVote"}},
		},
		{
			Name: "id-kept", About: "a node that lost its disk rejoins with its old voter ID",
			Bug:   []Edit{{"cluster/datadir/identity.go", "Server: name + \"-\" + randomHex(4)}", "Server: name + \"-00000000\"}"}},
			Trial: Trial{Test: Test{"./cluster", "TestReplaceLostDisk"}},
		},
	}
}

// leaderKillSeed is a seed with which the fault "kill" hits only the leader in five of the first
// seven rounds.
const leaderKillSeed = 22
