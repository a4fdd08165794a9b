package http

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
)

// standbyBackend is the part of the broker that standbyHandlers uses.
type standbyBackend interface {
	StandbyStatus(ctx context.Context) broker.StandbyStatus
	SetVoters(ctx context.Context, count int) error
	RenameSite(ctx context.Context, from, to string) error
	BeginSwitch(ctx context.Context, request replicated.SwitchRequest) error
	AbortSwitch(ctx context.Context) error
	PlanPromotion(ctx context.Context, force bool) (replicated.Promotion, error)
	Promote(ctx context.Context, force bool) (replicated.Promotion, error)
	SetFence(ctx context.Context, fenced bool) (replicated.Reach, error)
	Rejoin(ctx context.Context) (replicated.Reach, error)
	AbandonAndRejoin(ctx context.Context) (replicated.Reach, error)
}

// standbyHandlers serves /api/standby, the cap on voters and the names of sites.
type standbyHandlers struct {
	broker standbyBackend
}

const (
	switchDrainDefault   = 10 * time.Second
	switchTimeoutDefault = time.Minute
	switchStageMax       = time.Hour
)

var forceParam = boolParam("force")

func (h *standbyHandlers) getStatus(r *request) (response, error) {
	return ok(h.broker.StandbyStatus(r.ctx()))
}

func (h *standbyHandlers) putVoters(r *request) (response, error) {
	if err := readTexts(r.fields, nil, "voters"); err != nil {
		return response{}, err
	}
	count, err := r.fields.integer("voters", 0)
	if err != nil {
		return response{}, err
	}
	if err := replicated.CheckVotersMax(int(count)); err != nil {
		return response{}, badRequest(err.Error())
	}
	return r.changeLayout(func(ctx context.Context) error { return h.broker.SetVoters(ctx, int(count)) })
}

func (h *standbyHandlers) renameSite(r *request) (response, error) {
	var from, to string
	if err := readTexts(r.fields, map[string]*string{"from": &from, "to": &to}); err != nil {
		return response{}, err
	}
	if from == "" || to == "" {
		return response{}, badRequest(`"from" must name a site, and "to" must be its new name`)
	}
	return r.changeLayout(func(ctx context.Context) error { return h.broker.RenameSite(ctx, from, to) })
}

// beginSwitch responds as soon as the switch is in the log.
func (h *standbyHandlers) beginSwitch(r *request) (response, error) {
	request, err := readSwitchRequest(r.fields)
	if err != nil {
		return response{}, err
	}
	return r.changeLayout(func(ctx context.Context) error { return h.broker.BeginSwitch(ctx, request) })
}

func readSwitchRequest(body fields) (request replicated.SwitchRequest, err error) {
	err = readTexts(body, map[string]*string{"to": &request.To}, "drain_ms", "timeout_ms", "force")
	if err != nil {
		return request, err
	}
	if request.To == "" {
		return request, badRequest(`"to" must name the site that becomes active`)
	}
	request.Drain, err = readStageLimit(body, "drain_ms", switchDrainDefault, 0)
	if err != nil {
		return request, err
	}
	request.Timeout, err = readStageLimit(body, "timeout_ms", switchTimeoutDefault, 1)
	if err != nil {
		return request, err
	}
	request.Force, err = body.bool("force", false)
	return request, err
}

func readStageLimit(body fields, key string, defaultValue time.Duration, millisMin int64) (time.Duration, error) {
	millis, err := body.integer(key, defaultValue.Milliseconds())
	if err != nil {
		return 0, err
	}
	if millis < millisMin || millis > switchStageMax.Milliseconds() {
		return 0, badRequest(fmt.Sprintf("%q must be from %d to %d", key, millisMin, switchStageMax.Milliseconds()))
	}
	return time.Duration(millis) * time.Millisecond, nil
}

func (h *standbyHandlers) abortSwitch(r *request) (response, error) {
	return r.changeLayout(h.broker.AbortSwitch)
}

// changeLayout is like changeCluster, but also lets this node apply the change, so that the next
// status shows it.
func (r *request) changeLayout(change func(ctx context.Context) error) (response, error) {
	reply, err := r.changeCluster(change)
	if err == nil {
		r.server.catchUp(r.ctx())
	}
	return reply, err
}

// promotionJSON is the plan of a promotion.
type promotionJSON struct {
	replicated.Promotion
	NowMillis int64  `json:"now_ms"`            // this node's clock, from which ages are computed
	Refused   string `json:"refused,omitempty"` // why the promotion would be refused
}

func (h *standbyHandlers) planPromotion(r *request) (response, error) {
	return r.askSites(func(ctx context.Context) (any, error) {
		plan, err := h.broker.PlanPromotion(ctx, forceParam.get(r))
		if plan.Nodes == nil {
			plan.Nodes = []replicated.Position{}
		}
		reply := promotionJSON{Promotion: plan, NowMillis: time.Now().UnixMilli()}
		if errors.Is(err, replicated.ErrRefused) {
			reply.Refused, err = err.Error(), nil
		}
		return reply, err
	})
}

func (h *standbyHandlers) promote(r *request) (response, error) {
	if err := readTexts(r.fields, nil, "force"); err != nil {
		return response{}, err
	}
	force, err := r.fields.bool("force", false)
	if err != nil {
		return response{}, err
	}
	return r.askSites(func(ctx context.Context) (any, error) {
		plan, err := h.broker.Promote(ctx, force)
		return promotionJSON{Promotion: plan, NowMillis: time.Now().UnixMilli()}, err
	})
}

func (h *standbyHandlers) raiseFence(r *request) (response, error) {
	return r.askSites(func(ctx context.Context) (any, error) { return h.broker.SetFence(ctx, true) })
}

func (h *standbyHandlers) liftFence(r *request) (response, error) {
	return r.askSites(func(ctx context.Context) (any, error) { return h.broker.SetFence(ctx, false) })
}

func (h *standbyHandlers) rejoin(r *request) (response, error) {
	if err := readTexts(r.fields, nil, "abandon_messages"); err != nil {
		return response{}, err
	}
	abandon, err := r.fields.bool("abandon_messages", false)
	if err != nil {
		return response{}, err
	}
	rejoin := h.broker.Rejoin
	if abandon {
		rejoin = h.broker.AbandonAndRejoin
	}
	return r.askSites(func(ctx context.Context) (any, error) { return rejoin(ctx) })
}

// askSites responds with the result of a call that involves other nodes. The call continues if the
// client hangs up, because it would otherwise take all of those nodes for unreachable.
func (r *request) askSites(call func(ctx context.Context) (any, error)) (response, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx()), clusterChangeTimeout)
	defer cancel()
	result, err := call(ctx)
	if err != nil {
		return response{}, clusterError(err)
	}
	return ok(result)
}
