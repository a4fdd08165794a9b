package http

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/broker/loss"
	"github.com/triagemq/triagemq/transport/http/schema"
	"github.com/triagemq/triagemq/transport/text"
)

// A job that was refused or unroutable has no record, so a search adds the recent losses.

// lossFinder is the part of the broker that knows the publishes that did not get in.
type lossFinder interface {
	findings.Node
	LossesOfJob(vhost, id string) []loss.Series
}

// jobLossesMax limits the recent losses that a search lists without a match on the ID.
const jobLossesMax = 10

// lossesOfJob returns the losses that had the ID, and whose destination the user may read.
func (h *jobHandlers) lossesOfJob(r *request, vhosts []string, id string) (losses []schema.JobLoss) {
	for _, vhost := range vhosts {
		for _, s := range h.broker.LossesOfJob(vhost, id) {
			f := findings.OfLoss(h.broker, s)
			if r.mayReadAllOf(f) {
				l := r.jobLoss(f, s)
				l.Matches = true
				losses = append(losses, l)
			}
		}
	}
	return losses
}

// recentLosses returns the latest losses in some virtual hosts. Those that may be on purpose come
// last.
func (h *jobHandlers) recentLosses(ctx context.Context, r *request, vhosts []string) (losses []schema.JobLoss) {
	h.broker.FetchLosses(ctx)
	all := slices.DeleteFunc(h.broker.Losses(), func(s loss.Series) bool { return !slices.Contains(vhosts, s.VHost) })
	slices.SortStableFunc(all, func(a, b loss.Series) int {
		return cmp.Or(
			cmp.Compare(findings.LossSeverity(b.Cause), findings.LossSeverity(a.Cause)),
			cmp.Compare(b.LastMillis, a.LastMillis),
		)
	})
	for _, s := range all[:min(len(all), jobLossesMax)] {
		losses = append(losses, r.jobLoss(findings.OfLoss(h.broker, s), s))
	}
	return losses
}

func (r *request) jobLoss(f *findings.Finding, s loss.Series) schema.JobLoss {
	summary := f.Describe(r.mayReadAllOf(f)).Summary
	return schema.JobLoss{
		VHost: s.VHost, Code: string(f.Code), Messages: s.Messages, LastAt: time.UnixMilli(s.LastMillis).UTC(),
		Text: text.Escape(asSentence(summary)), Docs: f.Code.Docs(),
	}
}

// asSentence capitalizes the summary of a finding, which starts with an ASCII character, and adds a
// period.
func asSentence(summary string) string { return strings.ToUpper(summary[:1]) + summary[1:] + "." }
