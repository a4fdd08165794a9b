package main

import (
	"context"
	"crypto/rand"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

type named string

func (n named) name() string                { return string(n) }
func (named) install(context.Context) error { return nil }
func (named) open(context.Context, string) (cluster, error) {
	return nil, errors.New("not to be opened")
}

// threeRounds has a first round that was disturbed: medians do not show it, and ratios are those within a round.
func threeRounds() *results {
	round := func(scale float64) [][]figures {
		return [][]figures{
			{{acked: 20_000 * scale, cpu: 50 / scale}, {cpu: 300 / scale, confirm50: 1.25, end99: 9}},
			{{acked: 5_000 * scale, confirmed: 7_000 * scale, cpu: 200 / scale}, {cpu: 600 / scale, confirm50: 2.5, end99: 140}},
		}
	}
	return &results{
		brokers:   []broker{named("Ours"), named("Theirs & co")},
		workloads: []workload{{name: "all that goes through"}, {name: "paced", rate: 3000}},
		duration:  10 * time.Second, load: "0.10",
		rounds: [][][]figures{round(0.25), round(1), round(1)},
	}
}

func TestTable(t *testing.T) {
	want := `| | Ours | Theirs & co |
|---|---:|---:|
| **all that goes through** | | |
| acknowledged a second | 20,000 | 5,000 (0.25 ×) |
| confirmed a second; more is a growing backlog | 0.0 | 7,000 |
| nodes' processor time a message, µs | 50.0 | 200 (4.0 ×) |
| **paced** | | |
| nodes' processor time a message, µs | 300 | 600 (2.0 ×) |
| publish to confirm, p50, ms | 1.2 | 2.5 |
| publish to confirm, p99, ms | 0.0 | 0.0 |
| publish to delivery, p50, ms | 0.0 | 0.0 |
| publish to delivery, p99, ms | 9.0 | 140 |
`
	if got := threeRounds().table(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestSpread(t *testing.T) {
	if got, want := spread([]float64{12, 0.5, 9, 10}), "9.5 ×; 0.50 to 12.0"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestUpdate replaces what lies between the markers of a page, and nothing else; the plot is there and well-formed.
func TestUpdate(t *testing.T) {
	dir := t.TempDir()
	page, images := filepath.Join(dir, "page.md"), filepath.Join(dir, "images")
	if err := errors.Join(os.Mkdir(images, 0o755), os.WriteFile(page, []byte("before\n"+begin+"old\n"+end+"after\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	r := threeRounds()
	if err := r.update(page); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if got := string(text); !strings.HasPrefix(got, "before\n"+begin) || !strings.HasSuffix(got, r.table()+end+"after\n") || strings.Contains(got, "old") {
		t.Errorf("the page is now:\n%s", got)
	}
	f, err := os.Open(filepath.Join(images, "peers.svg"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for d := xml.NewDecoder(f); ; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

// TestUpdateWithABacklog leaves the other table and its plot alone.
func TestUpdateWithABacklog(t *testing.T) {
	page, other := filepath.Join(t.TempDir(), "page.md"), begin+"other\n"+end+"\n"
	if err := os.WriteFile(page, []byte(other+beginBacklog+"old\n"+end), 0o600); err != nil {
		t.Fatal(err)
	}
	r := &results{brokers: []broker{named("Ours"), named("Theirs")}, workloads: []workload{backlogOf(1_000_000)}, rounds: [][][]figures{{{{memory: 120}}, {{memory: 60}}}}}
	if err := r.update(page); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(page)
	for _, want := range []string{other + beginBacklog + "At commit", "; one round.", "**1,000,000 messages", "| … at rest, MB | 120 | 60.0 (0.50 ×) |"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %q in the page (%v):\n%s", want, err, text)
		}
	}
}

// TestDiskCountsAFileOnce: our snapshots share theirs.
func TestDiskCountsAFileOnce(t *testing.T) {
	dir, content := t.TempDir(), make([]byte, 1<<20)
	rand.Read(content)
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "a"), content, 0o600), os.Link(filepath.Join(dir, "a"), filepath.Join(dir, "b"))); err != nil {
		t.Fatal(err)
	}
	if got, err := diskBytes(dir); got>>20 != 1 || err != nil {
		t.Errorf("%d bytes, %v; want a MiB", got, err)
	}
}

// TestUsed has a shell's child burn time: it counts as the shell's, and what runs in other sessions does not.
func TestUsed(t *testing.T) {
	p, err := openProcesses(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	if err := p.spawn(nil, "sh", "-c", "(while :; do :; done) & wait"); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; {
		used, err := p.used()
		if err != nil {
			t.Fatal(err)
		}
		if used > 50*time.Millisecond {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the session has used %v", used)
		}
	}
}
