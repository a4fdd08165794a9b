package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// SiteView is one node's response to GET /api/standby.
type SiteView struct {
	broker.StandbyStatus
	URL string `json:"-"` // of the node
}

const (
	// siteViewTimeout limits the wait for the first node, which may have to check a password.
	siteViewTimeout = 10 * time.Second
	// stragglerTimeout limits the wait for the other nodes, because a whole site may be frozen.
	stragglerTimeout = 2 * time.Second
)

// SiteViews holds the views of the nodes that responded, in the order of their URLs. After a
// promotion, they describe different clusters.
type SiteViews []SiteView

// GetSiteViews asks all of the client's URLs in parallel. It fails only if none of them responds.
func GetSiteViews(ctx context.Context, c *Client) (SiteViews, error) {
	if c.Session != nil {
		// A refresh can take longer than the timeout. If it fails, the requests report that.
		_, _ = c.Session.Token(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, siteViewTimeout)
	defer cancel()
	views, errs := make(SiteViews, len(c.URLs)), make([]error, len(c.URLs))
	timer := time.AfterFunc(math.MaxInt64, cancel) // It starts with the first response.
	defer timer.Stop()
	hurry := sync.OnceFunc(func() { timer.Reset(stragglerTimeout) })
	var wg sync.WaitGroup
	for i, url := range c.URLs {
		wg.Go(func() {
			views[i], errs[i] = getSiteView(ctx, c.WithURLs([]string{url}))
			if errs[i] == nil {
				hurry()
			}
		})
	}
	wg.Wait()
	views = slices.DeleteFunc(views, func(v SiteView) bool { return v.URL == "" })
	if len(views) > 0 {
		return views, nil
	}
	for _, err := range errs {
		if len(errs) == 1 || exit.CodeOf(err) != exit.Failed {
			return nil, err
		}
	}
	return nil, fmt.Errorf("no node is reachable:\n%w", errors.Join(errs...))
}

func getSiteView(ctx context.Context, c *Client) (view SiteView, err error) {
	var raw json.RawMessage
	err = c.Get(ctx, "/api/standby", &raw)
	if refusal, isRefusal := errors.AsType[*ResponseError](err); isRefusal && refusal.Status == http.StatusNotFound {
		return view, Refusal("old_version", "%s runs an earlier version, which has no standby sites", c.baseURL)
	}
	if err != nil {
		return view, err
	}
	if err := json.Unmarshal(raw, &view); err != nil {
		return SiteView{}, fmt.Errorf("%s/api/standby: unexpected response: %w", c.baseURL, err)
	}
	c.addMembers(view.Nodes)
	view.URL = c.baseURL
	return view, nil
}

// IsSuperseded reports whether any of the nodes knows of a promotion that has replaced v's cluster.
func (views SiteViews) IsSuperseded(v *SiteView) bool {
	return slices.ContainsFunc(views, func(other SiteView) bool {
		if other.Cluster == v.Cluster {
			return other.Successor() != nil
		}
		return slices.ContainsFunc(other.Forks, func(f replicated.Fork) bool { return f.Cluster == v.Cluster })
	})
}

// Best returns the view of the node that knows the most about the current cluster.
func (views SiteViews) Best() *SiteView {
	return views.Prefer(
		func(v *SiteView) bool { return len(v.Nodes) > 0 },
		func(v *SiteView) bool { return !views.IsSuperseded(v) },
		func(v *SiteView) bool { return v.Fence != nil },
		func(v *SiteView) bool { return v.Leader != "" },
		func(v *SiteView) bool { return v.Role != broker.RoleStandby },
		func(v *SiteView) bool { return v.Leader == v.Asked },
	)
}

// Prefer returns the first view that meets the conditions. It applies them in order, and skips a
// condition that none of the remaining views meets.
func (views SiteViews) Prefer(conditions ...func(v *SiteView) bool) *SiteView {
	for _, meets := range conditions {
		rest := slices.DeleteFunc(slices.Clone(views), func(v SiteView) bool { return !meets(&v) })
		if len(rest) > 0 {
			views = rest
		}
	}
	return &views[0]
}
