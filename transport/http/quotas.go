package http

import (
	"fmt"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves /api/vhost-usage, /api/default-quotas, and the quotas in /api/vhost-limits.

// quotaNames lists the quotas in the order of quotaValues.
var quotaNames = [4]string{
	command.QuotaBytes, command.QuotaMessages, command.QuotaPublishRate, command.QuotaMetadataBytes,
}

func quotaValues(q fsm.Quotas) [4]int64 {
	return [...]int64{q.Bytes, q.Messages, q.PublishRate, q.MetadataBytes}
}

// quotasObject returns the quotas that are set.
func quotasObject(q fsm.Quotas) object {
	var limits []limit
	for i, n := range quotaValues(q) {
		limits = append(limits, limit{quotaNames[i], n})
	}
	return limitsObject(limits...)
}

func isQuota(name string) bool { return slices.Contains(quotaNames[:], name) }

// quotasOf returns the quotas of a virtual host, or the defaults if vhost is "".
func (r *request) quotasOf(vhost string) (quotas fsm.Quotas, exists bool) {
	r.view(func(s *fsm.State) { quotas, exists = s.QuotaLimits(vhost) })
	return quotas, exists
}

// parseQuota returns the value of a quota, which is in the field key of body. It is stricter than
// RabbitMQ's limits are, because a mistake must not remove a quota.
func parseQuota(name string, body fields, key string) (int64, error) {
	n, err := body.integer(key, command.NoLimit)
	if err == nil && body[key] != nil && n >= command.NoLimit {
		return n, nil
	}
	unit := map[string]string{
		command.QuotaBytes: "bytes", command.QuotaMessages: "messages", command.QuotaPublishRate: "messages per second",
		command.QuotaMetadataBytes: "bytes",
	}[name]
	given := excerpt(string(appendJSON(nil, body[key])))
	return 0, badRequest(fmt.Sprintf("%s must be a whole number of %s, or -1 for no quota, but is %s", name, unit, given))
}

func checkQuotaName(name string) error {
	if isQuota(name) {
		return nil
	}
	return badRequest(fmt.Sprintf("unknown quota %q%s", excerpt(name), suggestLimit(name, quotaNames[:])))
}

// suggestLimit continues the error for an unknown limit with the name that was probably meant, or
// else with all names.
func suggestLimit(name string, known []string) string {
	if suggestion := didYouMean(name, known); suggestion != "" {
		return suggestion
	}
	return "; expected one of " + strings.Join(known, ", ")
}

// saveQuota sets a quota to the "value" field of body. If vhost is "", it sets the default.
func (r *request) saveQuota(vhost, name string, body fields) error {
	if err := checkQuotaName(name); err != nil {
		return err
	}
	if err := body.require("value"); err != nil {
		return err
	}
	n, err := parseQuota(name, body, "value")
	if err != nil {
		return err
	}
	return r.submitQuota(vhost, name, n)
}

// refuseEarlyQuota refuses to change a quota that the cluster's feature level does not have.
func (r *request) refuseEarlyQuota(name string) error {
	needed := command.KindPutQuota.Level()
	if name == command.QuotaMetadataBytes {
		needed = feature.Level6
	}
	var level uint32
	r.view(func(s *fsm.State) { level = s.FeatureLevel() })
	if level < needed {
		return &broker.Refusal{Code: fsm.NotYet, Text: feature.NotYet("changing the quota "+name, needed, level)}
	}
	return nil
}

func (r *request) submitQuota(vhost, name string, n int64) error {
	if err := r.refuseEarlyQuota(name); err != nil {
		return err
	}
	return r.operate([]string{vhost}, func(ref command.Ref) command.Command {
		return &command.PutQuota{Ref: ref, VHost: vhost, Name: name, Value: n}
	})
}

// putQuota sets the quota that the path names. A path without a virtual host names a default.
func putQuota(r *request) (response, error) {
	if err := r.saveQuota(r.vhost(), r.pathArgs["limit"], r.fields); err != nil {
		return response{}, err
	}
	return noContent()
}

// previewQuota answers the dry run of putQuota. Only max-bytes can delete job records.
func previewQuota(r *request) (response, error) {
	if r.pathArgs["limit"] != command.QuotaBytes {
		return response{}, badRequest(textNoDryRun)
	}
	n, err := parseQuota(command.QuotaBytes, r.fields, "value")
	if err != nil {
		return response{}, err
	}
	return r.previewJobRecords(&command.PutQuota{VHost: r.vhost(), Name: command.QuotaBytes, Value: n})
}

// deleteQuota removes the quota or the default that the path names.
func deleteQuota(r *request) (response, error) {
	if err := checkQuotaName(r.pathArgs["limit"]); err != nil {
		return response{}, err
	}
	if err := r.submitQuota(r.vhost(), r.pathArgs["limit"], command.NoLimit); err != nil {
		return response{}, err
	}
	return noContent()
}

func listDefaultQuotas(r *request) (response, error) { return r.respondList(r.defaultQuotaObjects()) }

func (r *request) defaultQuotaObjects() (items []object) {
	defaults, _ := r.quotasOf("")
	for _, quota := range quotasObject(defaults) {
		items = append(items, objectOf(schema.DefaultQuota{Name: quota.name, Value: quota.value}))
	}
	return items
}

func (h *vhostHandlers) listUsage(r *request) (response, error) {
	var items []object
	for _, vhost := range r.visibleVHosts() {
		if usage, exists := h.broker.Usage(vhost); exists {
			items = append(items, usageObject(&usage))
		}
	}
	return r.respondList(items)
}

func (h *vhostHandlers) getUsage(r *request) (response, error) {
	usage, exists := h.broker.Usage(r.vhost())
	if !exists {
		return response{}, notFound()
	}
	return r.respondObject(usageObject(&usage))
}

// usageObject returns a schema.VHostUsage, whose maps would lose the order of their keys.
func usageObject(u *broker.VHostUsage) object {
	quotas := object{}
	for _, use := range u.Quotas() {
		var limit, percent any
		if use.Limit >= 0 {
			limit, percent = use.Limit, use.Percent()
		}
		o := object{{"used", use.Used}, {"limit", limit}, {"percent", percent}, {"state", use.State.String()}}
		quotas = append(quotas, field{use.Name, o})
	}
	categories := object{}
	for category, bytes := range u.Categories {
		categories = append(categories, field{fsm.MetadataCategory(category).String(), bytes})
	}
	return object{
		{"vhost", u.VHost}, {"state", u.State().String()}, {"quotas", quotas},
		{"messages_postponed", u.Postponed}, {"refusals", u.Refused},
		{"total_bytes", u.TotalBytes()}, {"job_record_bytes", u.JobRecords.Bytes}, {"metadata_bytes", categories},
	}
}
