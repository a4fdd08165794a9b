package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestQuotaViewsNeedTheirVirtualHost(t *testing.T) {
	d := newLevel5Driver(t)
	for vhost, want := range map[string]bool{"/": true, "nowhere": false} {
		if _, ok := d.state.Quota(vhost); ok != want {
			t.Errorf("Quota(%q) finds it: %t, want %t", vhost, ok, want)
		}
		if _, ok := d.state.QuotaUsage(vhost); ok != want {
			t.Errorf("QuotaUsage(%q) finds it: %t, want %t", vhost, ok, want)
		}
		if _, ok := d.state.QuotaLimits(vhost); ok != want {
			t.Errorf("QuotaLimits(%q) finds it: %t, want %t", vhost, ok, want)
		}
	}
}

func TestQuotaLimitsWithoutANameAreTheDefaults(t *testing.T) {
	d := newLevel5Driver(t)
	d.apply(&command.PutQuota{Name: command.QuotaBytes, Value: 100})
	d.setQuota(command.QuotaBytes, 200)
	for vhost, want := range map[string]int64{"": 100, "/": 200} {
		if got, _ := d.state.QuotaLimits(vhost); got.Bytes != want {
			t.Errorf("QuotaLimits(%q) has %d bytes, want %d", vhost, got.Bytes, want)
		}
	}
}

func TestPostponedReasonSaysWhatWaits(t *testing.T) {
	d := newPostponingDriver(t)
	want := func(source, reason string) {
		t.Helper()
		if got := d.messages(source)[0].PostponedReason(); got != reason {
			t.Errorf("PostponedReason() in %s = %q, want %q", source, got, reason)
		}
	}
	d.declareDelayed("later")
	delayed := publishWithHeaders("", table(headerDelay, int32(100)))
	delayed.Exchange = []byte("later")
	d.apply(&command.Bind{Ref: driverChannel, Source: "later", Destination: "history"}, delayed, publishTo("q", 0, "job"))
	want("q", "")
	want(DelayedPrefix+"later", "")
	d.reject("q")
	d.advance(100)
	want("q", "rejected")
	want(DelayedPrefix+"later", "due")
}
