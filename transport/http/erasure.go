package http

import (
	"context"
	"fmt"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// erasureBackend is the part of the broker that erasureHandlers uses.
type erasureBackend interface {
	BeginErasure(ctx context.Context) (index uint64, err error)
	ErasureStatus(ctx context.Context) (broker.ErasureStatus, error)
	SetErasureMaxAge(ctx context.Context, millis int64) error
}

// erasureHandlers serves /api/cluster/erasure.
type erasureHandlers struct {
	broker erasureBackend
}

func (h *erasureHandlers) getStatus(r *request) (response, error) {
	status, err := h.broker.ErasureStatus(r.ctx())
	if err != nil {
		return response{}, unavailable(err.Error())
	}
	return ok(status)
}

func (h *erasureHandlers) begin(r *request) (response, error) {
	if err := readTexts(r.fields, nil); err != nil {
		return response{}, badRequest("the body must be {}, because an erasure covers the whole cluster")
	}
	index, err := h.broker.BeginErasure(r.ctx())
	if err != nil {
		return response{}, err
	}
	return ok(schema.ErasureStart{Index: index})
}

func (h *erasureHandlers) putMaxAge(r *request) (response, error) {
	if err := readTexts(r.fields, nil, "max_age_ms"); err != nil {
		return response{}, err
	}
	millis, err := r.fields.integer("max_age_ms", -1)
	if err != nil {
		return response{}, err
	}
	if err := broker.CheckErasureMaxAge(millis); err != nil {
		return response{}, badRequest(`"max_age_ms": ` + err.Error())
	}
	if err := h.broker.SetErasureMaxAge(r.ctx(), millis); err != nil {
		return response{}, err
	}
	return noContent()
}

// maxAgeQuery describes a change of the maximum age for the audit log.
func maxAgeQuery(r *request) string {
	millis, _ := r.fields.integer("max_age_ms", -1) // putMaxAge reports an invalid value.
	return fmt.Sprint("max_age_ms=", millis)
}
