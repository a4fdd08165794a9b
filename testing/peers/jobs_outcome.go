package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
)

// These are the titles of the figures of a trial.
const (
	jobRate       = "Jobs per second"
	workerCPUTime = "Worker's CPU time per job (µs)"
	serverCPUTime = "Servers' CPU time per job (µs)"
	enqueueTime   = "Single enqueue (µs)"
	// bareEnqueueTime is measured in the same process as the contender's enqueueTime, and in turns
	// with it. The times of separate trials differ too much for a ratio that is close to 1.
	bareEnqueueTime = "the bare transport in the same process"
)

// warmUpPercent is the share of the jobs, and of the single enqueues, that is not measured.
const warmUpPercent = 20

// jobOutcome is what a trial has observed.
type jobOutcome struct {
	filledQueue
	runs    []float64 // the sorted Unix times of the jobs, in seconds
	samples []jobSample
}

// jobSample is the state of the processes at one time.
type jobSample struct {
	at                   float64 // Unix time in seconds
	workerCPU, serverCPU time.Duration
	residentBytes        int64
}

// figures omits the CPU times if the trial was too short for two samples.
func (o jobOutcome) figures() map[string]float64 {
	runs, enqueues := afterWarmUp(o.runs), afterWarmUp(o.EnqueueMillis)
	began, ended := runs[0], runs[len(runs)-1]
	found := map[string]float64{
		jobRate:     float64(len(runs)-1) / (ended - began),
		enqueueTime: 1000 * bench.Sorted(enqueues).Median(),
	}
	if len(o.BareMillis) > 0 {
		found[bareEnqueueTime] = 1000 * bench.Sorted(afterWarmUp(o.BareMillis)).Median()
	}
	isOutside := func(s jobSample) bool { return s.at < began || s.at > ended }
	samples := slices.DeleteFunc(slices.Clone(o.samples), isOutside)
	if len(samples) < 2 {
		return found
	}
	first, last := samples[0], samples[len(samples)-1]
	jobs := float64(max(1, o.jobsBefore(last)-o.jobsBefore(first)))
	found[workerCPUTime] = float64((last.workerCPU - first.workerCPU).Microseconds()) / jobs
	found[serverCPUTime] = float64((last.serverCPU - first.serverCPU).Microseconds()) / jobs
	return found
}

func afterWarmUp(values []float64) []float64 { return values[len(values)*warmUpPercent/100:] }

func (o jobOutcome) jobsBefore(s jobSample) int {
	jobs, _ := slices.BinarySearch(o.runs, s.at)
	return jobs
}

// peakBytes returns the worker's highest resident memory during each of several equal parts of the
// jobs. It is zero for a part that had no sample.
func (o jobOutcome) peakBytes(parts int) []int64 {
	peaks := make([]int64, parts)
	for _, s := range o.samples {
		part := min(o.jobsBefore(s)*parts/len(o.runs), parts-1)
		peaks[part] = max(peaks[part], s.residentBytes)
	}
	return peaks
}

func (o jobOutcome) String() string {
	f := o.figures()
	return fmt.Sprintf("%s jobs per second, %s µs of the worker's CPU time per job, %s µs per enqueue",
		number(f[jobRate]), number(f[workerCPUTime]), number(f[enqueueTime]))
}
