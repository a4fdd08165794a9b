// Package mutants uses mutation testing to show that a chaos run can find bugs. Each Mutant is the
// real triagemq with one deliberate bug of a kind that brokers have had. It names the workloads,
// faults and checkers that catch the bug. A mutant that is not caught reveals a gap in a checker, a
// workload or a fault.
//
// The product's source has no trace of the mutants. A mutant is a list of text replacements (Edit),
// and the changed files are passed to the compiler as an overlay. TestMutantsFit detects edits that
// no longer match the product. Each trial also runs on a control, a build without the bug, which
// must pass. Otherwise, a checker that always fails would catch every mutant.
//
// Most mutants are compiled together and switched on one at a time (see schema). Mutants with the
// same trial share one control run (see Controls).
//
// Some bugs matter only if something else happens at the same moment. Mutant.Stage makes that
// happen often, for example with frequent snapshots or a slow node, and applies to the control too.
// If even hours of chaos would not find a bug, the mutant names a test of the product that fails
// instead.
//
// One well-known bug has no mutant: accepting a delivery tag from before a failover. A tag belongs
// to one channel of one session of one node process. None of these outlives the client's node, or
// is affected by the loss of another node. The closest mutant is batch-twice, which applies
// acknowledgements twice.
//
// The caller supplies the function that runs a trial, so this package imports neither package chaos
// nor the command. Start reading at Mutant and Hunt.
package mutants
