package workload

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestBlockKeysOutlastsASlowListing(t *testing.T) {
	t.Parallel()
	w, ctx := filledOrderedTriage(t, func(r *http.Request) {
		if r.URL.Query().Get("state") == "unacked" { // This request follows the nacks.
			rest(r.Context(), (orderedRetryMillis+300)*time.Millisecond)
		}
	})
	if err := w.blockKeys(ctx, w.work); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(w.listed, isRetrying) {
		t.Error("the last listing has no job that waits for a retry")
	}
}

func TestSetRetryDelayReportsOnlyInvalidRequests(t *testing.T) {
	var isAnonymous atomic.Bool
	w, ctx := filledOrderedTriage(t, func(r *http.Request) {
		if isAnonymous.Load() {
			r.Header.Del("Authorization")
		}
	})
	if err := w.setRetryDelay(ctx, -1); err == nil || !strings.Contains(err.Error(), "retry delay") {
		t.Errorf("setRetryDelay(-1) = %v, want an error about the retry delay", err)
	}
	isAnonymous.Store(true)
	if err := w.setRetryDelay(ctx, -2); err != nil {
		t.Errorf("without a login, setRetryDelay() = %v, want nil", err)
	}
}

// filledOrderedTriage returns a workload that has published its first batch, and a context for the
// test. A proxy passes each management API request to intercept before forwarding it.
func filledOrderedTriage(t *testing.T, intercept func(*http.Request)) (*triageWorkload, context.Context) {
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
	t.Cleanup(cancel)
	if err := w.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	if err := w.publishBatch(ctx, true); err != nil {
		t.Fatal(err)
	}
	return w, ctx
}
