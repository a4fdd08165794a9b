package autobackup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker/backup"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	hourly     = Config{Every: time.Hour}
	oneNode    = []string{"n1"}
	threeNodes = []string{"n1", "n2", "n3"}
	errRefused = errors.New("refused")
)

// failing makes one kind of request fail.
func failing(kind string) func(context.Context, string, string) error {
	return func(_ context.Context, _, request string) error {
		if request == kind {
			return errRefused
		}
		return nil
	}
}

// delaying makes one kind of request slow.
func delaying(kind string, d time.Duration) func(context.Context, string, string) error {
	return func(ctx context.Context, _, request string) error {
		if request != kind {
			return nil
		}
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func TestOneBackupPerIntervalAcrossElectionsAndRestarts(t *testing.T) {
	simulate(t, hourly, threeNodes, func(w *world) {
		w.pass(30 * time.Minute)
		w.change(func() { w.leader = "n2" })
		w.pass(time.Hour)
		for _, name := range threeNodes {
			w.stop(name)
		}
		for _, name := range threeNodes {
			w.start(name, hourly)
		}
		w.pass(time.Hour)
		w.expectObjects("000002Z.tmq", "010000Z.tmq", "020000Z.tmq")
		w.expectCompletedBy("n2", "n1", "n1")
		if begun := w.current().begun; begun != 3 {
			t.Errorf("%d uploads were begun, want 3", begun)
		}
		for _, name := range threeNodes {
			w.expectLast(name, "020000Z.tmq")
		}
	})
}

func TestNodesDoNotAskEachOtherBetweenBackups(t *testing.T) {
	simulate(t, hourly, threeNodes, func(w *world) {
		w.pass(time.Minute)
		before := w.current().surveys
		w.pass(time.Minute)
		if surveys := w.current().surveys - before; surveys > 0 {
			t.Errorf("the nodes fetched each other's details %d times while no backup was due", surveys)
		}
	})
}

func TestRestartedNodeLearnsTheLastBackupFromItsPeers(t *testing.T) {
	simulate(t, hourly, threeNodes, func(w *world) {
		w.pass(time.Minute)
		w.intercept(failing("list"))
		w.stop("n2")
		w.start("n2", hourly)
		w.pass(time.Minute)
		w.expectLast("n2", "000002Z.tmq")
		if failure := w.node("n2").scheduler.Status().Failure; failure.Count > 0 {
			t.Errorf("although no backup is due, the node reports %+v", failure)
		}
	})
}

func TestDowntimeIsMadeUpWithOneBackup(t *testing.T) {
	simulate(t, hourly, oneNode, func(w *world) {
		w.pass(time.Minute)
		w.stop("n1")
		w.pass(5 * time.Hour)
		w.start("n1", hourly)
		w.pass(time.Minute)
		w.expectObjects("000002Z.tmq", "050102Z.tmq")
	})
}

func TestScheduleBeginsWhenTheNodeIsReady(t *testing.T) {
	simulate(t, hourly, oneNode, func(w *world) {
		w.change(func() { w.starting = true })
		w.pass(time.Minute)
		w.expectObjects()
		if since := w.node("n1").scheduler.Status().Since; !since.IsZero() {
			t.Errorf("a starting node reports that it could have taken a backup since %v", since)
		}
		w.change(func() { w.starting = false })
		w.pass(time.Minute)
		w.expectObjects("000102Z.tmq")
	})
}

func TestBackupFromTheFutureNeitherCountsAsTheNewestNorStopsTheSchedule(t *testing.T) {
	simulate(t, Config{Every: time.Minute}, []string{"n1", "n2"}, func(w *world) {
		wrong := w.node("n2")
		w.pass(30 * time.Second)
		w.change(func() { wrong.clockAhead = 24 * time.Hour })
		w.pass(41 * time.Second)
		w.expectLast("n2", "20000102T000100Z.tmq")
		w.expectLast("n1", "20000101T000002Z.tmq")

		w.change(func() { wrong.clockAhead = 0 })
		w.pass(10 * time.Second)
		w.expectLast("n2", "20000101T000112Z.tmq")
		w.expectLast("n1", "20000101T000112Z.tmq")
	})
}

func TestLongBackupSurvivesAnElectionAndAShortSilence(t *testing.T) {
	simulate(t, hourly, threeNodes, func(w *world) {
		w.intercept(delaying("send", 10*time.Minute))
		w.pass(time.Minute)
		w.change(func() { w.leader, w.partitioned = "n2", true })
		w.pass(20 * time.Second)
		w.change(func() { w.partitioned = false })
		w.pass(30 * time.Minute)
		w.expectObjects("000002Z.tmq")
	})
}

func TestAnotherNodeTakesOverFromOneThatDied(t *testing.T) {
	simulate(t, hourly, threeNodes, func(w *world) {
		w.intercept(delaying("send", time.Minute))
		w.pass(30 * time.Second)
		w.intercept(failing("abort"))
		w.stop("n2")
		w.intercept(nil)
		w.expectUploads(1)
		w.pass(time.Minute)
		w.expectCompletedBy("n3")
		w.expectUploads(0)
	})
}

// Each node believes that it is alone. Whichever request is slow, the bucket must get one backup.
func TestNodesThatCannotReachEachOtherStoreOneBackup(t *testing.T) {
	for _, slow := range []string{"list", "begin", "uploads", "abort", "send"} {
		simulate(t, hourly, threeNodes, func(w *world) {
			w.change(func() { w.partitioned = true })
			w.intercept(func(ctx context.Context, node, request string) error {
				delay := time.Duration(1+slices.Index(threeNodes, node)) * 7 * time.Second
				return delaying(slow, delay)(ctx, node, request)
			})
			w.pass(59 * time.Minute)
			if nodes := w.current().completedBy; len(nodes) != 1 {
				t.Errorf("with a slow %s, backups were completed by %q; want one", slow, nodes)
			}
		})
	}
}

func TestFailuresAreRetriedInTurnWithBackoff(t *testing.T) {
	simulate(t, hourly, threeNodes, func(w *world) {
		var attempts []string
		start := time.Now()
		w.intercept(func(_ context.Context, node, _ string) error {
			w.change(func() { attempts = append(attempts, fmt.Sprint(node, " ", time.Since(start))) })
			return errRefused
		})
		w.pass(2 * time.Minute)
		want := []string{"n2 2s", "n3 8s", "n1 18s", "n2 38s", "n3 1m18s"}
		if !slices.Equal(attempts, want) {
			t.Errorf("attempts = %q, want %q", attempts, want)
		}
		if failure := w.node("n2").scheduler.Status().Failure; failure.Count != 2 {
			t.Errorf("n2 reports %+v, want 2 failures", failure)
		}
		w.pass(10 * time.Hour)
		w.intercept(nil)
		w.pass(retryDelayMax + time.Minute)
		for _, name := range threeNodes {
			if failure := w.node(name).scheduler.Status().Failure; failure.Count != 0 {
				t.Errorf("after a success, %s reports %+v", name, failure)
			}
		}
	})
}

func TestBackupThatFailsVerificationIsNotStored(t *testing.T) {
	simulate(t, hourly, oneNode, func(w *world) {
		w.change(func() { w.corrupt = true })
		w.pass(time.Minute)
		w.expectObjects()
		w.expectUploads(0)
		if reason := w.node("n1").scheduler.Status().Failure.Error; !strings.Contains(reason, "truncated") {
			t.Errorf("the reported failure is %q, want the result of the verification", reason)
		}
	})
}

func TestKeepDeletesOnlyOwnScheduledBackupsAfterASuccess(t *testing.T) {
	const own, other = "shop/" + clusterID, "shop/ffffffffffffffffffffffffffffffff"
	strangers := []string{
		own + "/19990101T000000Z-manual.tmq", own + "/19990101T000000Z.tmq.copy", own + "/20990101T000000Z.tmq",
		own + "/old/" + clusterID + "/19990101T000000Z.tmq", other + "/19990101T000000Z.tmq",
	}
	simulate(t, Config{Every: time.Hour, Keep: 2}, oneNode, func(w *world) {
		w.change(func() {
			for _, key := range strangers {
				w.objects[key] = nil
			}
			for i := range 3 * deletionsMax {
				started := time.Now().Add(-time.Duration(1+i) * time.Hour)
				w.objects[backup.Name{Cluster: clusterID, Time: started}.In(backup.Location{Key: "shop"}).Key] = nil
			}
		})
		w.intercept(failing("send"))
		w.pass(30 * time.Minute)
		if got, want := len(w.current().objects), 3*deletionsMax+len(strangers); got != want {
			t.Errorf("after failures the bucket holds %d objects, want %d", got, want)
		}
		w.intercept(nil)
		w.pass(4 * time.Hour)
		w.expectObjects(slices.Insert(strangers, 2, "030000Z.tmq", "040000Z.tmq")...)
	})
}

func TestOnlyAbandonedUploadsOfThisClusterAreAborted(t *testing.T) {
	const own = "shop/" + clusterID
	kept := map[string]bool{
		own + "/19991231T230000Z.tmq":                                false,
		own + "/19991201T000000Z-manual.tmq":                         false,
		own + "/19991231T230000Z-manual.tmq":                         true,
		own + "/notes.txt":                                           true,
		"shop/ffffffffffffffffffffffffffffffff/19991231T230000Z.tmq": true,
	}
	simulate(t, hourly, oneNode, func(w *world) {
		w.change(func() {
			w.ignoresPrefix = true
			for key := range kept {
				w.uploads[backup.Upload{Key: key}] = true
			}
		})
		w.pass(time.Minute)
		for key, want := range kept {
			if got := w.current().uploads[backup.Upload{Key: key}]; got != want {
				t.Errorf("the upload of %s exists: %v, want %v", key, got, want)
			}
		}
	})
}

func TestFailedCleanupDoesNotFailTheBackup(t *testing.T) {
	for _, request := range []string{"delete", "uploads"} {
		simulate(t, Config{Every: time.Hour, Keep: 1}, threeNodes, func(w *world) {
			w.intercept(failing(request))
			w.pass(90 * time.Minute)
			w.expectCompletedBy("n2", "n2")
			if last := w.node("n1").scheduler.Status().Last; last.CleanupError != errRefused.Error() {
				t.Errorf("after a failed %s, n1 reports %+v; want the error", request, last)
			}
		})
	}
}

func TestNodesWithDifferentSettings(t *testing.T) {
	simulate(t, Config{Every: 24 * time.Hour}, threeNodes, func(w *world) {
		w.stop("n1")
		w.start("n1", hourly)
		w.stop("n3")
		w.start("n3", Config{Every: 24 * time.Hour, To: backup.Location{Bucket: "bucket", Key: "x"}})
		w.pass(90 * time.Minute)
		w.expectObjects("000002Z.tmq", "010000Z.tmq", "x/"+clusterID+"/20000101T000002Z.tmq")
	})
}

// Nodes compare what they report about their keys, to warn of different settings.
func TestStatusIdentifiesTheSetOfKeys(t *testing.T) {
	reported := func(keys ...string) string { return New(Config{Recipients: keys}, nil).Status().Recipients }
	if got := reported(); got != "" {
		t.Errorf("without encryption, the status has the keys %q", got)
	}
	if reported("a", "b") != reported("b", "a", "b") {
		t.Error("the order or a repetition of the keys changes the status")
	}
	if reported("a", "b") == reported("a") {
		t.Error("a further key does not change the status")
	}
}

func TestHungStorage(t *testing.T) {
	const forever = 1000 * time.Hour
	for _, request := range []string{"list", "begin", "send"} {
		simulate(t, hourly, oneNode, func(w *world) {
			w.intercept(delaying(request, forever))
			w.pass(stepTimeout + 3*time.Second)
			if failure := w.node("n1").scheduler.Status().Failure; failure.Count != 1 {
				t.Errorf("after a hung %s, the node reports %+v; want one failure", request, failure)
			}
			reason := w.node("n1").scheduler.Status().Failure.Error
			if request == "send" && !strings.Contains(reason, "took longer than") {
				t.Errorf("after a hung upload, the reported failure is %q, want its time limit", reason)
			}
			if w.current().openSources != 0 {
				t.Errorf("after a hung %s, the snapshot is still open", request)
			}
			w.pass(time.Minute)
			w.intercept(delaying("abort", forever))
			stopped := time.Now()
			w.stop("n1")
			if took := time.Since(stopped); took > 2*time.Second {
				t.Errorf("stopping during a hung %s took %v of simulated time", request, took)
			}
		})
	}
}
