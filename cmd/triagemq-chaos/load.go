package main

import (
	"errors"
	"runtime"
	"strconv"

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
