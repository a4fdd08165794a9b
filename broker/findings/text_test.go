package findings

import (
	"testing"
	"time"
)

func TestTextsOfQuantities(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{roughly(90 * time.Second), "1m30s"},
		{roughly(10*time.Minute + 20*time.Second), "10m"},
		{rate(1.5), "1.5 per second"},
		{rate(0.5), "30.0 per minute"},
		{shorten("äöü", 3), "äöü"},
		{shorten("äöüß", 3), "äö…"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

func TestTimeToCover(t *testing.T) {
	for perSecond, want := range map[float64]time.Duration{2: 5 * time.Second, 0: forever, -2: forever, 1e-12: forever} {
		if got := timeToCover(10, perSecond); got != want {
			t.Errorf("at %g per second, 10 take %v, want %v", perSecond, got, want)
		}
	}
}

func TestASummaryHasNoStackTrace(t *testing.T) {
	d := Description{mayRead: true}
	d.addLastError("boom\nin main")
	if want := "; last error: boom"; d.Summary != want {
		t.Errorf("summary = %q, want %q", d.Summary, want)
	}
}
