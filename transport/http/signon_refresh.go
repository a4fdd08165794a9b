package http

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/oauth"
)

// A session that began with single sign-on ends with its token, which often lasts only minutes. The
// node that finished the sign-on therefore keeps the refresh token, and redeems it when the web UI
// renews the session. Refresh tokens are kept only in memory, and never reach the log or the
// browser. If no node has it, the web UI repeats the sign-on when the session ends.

const (
	refreshesMax        = 1000 // The least recently used are dropped beyond these two limits.
	refreshesPerUserMax = 20
	refreshBytesMax     = 8 << 10 // A larger refresh token is not kept.

	// refreshIntervalMin lets the tabs of a browser share one refresh.
	refreshIntervalMin = 2 * time.Second
)

// refreshTable holds the refresh tokens of browser sessions.
type refreshTable struct {
	mu      sync.Mutex      // guards entries, and refreshEntry.usedAt
	entries []*refreshEntry // the least recently used comes first
}

type refreshEntry struct {
	user   string
	number uint64
	usedAt time.Time

	// lock admits one renewal at a time, because a provider may revoke a refresh token that is used
	// twice. Its holder owns the fields below.
	lock         chan struct{}
	refreshToken string
	latest       *oauth.Grant // of the last refresh, or nil
	triedAt      time.Time
}

func (e *refreshEntry) belongsTo(session browserSession) bool {
	return e.user == session.user && e.number == session.number
}

func (t *refreshTable) add(session browserSession, refreshToken string, now time.Time) {
	if refreshToken == "" || len(refreshToken) > refreshBytesMax {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = slices.DeleteFunc(t.entries, func(e *refreshEntry) bool { return now.Sub(e.usedAt) > cookieTTL })
	var own []int
	for i, e := range t.entries {
		if e.user == session.user {
			own = append(own, i)
		}
	}
	switch {
	case len(own) >= refreshesPerUserMax:
		t.entries = slices.Delete(t.entries, own[0], own[0]+1)
	case len(t.entries) >= refreshesMax:
		t.entries = slices.Delete(t.entries, 0, 1)
	}
	t.entries = append(t.entries, &refreshEntry{
		user: session.user, number: session.number, usedAt: now,
		lock: make(chan struct{}, 1), refreshToken: refreshToken,
	})
}

// use returns the entry of a session, or nil.
func (t *refreshTable) use(session browserSession, now time.Time) *refreshEntry {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.entries, func(e *refreshEntry) bool { return e.belongsTo(session) })
	if i < 0 {
		return nil
	}
	entry := t.entries[i]
	entry.usedAt = now
	t.entries = append(slices.Delete(t.entries, i, i+1), entry)
	return entry
}

func (t *refreshTable) remove(session browserSession) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries = slices.DeleteFunc(t.entries, func(e *refreshEntry) bool { return e.belongsTo(session) })
}

// refreshSession returns the identity that the provider gives the request's person now. If it gives
// none, the session keeps its identity until its token expires.
func (h *signInHandlers) refreshSession(r *request, session browserSession) (broker.Identity, error) {
	entry := h.refreshes.use(session, time.Now())
	issuer := r.server.issuerNamed(session.token.Issuer)
	if entry == nil || issuer == nil {
		return r.identity, nil
	}
	// The pool limits how many requests wait for a provider. While it is full, the next renewal
	// will do.
	leave, err := r.enterPool(signOnPool)
	if err != nil {
		return r.identity, nil
	}
	defer leave()
	grant, err := entry.refresh(r.ctx(), issuer)
	if grant != nil {
		err = checkSuccessor(session.token, grant.Token)
	}
	if err != nil {
		h.refreshes.remove(session)
		r.server.log.Info("a web UI session will end with its token", "user", session.user, "reason", err)
	}
	if err != nil || grant == nil {
		return r.identity, nil
	}
	return r.loginWithGrant(grant)
}

// checkSuccessor returns an error if a refreshed token cannot continue a session.
func checkSuccessor(old, next *oauth.Token) error {
	switch {
	case !next.SameHolder(old):
		return errors.New("the new token names another user")
	case old.Scopes != "" && next.Scopes == "":
		// The groups may have been in the ID token, which a provider need not issue again.
		return errors.New("the new token has no scopes")
	}
	return nil
}

// refresh returns the newest grant that is still valid, or nil. It fails only if a later attempt
// cannot succeed.
func (e *refreshEntry) refresh(ctx context.Context, issuer *oauth.Issuer) (*oauth.Grant, error) {
	if !acquire(ctx, e.lock) {
		return nil, nil
	}
	defer func() { <-e.lock }()
	if time.Since(e.triedAt) >= refreshIntervalMin {
		// Giving up halfway would lose a refresh token that the provider has already replaced.
		grant, err := issuer.Refresh(context.WithoutCancel(ctx), e.refreshToken)
		e.triedAt = time.Now()
		switch {
		case errors.Is(err, oauth.ErrUnreachable):
		case err != nil:
			return nil, err
		case len(grant.RefreshToken) > refreshBytesMax:
			return nil, errors.New("the new refresh token is too large to keep")
		default:
			e.latest, e.refreshToken = grant, grant.RefreshToken
		}
	}
	if e.latest == nil || !time.Now().Before(e.latest.Token.Expires) {
		return nil, nil
	}
	return e.latest, nil
}
