package refound

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// promotionFile exists from the decision to promote a standby until its recovery is complete.
const promotionFile = "promotion.json"

// promotionAgeMax is for how long a promotion may still begin to replace the node's data. A node
// that was down for longer would fence a cluster that has probably recovered in the meantime.
const promotionAgeMax = time.Hour

// forksMax is how many superseded clusters a cluster remembers.
const forksMax = 4

// Promotion is the decision to recover a standby, which the running node stores for its next start.
type Promotion struct {
	Site     string          `json:"site"`
	PeerAddr string          `json:"peer_addr"`
	Fork     replicated.Fork `json:"fork"` // the old cluster, as the node knew it at the time
}

// BeginPromotion durably stores a promotion in a data directory.
func BeginPromotion(dataDir string, p Promotion) error {
	return datadir.WriteJSON(filepath.Join(dataDir, promotionFile), p)
}

// HasPromotion reports whether a data directory holds a promotion that has not been finished.
func HasPromotion(dataDir string) bool { return datadir.Exists(filepath.Join(dataDir, promotionFile)) }

// FinishPromotion carries out the promotion that is stored in cfg.DataDir, if there is one. It
// calls newReplica only in that case. The replica must give its new cluster the layout from
// Promotion.Layout. After an interruption, the next call continues.
func FinishPromotion(cfg Config, newReplica func(Promotion) Replica) error {
	if !HasPromotion(cfg.DataDir) {
		return nil
	}
	path := filepath.Join(cfg.DataDir, promotionFile)
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var p Promotion
	if err := json.Unmarshal(raw, &p); err != nil {
		return fmt.Errorf("%s is corrupt: %w", path, err)
	}
	pending := isPending(cfg.DataDir, p)
	if pending && time.Since(time.UnixMilli(p.Fork.AtMillis)) > promotionAgeMax {
		abandoned, err := abandonRecovery(cfg.DataDir)
		if err != nil {
			return fmt.Errorf("cannot abandon an outdated promotion: %w", err)
		}
		if abandoned {
			pending = false
			cfg.Logger.Warn("abandoned a promotion that did not finish within an hour; this node starts as a standby")
		}
	}
	if pending {
		cfg.PeerAddr, cfg.EvenAlone = p.PeerAddr, true
		result, err := Recover(cfg, newReplica(p))
		if err != nil {
			return fmt.Errorf("cannot promote this node: %w", err)
		}
		cfg.Logger.Warn("promoted this node; delete the old data when you no longer need it",
			"site", p.Site, "cluster", result.Cluster, "index", result.Index, "old_data", result.Aside)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return datadir.SyncFolder(cfg.DataDir)
}

// abandonRecovery deletes the files of an interrupted recovery, unless it has to be finished.
func abandonRecovery(dataDir string) (abandoned bool, err error) {
	lock, err := datadir.Lock(dataDir)
	if err != nil {
		return false, err
	}
	defer lock.Close()
	op := &operation{Config: &Config{DataDir: dataDir}}
	if err := op.resume("recover"); err != nil || op.plan.Built {
		return false, err
	}
	return true, os.RemoveAll(op.file(datadir.RefoundingPlan))
}

// isPending reports whether the directory has yet to become a node of the new cluster.
func isPending(dataDir string, p Promotion) bool {
	if datadir.CheckRefounding(dataDir) != nil {
		return true
	}
	id, err := datadir.ReadIdentity(dataDir)
	return err != nil || id.Cluster == p.Fork.Cluster
}

// Layout returns the first layout of the new cluster. old is the layout after the old cluster's
// last entry, which has the given index and term.
func (p Promotion) Layout(old *replicated.Layout, index, term uint64) replicated.Layout {
	fork := p.Fork
	fork.Site, fork.PromotedSite = old.ActiveSite(), p.Site
	if fork.Site == p.Site && old.Switch != nil { // The site was lost while it was taking over.
		fork.Site = old.Switch.To
	}
	fork.Index, fork.Term = index, max(fork.Term, term)
	kept := old.Forks[max(len(old.Forks)+1-forksMax, 0):]
	return replicated.Layout{VotersMax: old.Cap(), Active: p.Site, Forks: append(kept[:len(kept):len(kept)], fork)}
}
