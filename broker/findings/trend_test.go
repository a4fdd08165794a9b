package findings

import (
	"testing"
	"time"
)

// trendOf returns a trend whose readings are one interval apart.
func trendOf(interval time.Duration, readings ...reading) *trend {
	t := new(trend)
	for i, r := range readings {
		t.record(testTime.Add(time.Duration(i)*interval), r, 60*interval)
	}
	return t
}

func TestOnlyABacklogThatIsFedAndDoesNotShrinkIsOverloaded(t *testing.T) {
	for _, c := range []struct {
		name     string
		readings []reading // five seconds apart
		want     bool
	}{
		{"grows", []reading{{10, 0}, {11, 5}, {12, 10}}, true},
		{"gets no more messages", []reading{{10, 0}, {12, 5}, {12, 5}}, false},
		{"has begun to shrink", []reading{{10, 0}, {15, 5}, {14, 10}}, false},
		{"shrinks on the whole", []reading{{20, 0}, {10, 5}, {11, 10}}, false},
	} {
		if _, got := trendOf(5*time.Second, c.readings...).backlogChange(0, false); got != c.want {
			t.Errorf("a backlog that %s is overloaded: %t, want %t", c.name, got, c.want)
		}
	}
	if _, got := trendOf(time.Second, reading{10, 0}, reading{20, 10}).backlogChange(0, false); got {
		t.Error("a backlog is overloaded after growing for one second")
	}
}

func TestSteadyGrowth(t *testing.T) {
	for _, c := range []struct {
		name        string
		interval    time.Duration
		levels      []int64
		wasReported bool
		want        bool
	}{
		{"rises evenly", 20 * time.Second, []int64{0, 100, 200, 300}, false, true},
		{"has risen for only half a minute", 10 * time.Second, []int64{0, 100, 200, 300}, false, false},
		{"is constant", 20 * time.Second, []int64{5, 5, 5, 5}, false, false},
		{"rises in a burst", 20 * time.Second, []int64{0, 1, 299, 300}, false, false},
		{"was reported and rises in a burst", 20 * time.Second, []int64{0, 1, 299, 300}, true, true},
		{"was reported and falls", 20 * time.Second, []int64{300, 200, 100, 0}, true, false},
	} {
		var readings []reading
		for _, level := range c.levels {
			readings = append(readings, reading{level: level})
		}
		if _, got := trendOf(c.interval, readings...).steadyGrowth(c.wasReported); got != c.want {
			t.Errorf("a level that %s grows steadily: %t, want %t", c.name, got, c.want)
		}
	}
}

// The rates go into JSON, which has no NaN.
func TestOneReadingHasRatesOfZero(t *testing.T) {
	if got := trendOf(time.Second, reading{10, 10}).over(time.Minute).growth(); got != 0 {
		t.Errorf("the growth is %g, want 0", got)
	}
}
