package command

import "encoding/binary"

// ClockStepKind says how a ClockStep treats the timers. The numbers are part of the log format.
type ClockStepKind uint8

const (
	// StepForward sets the clock forward, and ends a pause of the timers.
	StepForward ClockStepKind = iota + 1
	// StepAndPause sets the clock forward, and pauses the timers that this makes due.
	StepAndPause
	// StepBack sets the clock back.
	StepBack
)

// ClockStep sets the virtual clock, which otherwise only follows the time of the log entries.
type ClockStep struct {
	// Number counts the steps of a cluster from 1. A step that the state has already taken only
	// advances the clock, so the leader can repeat it until it has been applied.
	Number   uint64
	Kind     ClockStepKind
	ToMillis int64
	// PauseMillis is the length of the pause, for StepAndPause.
	PauseMillis uint32
	// LateIndex is the last log entry before the clock fell behind, for StepForward. The step does
	// not count toward the TTLs and waits of the messages that arrived after that entry.
	LateIndex uint64
}

// AppendClockStep appends an ItemClockStep.
func AppendClockStep(dst []byte, step ClockStep) []byte {
	item := binary.BigEndian.AppendUint64(beginItem(dst, ItemClockStep), step.Number)
	item = binary.BigEndian.AppendUint64(append(item, uint8(step.Kind)), uint64(step.ToMillis))
	item = binary.BigEndian.AppendUint32(item, step.PauseMillis)
	return endItem(binary.BigEndian.AppendUint64(item, step.LateIndex), len(dst))
}

func (r *fieldReader) readClockStep() *ClockStep {
	step := &ClockStep{
		Number: r.readPositive(), Kind: ClockStepKind(r.readUint8()), ToMillis: int64(r.readUint64()),
		PauseMillis: r.readUint32(), LateIndex: r.readUint64(),
	}
	isKnown := step.Kind >= StepForward && step.Kind <= StepBack
	if r.err == nil && (!isKnown || step.ToMillis <= 0) {
		r.err = errValue
	}
	return step
}
