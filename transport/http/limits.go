package http

import (
	"context"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// limitBackend is the part of the broker that limitHandlers uses.
type limitBackend interface {
	Users() []fsm.UserView
	PutUserLimits(ctx context.Context, user string, connectionsMax, channelsMax int64) error
	VHosts() []fsm.VHostView
	PutVHostLimits(ctx context.Context, vhost string, connectionsMax, queuesMax int64) error
}

// limitHandlers serves /api/vhost-limits and /api/user-limits.
type limitHandlers struct {
	broker limitBackend
	vhosts *vhostHandlers
	users  *userHandlers
}

// limit is a named limit of a virtual host or a user.
type limit struct {
	name string
	n    int64 // command.NoLimit if unlimited
}

// Virtual hosts and users each have a pair of limits, which the broker always sets together.
var (
	vhostLimitNames = [2]string{"max-connections", "max-queues"}
	userLimitNames  = [2]string{"max-connections", "max-channels"}
)

// limitAndQuotaNames lists the names in /api/vhost-limits.
var limitAndQuotaNames = slices.Concat(vhostLimitNames[:], quotaNames[:])

// checkLimitName returns RabbitMQ's error for an unknown limit, followed by a hint.
func checkLimitName(name string, known []string) error {
	if slices.Contains(known, name) {
		return nil
	}
	hint := suggestLimit(name, known)
	return badRequest("Validation failed\n\nUnrecognised terms " + excerpt(name) + " in limits" + hint + "\n")
}

// checkLimitSpelling is for requests that ignore unknown limits of a virtual host. It returns an
// error only for a name that is close to a known one.
func checkLimitSpelling(names ...string) error {
	for _, name := range names {
		if err := checkLimitName(name, limitAndQuotaNames); err != nil && didYouMean(name, limitAndQuotaNames) != "" {
			return err
		}
	}
	return nil
}

func limitsObject(limits ...limit) object {
	o := object{}
	for _, l := range limits {
		if l.n >= 0 {
			o = append(o, field{l.name, l.n})
		}
	}
	return o
}

func vhostLimits(v *fsm.VHostView) object {
	return limitsObject(limit{vhostLimitNames[0], v.MaxConnections}, limit{vhostLimitNames[1], v.MaxQueues})
}

func userLimits(u *fsm.UserView) object {
	return limitsObject(limit{userLimitNames[0], u.MaxConnections}, limit{userLimitNames[1], u.MaxChannels})
}

func (h *limitHandlers) listVHostLimits(r *request) (response, error) {
	visible := r.visibleVHosts()
	var items []object
	for _, v := range h.broker.VHosts() {
		wanted, scoped := r.pathArgs["vhost"]
		if !slices.Contains(visible, v.Name) || scoped && v.Name != wanted {
			continue
		}
		if limits := r.limitsAndQuotas(&v); len(limits) > 0 {
			items = append(items, objectOf(schema.VHostLimits{VHost: v.Name, Value: limits}))
		}
	}
	return r.respondList(items)
}

// limitsAndQuotas returns everything that /api/vhost-limits has for a virtual host.
func (r *request) limitsAndQuotas(v *fsm.VHostView) object {
	limits := vhostLimits(v)
	if quotas, exists := r.quotasOf(v.Name); exists {
		limits = append(limits, quotasObject(quotas)...)
	}
	return limits
}

func (h *limitHandlers) getVHostLimit(r *request) (response, error) {
	name := r.pathArgs["limit"]
	if err := checkLimitName(name, limitAndQuotaNames); err != nil {
		return response{}, err
	}
	v, err := h.vhosts.findVHost(r)
	if err != nil {
		return response{}, err
	}
	value, isSet := r.limitsAndQuotas(&v).get(name)
	if !isSet {
		return response{}, notFound()
	}
	return r.respondObject(objectOf(schema.VHostLimit{VHost: v.Name, Name: name, Value: value}))
}

func (h *limitHandlers) listUserLimits(r *request) (response, error) {
	var items []object
	for _, u := range h.broker.Users() {
		wanted, scoped := r.pathArgs["user"]
		if limits := userLimits(&u); len(limits) > 0 && (!scoped || u.Name == wanted) {
			items = append(items, objectOf(schema.UserLimits{User: u.Name, Value: limits}))
		}
	}
	return r.respondList(items)
}

// parseLimit checks the limit name in the path, and returns the value in the body.
func (r *request) parseLimit(names []string) (int64, error) {
	if err := checkLimitName(r.pathArgs["limit"], names); err != nil {
		return 0, err
	}
	body := r.fields
	if err := body.require("value"); err != nil {
		return 0, err
	}
	return body.integer("value", command.NoLimit)
}

// replaceLimit returns pair with the limit that the path names set to n.
func (r *request) replaceLimit(names [2]string, pair [2]int64, n int64) [2]int64 {
	for i, name := range names {
		if name == r.pathArgs["limit"] {
			pair[i] = n
		}
	}
	return pair
}

func (h *limitHandlers) putVHostLimit(r *request) (response, error) {
	if dryRunParam.get(r) {
		return previewQuota(r)
	}
	if isQuota(r.pathArgs["limit"]) {
		return putQuota(r)
	}
	n, err := r.parseLimit(limitAndQuotaNames)
	if err != nil {
		return response{}, err
	}
	return h.setVHostLimit(r, n)
}

func (h *limitHandlers) deleteVHostLimit(r *request) (response, error) {
	if isQuota(r.pathArgs["limit"]) {
		return deleteQuota(r)
	}
	if err := checkLimitSpelling(r.pathArgs["limit"]); err != nil {
		return response{}, err
	}
	return h.setVHostLimit(r, command.NoLimit)
}

func (h *limitHandlers) setVHostLimit(r *request, n int64) (response, error) {
	v, err := h.vhosts.findVHost(r)
	if err != nil {
		return response{}, err
	}
	pair := r.replaceLimit(vhostLimitNames, [2]int64{v.MaxConnections, v.MaxQueues}, n)
	return r.runChange(func(ctx context.Context) error { return h.broker.PutVHostLimits(ctx, v.Name, pair[0], pair[1]) })
}

func (h *limitHandlers) putUserLimit(r *request) (response, error) {
	n, err := r.parseLimit(userLimitNames[:])
	if err != nil {
		return response{}, err
	}
	return h.setUserLimit(r, n)
}

func (h *limitHandlers) deleteUserLimit(r *request) (response, error) {
	return h.setUserLimit(r, command.NoLimit)
}

func (h *limitHandlers) setUserLimit(r *request, n int64) (response, error) {
	u, err := h.users.findUser(r)
	if err != nil {
		return response{}, err
	}
	pair := r.replaceLimit(userLimitNames, [2]int64{u.MaxConnections, u.MaxChannels}, n)
	return r.runChange(func(ctx context.Context) error { return h.broker.PutUserLimits(ctx, u.Name, pair[0], pair[1]) })
}
