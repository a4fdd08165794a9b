package command

import (
	"errors"
	"fmt"
	"testing"
)

func TestClockStepEncoding(t *testing.T) {
	item := AppendClockStep(nil, ClockStep{Number: 1, Kind: StepAndPause, ToMillis: 3, PauseMillis: 4, LateIndex: 5})
	const want = "0c0000001d" + "0000000000000001" + "02" + "0000000000000003" + "00000004" + "0000000000000005"
	if got := fmt.Sprintf("%x", item); got != want {
		t.Errorf("AppendClockStep() = %s, want %s", got, want)
	}
}

func TestInvalidClockSteps(t *testing.T) {
	for _, step := range []ClockStep{
		{Number: 0, Kind: StepBack, ToMillis: 1},
		{Number: 1, Kind: 0, ToMillis: 1},
		{Number: 1, Kind: StepBack + 1, ToMillis: 1},
		{Number: 1, Kind: StepBack, ToMillis: 0},
	} {
		if err := CheckItem(AppendClockStep(nil, step)); !errors.Is(err, errValue) {
			t.Errorf("CheckItem(%+v) = %v, want errValue", step, err)
		}
	}
}
