package main

import (
	"errors"
	"runtime"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/workload"
)

const (
	// copiesPerCPU is the default load for each CPU, in publishes per second multiplied by the
	// nodes that store them. It leaves CPU time for the nodes that catch up after a fault.
	copiesPerCPU = 540
	// defaultRateMin gives every checker enough evidence in a run of less than a minute.
	defaultRateMin = 10
)

// sizeLoad sets the rate for this machine, unless the user has chosen one.
func (o *runFlags) sizeLoad(workloads int) {
	switch {
	case o.hasRate:
	case o.url != "": // The nodes run on other machines.
		o.rate = workload.FullRate
	default:
		o.rate = defaultRate(runtime.GOMAXPROCS(0), o.nodes+o.standbys, workloads)
	}
}

// defaultRate returns the publishes per second of each workload, if the nodes and their clients
// share the given number of CPUs.
func defaultRate(cpus, nodes, workloads int) int {
	share := copiesPerCPU * cpus / (nodes * workloads)
	return min(max(share, defaultRateMin), workload.FullRate)
}

// setRate parses the value of --rate.
func (o *runFlags) setRate(text string) error {
	rate, err := strconv.Atoi(text)
	if err != nil {
		return errors.New("want a whole number")
	}
	o.rate, o.hasRate = rate, true
	return nil
}

// workloadPart is the value of --part. The clients of a workload use CPU time even at the lowest
// rate, so a machine that is too small for all workloads must run them in several parts. The zero
// value selects all workloads.
type workloadPart struct{ number, total int }

// set parses the value of --part.
func (p *workloadPart) set(text string) error {
	before, after, _ := strings.Cut(text, "/")
	number, numberErr := strconv.Atoi(before)
	total, totalErr := strconv.Atoi(after)
	if numberErr != nil || totalErr != nil || number < 1 || number > total {
		return errors.New("want K/N with K between 1 and N, such as 1/2")
	}
	p.number, p.total = number, total
	return nil
}

// of returns the workloads in this part. Similar workloads are adjacent in the list, so they are
// assigned in round-robin order to give each part a mix.
func (p workloadPart) of(workloads []history.Kind) ([]history.Kind, error) {
	if p.total == 0 {
		return workloads, nil
	}
	if p.total > len(workloads) {
		return nil, exit.UsageErrorf("--part %d/%d: there are more parts than workloads (%d)", p.number, p.total, len(workloads))
	}
	var chosen []history.Kind
	for i := p.number - 1; i < len(workloads); i += p.total {
		chosen = append(chosen, workloads[i])
	}
	return chosen, nil
}
