package storage

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// rotatingLog is a boltLog with the entries 1 to 3 in its old file only, and 4 to 6 in both files.
type rotatingLog struct {
	*boltLog
	t *testing.T
}

func newRotatingLog(t *testing.T) *rotatingLog {
	l := &rotatingLog{t: t}
	l.open(filepath.Join(t.TempDir(), "log.bolt"))
	t.Cleanup(func() { l.check(l.Close()) })
	l.add("secret", 1, 3)
	l.check(l.Rotate())
	l.add("new", 4, 6)
	return l
}

func (l *rotatingLog) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *rotatingLog) open(path string) {
	var err error
	l.boltLog, err = openBoltLog(path)
	l.check(err)
}

func (l *rotatingLog) add(text string, from, to uint64) {
	for i := from; i <= to; i++ {
		l.check(l.StoreLog(&raft.Log{Index: i, Data: []byte(text)}))
	}
}

func (l *rotatingLog) expect(want string, wantOldest uint64) {
	l.t.Helper()
	var texts []string
	for i := range uint64(10) {
		var entry raft.Log
		if l.GetLog(i, &entry) == nil {
			texts = append(texts, string(entry.Data))
		}
	}
	if got := strings.Join(texts, " "); got != want {
		l.t.Errorf("the log has %q, want %q", got, want)
	}
	if oldest, _ := l.OldestOnDisk(); oldest != wantOldest {
		l.t.Errorf("OldestOnDisk() = %d, want %d", oldest, wantOldest)
	}
}

func TestBoltLogReplacesItsFile(t *testing.T) {
	l := newRotatingLog(t)
	l.check(l.DeleteRange(6, 6))
	l.add("other", 6, 6)
	l.check(l.DeleteRange(1, 2))
	l.expect("secret new new other", 0)
	l.check(l.DeleteRange(3, 3))
	l.add("later", 7, 7)
	l.expect("new new other later", 4)
	l.add("undone", 8, 8)
	l.check(l.DeleteRange(8, 8))

	l.check(l.Close())
	data, err := os.ReadFile(l.path)
	l.check(err)
	if bytes.Contains(data, []byte("secret")) {
		t.Error("the file still has a deleted entry")
	}
	l.open(l.path)
	l.expect("new new other later", 0)
}

func TestBoltLogSurvivesACrashDuringARotation(t *testing.T) {
	l := newRotatingLog(t)
	l.check(l.next.Close())
	l.check(l.current.Close())
	l.open(l.path)
	l.expect("secret secret secret new new new", 0)
	if _, err := os.Stat(l.path + nextSuffix); !os.IsNotExist(err) {
		t.Errorf("the unfinished file has not been deleted: %v", err)
	}
}

func TestBoltLogRestartsARotation(t *testing.T) {
	l := newRotatingLog(t)
	l.check(l.Rotate())
	l.add("later", 7, 7)
	l.check(l.DeleteRange(1, 3))
	l.expect("new new new later", 0)
	l.check(l.DeleteRange(4, 6))
	l.expect("later", 7)
}
