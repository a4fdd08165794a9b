package mutants

// voterMutants returns bugs in how a cluster changes its voters.
func voterMutants() []Mutant {
	noQuorumCheck := Edit{"cluster/membership/change.go", "\tif !changes {\n", "\tif !changes || true {\n"}
	noPreference := Edit{"cluster/membership/autopilot.go", "if step.Do != DoDemote ||", "if true ||"}
	return []Mutant{
		{
			Name: "no-roll-call", About: "the leader changes the voters without asking which of them still work",
			Bug:   []Edit{noQuorumCheck, noPreference},
			Trial: Trial{Test: Test{"./testing/sim", "TestLowerCapAfterFailures"}},
		},
		{
			Name: "leave-unchecked", About: "a node may leave just after another one has failed",
			Bug:   []Edit{noQuorumCheck},
			Trial: Trial{Test: Test{"./testing/sim", "TestLeaveAfterFailure"}},
		},
	}
}
