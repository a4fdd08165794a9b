package autobackup

import (
	"context"
	"strings"
	"testing"
	"time"
)

func TestOldBackupsStayUnlessTheBucketListsTheNewOne(t *testing.T) {
	const old, written = "shop/" + clusterID + "/19991231T230000Z.tmq", "shop/" + clusterID + "/20000101T000002Z.tmq"
	for name, lose := range map[string]func(objects map[string][]byte){
		"missing":   func(objects map[string][]byte) { delete(objects, written) },
		"truncated": func(objects map[string][]byte) { objects[written] = objects[written][:1] },
	} {
		simulate(t, Config{Every: time.Hour, Keep: 1}, oneNode, func(w *world) {
			w.change(func() { w.objects[old] = nil })
			w.intercept(func(context.Context, string, string) error {
				w.change(func() {
					if w.objects[written] != nil {
						lose(w.objects)
					}
				})
				return nil
			})
			w.pass(time.Minute)
			if _, isKept := w.current().objects[old]; !isKept {
				t.Errorf("the old backup was deleted although the new one is %s", name)
			}
			reason := w.node("n1").scheduler.Status().Last.CleanupError
			if !strings.Contains(reason, "does not list the new backup") {
				t.Errorf("the new backup is %s, but the node reports %q", name, reason)
			}
		})
	}
}
