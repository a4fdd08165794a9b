package refound

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// TestOutdatedPromotionIsAbandoned uses a directory without a log, whose recovery fails if it is
// tried.
func TestOutdatedPromotionIsAbandoned(t *testing.T) {
	for age, want := range map[time.Duration]error{time.Minute: ErrNothingToRecover, 2 * promotionAgeMax: nil} {
		dir := t.TempDir()
		err := errors.Join(
			datadir.WriteJSON(filepath.Join(dir, "identity.json"), datadir.Identity{Name: "w1", Server: "w1-a", Cluster: "old"}),
			datadir.WriteJSON(filepath.Join(dir, datadir.RefoundingPlan), plan{Kind: "recover"}),
			BeginPromotion(dir, Promotion{Fork: replicated.Fork{Cluster: "old", AtMillis: time.Now().Add(-age).UnixMilli()}}),
		)
		if err != nil {
			t.Fatal(err)
		}
		err = FinishPromotion(Config{DataDir: dir, Logger: hclog.NewNullLogger()}, func(Promotion) Replica { return nil })
		if !errors.Is(err, want) {
			t.Errorf("after %v: FinishPromotion() = %v, want %v", age, err, want)
		}
		for _, file := range []string{promotionFile, datadir.RefoundingPlan} {
			if exists := datadir.Exists(filepath.Join(dir, file)); exists != (want != nil) {
				t.Errorf("after %v: %s exists: %t", age, file, exists)
			}
		}
	}
}
