package workload

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"testing"
	"time"
)

func TestBlockKeysOutlastsASlowListing(t *testing.T) {
	t.Parallel()
	w := filledOrderedTriage(t, func(r *http.Request) {
		if r.URL.Query().Get("state") == "unacked" { // This request follows the nacks.
			rest(r.Context(), (orderedRetryMillis+300)*time.Millisecond)
		}
	})
	if err := w.blockKeys(t.Context(), w.work); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(w.listed, isRetrying) {
		t.Error("the last listing has no job that waits for a retry")
	}
}

func TestOrderedTriageNeedsNoRightToOverride(t *testing.T) {
	w := filledOrderedTriage(t, func(r *http.Request) { r.Header.Del("Authorization") })
	if err := w.setRetryDelay(t.Context(), 2*orderedRetryMillis); err != nil {
		t.Errorf("setRetryDelay() = %v, want the refusal to be ignored", err)
	}
}

// filledOrderedTriage returns a workload that has published its first batch. It calls intercept
// before each request to the management API.
func filledOrderedTriage(t *testing.T, intercept func(*http.Request)) *triageWorkload {
	t.Helper()
	w := newFixture(t, newOrderedTriage).workload.(*triageWorkload)
	api := &url.URL{Scheme: "http", Host: w.Nodes[0].HTTP}
	server := httptest.NewServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(api)
			intercept(r.Out)
		},
	})
	t.Cleanup(server.Close)
	w.Nodes = w.Nodes[:1]
	w.Nodes[0].HTTP = server.Listener.Addr().String()
	w.process, w.observer = w.Recorder.Process(w.Name, ""), w.Recorder.Process(w.Name, "")

	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := w.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	if err := w.publishBatch(ctx, true); err != nil {
		t.Fatal(err)
	}
	return w
}
