package fsm

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// A script is a file of blocks. Each block has some commands, the line "----" and the expected
// output. The commands of a block form one log entry, and consecutive commands of one origin form
// one batch. Every effect for every origin is a line of output. script_command_test.go defines the
// commands, and script_cluster_test.go the replicas that run them.
//
// Every script runs once for each of scriptRuns. If a block's output differs from that of the
// previous run, it follows the separator of its run.
//
//	go test ./fsm -run Script           compares the output
//	go test ./fsm -run Script -update   rewrites it; read the diff before you commit it

// scriptRun is one of the ways in which every script runs.
type scriptRun struct {
	level uint32 // the feature level that the first entry sets
	name  string // empty for the first run
}

// lastReleasedLevel is the highest feature level whose behavior the scripts pin with digests.
const lastReleasedLevel = feature.Level6

// newestRun starts at the newest level. Its behavior may still change, so it prints no digests. It
// is left out while the newest level is a released one, which has its own run.
var newestRun = scriptRun{level: feature.LevelMax, name: "at the newest level"}

var scriptRuns = [...]scriptRun{
	{level: 1},
	{level: feature.Level4, name: "at level 4"},
	{level: feature.Level5, name: "at level 5"},
	{level: feature.Level6, name: "at level 6"},
	newestRun,
}

// separator returns the line that precedes the run's output.
func (r scriptRun) separator() string { return strings.TrimSpace("---- " + r.name) }

// inherit returns the output that the run expects of a block that lists none for it.
func (r scriptRun) inherit(previous string) string {
	if r == newestRun {
		return withoutDigest(previous)
	}
	return previous
}

// TestScript checks the output and the digests of every run. Disturbed replicas take most of the
// time, so it has them only at the newest level.
func TestScript(t *testing.T) {
	t.Parallel()
	for _, file := range scriptFiles(t) {
		t.Run(scriptName(file), func(t *testing.T) { runScript(t, file) })
	}
}

// TestScriptReplicasOverSeeds compares replicas of every style in the runs at the older levels.
// Unless all seeds are selected, it runs only the first scripts.
func TestScriptReplicasOverSeeds(t *testing.T) {
	t.Parallel()
	if *update {
		t.Skip("TestScript is rewriting the scripts")
	}
	files, seed := scriptFiles(t), seeds.First(t, 1)
	for _, file := range files[:seeds.Count(t, 2, uint64(len(files)))] {
		t.Run(scriptName(file), func(t *testing.T) {
			blocks := readScript(t, file)
			for _, run := range scriptRuns {
				if run.level == newestRun.level {
					continue
				}
				c := newScriptCluster(t, scriptOrigins(blocks), run)
				c.random = rand.New(rand.NewPCG(seed, 1))
				for i := range blocks {
					runBlock(t, c, file, &blocks[i])
				}
			}
		})
	}
}

func scriptFiles(t *testing.T) []string {
	files, err := filepath.Glob("testdata/scripts/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	return files
}

func scriptName(file string) string { return strings.TrimSuffix(filepath.Base(file), ".txt") }

func readScript(t *testing.T, file string) []scriptBlock {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return parseScript(string(text))
}

// runScript runs a script once for each of scriptRuns. With -update, it rewrites the expected
// output.
func runScript(t *testing.T, file string) {
	blocks := readScript(t, file)
	for i, run := range scriptRuns {
		if run == newestRun && run.level == scriptRuns[i-1].level {
			for j := range blocks {
				blocks[j].inheritUnlessListed(i) // -update may have changed the previous output
			}
			continue
		}
		c := newScriptCluster(t, scriptOrigins(blocks), run)
		if run.level != newestRun.level {
			c.replicas = slices.DeleteFunc(c.replicas, func(r *replica) bool { return r.style != stylePlain })
		}
		for j := range blocks {
			b := &blocks[j]
			got, want := runBlock(t, c, file, b), b.outputs[i]
			if got != want && !*update {
				t.Errorf("%s:\n%s\noutput:\n%s\nwant:\n%s", c.at, strings.Join(b.commands, "\n"), indent(got), indent(want))
			}
			b.outputs[i] = got
		}
	}
	if *update {
		if err := os.WriteFile(file, []byte(formatScript(blocks)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// runBlock runs a block and reports its position if the state machine panics, because the message
// of a violated invariant does not name the command.
func runBlock(t *testing.T, c *scriptCluster, file string, b *scriptBlock) string {
	defer func() {
		if fault := recover(); fault != nil {
			t.Errorf("%s: panic while running this block:\n%s", c.at, strings.Join(b.commands, "\n"))
			panic(fault)
		}
	}()
	c.t.Helper()
	c.at = strings.TrimSpace(fmt.Sprintf("%s:%d %s", file, b.line, c.scriptRun.name))
	return c.run(b.commands)
}

// scriptBlock holds the commands of a block, their expected output and the comment above them.
type scriptBlock struct {
	line     int // of the first command
	comment  []string
	commands []string
	outputs  [len(scriptRuns)]string // for each run, lines with their newlines
	listed   [len(scriptRuns)]bool   // the script has the run's separator in this block
}

// inheritUnlessListed derives a run's output from that of the previous run, unless it has its own.
func (b *scriptBlock) inheritUnlessListed(run int) {
	if !b.listed[run] {
		b.outputs[run] = scriptRuns[run].inherit(b.outputs[run-1])
	}
}

// parseScript splits a script into blocks, which blank lines separate.
func parseScript(text string) (blocks []scriptBlock) {
	lines, start := strings.Split(text+"\n", "\n"), 0
	for i, line := range lines {
		if strings.TrimSpace(line) != "" {
			continue
		}
		if i > start {
			blocks = append(blocks, parseBlock(lines[start:i], start+1))
		}
		start = i + 1
	}
	return blocks
}

// parseBlock parses the lines of a block, the first of which has the given number.
func parseBlock(lines []string, number int) (b scriptBlock) {
	current := -1 // the run whose output is being read
	for _, line := range lines {
		run := slices.IndexFunc(scriptRuns[:], func(r scriptRun) bool { return r.separator() == line })
		switch {
		case run >= 0:
			current, b.listed[run] = run, true
		case current >= 0:
			b.outputs[current] += line + "\n"
		case strings.HasPrefix(line, "#") && len(b.commands) == 0:
			b.comment = append(b.comment, line)
		default:
			b.commands = append(b.commands, line)
		}
	}
	b.line = number + len(b.comment)
	for i := 1; i < len(scriptRuns); i++ {
		b.inheritUnlessListed(i)
	}
	return b
}

// formatScript is the inverse of parseScript.
func formatScript(blocks []scriptBlock) string {
	var text strings.Builder
	for i, b := range blocks {
		if i > 0 {
			text.WriteString("\n")
		}
		for _, line := range slices.Concat(b.comment, b.commands) {
			text.WriteString(line + "\n")
		}
		if len(b.commands) == 0 {
			continue
		}
		for j, run := range scriptRuns {
			if j == 0 || b.outputs[j] != run.inherit(b.outputs[j-1]) {
				text.WriteString(run.separator() + "\n" + b.outputs[j])
			}
		}
	}
	return text.String()
}

func indent(lines string) string {
	return "    " + strings.ReplaceAll(strings.TrimSuffix(lines, "\n"), "\n", "\n    ")
}
