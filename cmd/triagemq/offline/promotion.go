package offline

import (
	"encoding/json"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
)

// FinishPromotion turns a standby into the first node of a new cluster, if an operator has promoted
// it. A server calls it before every start, with its --skip-entry.
func FinishPromotion(dataDir string, requested skip.List, log hclog.Logger) error {
	if !refound.HasPromotion(dataDir) {
		return nil
	}
	skips, err := skip.Load(dataDir, requested)
	if err != nil {
		return err
	}
	var used *salvager
	err = refound.FinishPromotion(refound.Config{DataDir: dataDir, Logger: log}, func(p refound.Promotion) refound.Replica {
		warnings := log.StandardWriter(&hclog.StandardLoggerOptions{ForceLevel: hclog.Warn})
		used = newSalvager(dataDir, skips, warnings)
		used.fence = tokenFloor{warnings: warnings}
		return &promotedReplica{salvager: used, promotion: p}
	})
	if used != nil { // The node that starts next needs the memory.
		used.state.Discard()
		used.files.Close()
	}
	return err
}

// promotedReplica is a salvager whose new cluster remembers the one that it supersedes.
type promotedReplica struct {
	*salvager
	promotion refound.Promotion
	lastTerm  uint64
}

// Apply implements refound.Replica.
func (r *promotedReplica) Apply(index, term uint64, entry []byte) error {
	r.lastTerm = term
	return r.salvager.Apply(index, term, entry)
}

// Refound implements refound.Replica.
func (r *promotedReplica) Refound(index uint64) error {
	old, err := broker.DecodeLayout(r.state.Layout())
	if err != nil {
		return err
	}
	r.promotion.Fork.ClockMillis = r.state.NowMillis()
	record, err := json.Marshal(r.promotion.Layout(old, index-1, r.lastTerm))
	if err != nil {
		return err
	}
	if err := r.salvager.Refound(index); err != nil {
		return err
	}
	r.state.RefoundLayout(record)
	return nil
}
