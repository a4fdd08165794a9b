package storetest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client/idempotency"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestMemory(t *testing.T) { Run(t, idempotency.NewMemory(0)) }

// broken is a store with a fault.
type broken struct {
	*idempotency.Memory
	claim   func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) (idempotency.State, error)
	finish  func(m *idempotency.Memory, ctx context.Context, key string, keep time.Duration) error
	release func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) error
}

func (b broken) Claim(ctx context.Context, c idempotency.Claim) (idempotency.State, error) {
	if b.claim != nil {
		return b.claim(b.Memory, ctx, c)
	}
	return b.Memory.Claim(ctx, c)
}

func (b broken) Finish(ctx context.Context, key string, keep time.Duration) error {
	if b.finish != nil {
		return b.finish(b.Memory, ctx, key, keep)
	}
	return b.Memory.Finish(ctx, key, keep)
}

func (b broken) Release(ctx context.Context, c idempotency.Claim) error {
	if b.release != nil {
		return b.release(b.Memory, ctx, c)
	}
	return b.Memory.Release(ctx, c)
}

// mutants are faults that a store could well have, each with a promise that it breaks.
var mutants = []struct {
	promise string
	store   broken
}{
	{"a claim keeps others out", broken{claim: func(*idempotency.Memory, context.Context, idempotency.Claim) (idempotency.State, error) {
		return idempotency.Claimed, nil
	}}},
	{"what is done is done for everybody", broken{finish: func(m *idempotency.Memory, ctx context.Context, key string, keep time.Duration) error {
		return nil
	}}},
	{"done outlives the claim", broken{finish: func(m *idempotency.Memory, ctx context.Context, key string, keep time.Duration) error {
		return m.Finish(ctx, key, short/2)
	}}},
	{"done is forgotten in time", broken{finish: func(m *idempotency.Memory, ctx context.Context, key string, keep time.Duration) error {
		return m.Finish(ctx, key, 1000*long)
	}}},
	{"a released claim is free", broken{release: func(*idempotency.Memory, context.Context, idempotency.Claim) error { return nil }}},
	{"a claim expires", broken{claim: func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) (idempotency.State, error) {
		c.Hold = long
		return m.Claim(ctx, c)
	}}},
	{"a claim can be renewed", broken{claim: func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) (idempotency.State, error) {
		if state, err := m.Claim(ctx, idempotency.Claim{Key: c.Key, Owner: "nobody", Hold: c.Hold}); state != idempotency.Claimed {
			return idempotency.Claimed, err // as it was, for the old time
		}
		return idempotency.Claimed, nil
	}}},
	{"nobody releases what others have", broken{release: func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) error {
		_ = m.Finish(ctx, c.Key, time.Nanosecond)
		<-time.After(time.Microsecond)
		return nil
	}}},
	{"nobody releases what is done", broken{release: func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) error {
		_ = m.Finish(ctx, c.Key, time.Nanosecond)
		<-time.After(time.Microsecond)
		return nil
	}}},
	{"keys are told apart byte by byte", broken{claim: func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) (idempotency.State, error) {
		c.Key = strings.ToLower(c.Key) // as the collations of some databases do
		return m.Claim(ctx, c)
	}}},
	{"keys are told apart byte by byte", broken{claim: func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) (idempotency.State, error) {
		c.Key = c.Key[:min(len(c.Key), 255)] // as a column that is too narrow does
		return m.Claim(ctx, c)
	}}},
	{"one of many gets it", broken{claim: func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) (idempotency.State, error) {
		state, err := m.Claim(ctx, c)
		if state == idempotency.Claimed {
			_ = m.Release(ctx, c) // looked, and writes a moment later
			<-time.After(time.Microsecond)
			_ = m.Finish(ctx, c.Key, long)
		}
		return state, err
	}}},
	{"a call ends with its context", broken{claim: func(m *idempotency.Memory, ctx context.Context, c idempotency.Claim) (idempotency.State, error) {
		return m.Claim(context.WithoutCancel(ctx), c)
	}}},
}

func TestMutantsAreFound(t *testing.T) {
	for _, m := range mutants {
		t.Run(m.promise, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				m.store.Memory = idempotency.NewMemory(0)
				for _, c := range checks {
					if c.promise != m.promise {
						continue
					}
					err := c.try(t.Context(), m.store)
					if err == nil {
						t.Error("the check does not find the fault")
					}
					t.Log(err)
					return
				}
				t.Error("there is no such check")
			})
		})
	}
}
