package sim

import (
	"bytes"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/seeds"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // The live heap is small, but there is a lot of garbage.
	goleak.VerifyTestMain(m)
}

// hoursVariable is the environment variable for the number of hours that TestClustersOverSeeds
// simulates. Each hour uses its own seed.
const hoursVariable = "TRIAGEMQ_SIM_HOURS"

// faultsVariable is the environment variable that limits TestClustersOverSeeds to a comma-separated
// list of faults.
const faultsVariable = "TRIAGEMQ_SIM_FAULTS"

// plan returns the options of each run of TestClustersOverSeeds.
func plan(t *testing.T) (all []Options) {
	first, hours := envUint(t, seedVariable), envUint(t, hoursVariable)
	o := Default()
	if names := os.Getenv(faultsVariable); names != "" {
		o.Faults = strings.Split(names, ",")
	}
	if first == 0 && hours == 0 {
		o.Chaos = 3 * time.Minute
		for k := range seeds.Count(t, 1, 4) {
			o.Seed = 1 + k
			all = append(all, o)
		}
		return all
	}
	if first == 0 {
		first = uint64(time.Now().UnixMilli())
	}
	o.Chaos = time.Hour
	for k := range max(hours, 1) {
		o.Seed, o.Nodes = first+k, 3
		if o.Seed%4 == 0 {
			o.Nodes = 5
		}
		all = append(all, o)
	}
	return all
}

func envUint(t *testing.T, variable string) uint64 {
	text := os.Getenv(variable)
	if text == "" {
		return 0
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestClustersOverSeeds runs a simulation for each seed and checks its history. It is the main test
// of this package.
func TestClustersOverSeeds(t *testing.T) {
	for _, o := range plan(t) {
		t.Run(fmt.Sprint("seed", o.Seed), func(t *testing.T) {
			t.Parallel()
			r := Run(t, o)
			t.Logf("%v simulated in %v: %.0f times real time; faults: %v", r.Simulated, r.Took, r.Simulated.Seconds()/r.Took.Seconds(), r.Faults)
			problems := checkHistory(t, r)
			if r.Violation != nil {
				problems = append([]string{r.Violation.Error()}, problems...)
			}
			if len(problems) > 0 {
				dir, err := r.Save()
				t.Errorf("seed %d: %s\nhistory, trace and log: %s (%v)", o.Seed, strings.Join(problems, "\n"), dir, err)
			}
		})
	}
}

// checkHistory runs the checkers on a history, and describes each result that is not valid.
func checkHistory(t *testing.T, r *Report) (all []string) {
	h, err := history.NewReader(bytes.NewReader(r.History))
	if err != nil {
		t.Fatal(err)
	}
	judgement, err := checker.Judge(h)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range judgement.Results {
		text := fmt.Sprintf("%s %s: %s: %s", x.Workload, x.Checker, x.Verdict, x.Summary)
		t.Log(text)
		if x.Verdict != checker.Valid {
			for _, a := range x.Anomalies {
				text += fmt.Sprintf("\n  %s %d: %s", a.Kind, a.ID, a.Text)
			}
			all = append(all, text)
		}
	}
	return all
}

// TestDroppedRequeue makes all state machines drop requeued messages. The replicas still agree, so
// only the history can reveal the bug.
func TestDroppedRequeue(t *testing.T) {
	t.Parallel()
	o := Default()
	o.Seed, o.Chaos, o.Mutate = 1, time.Minute, dropRequeue
	for _, text := range checkHistory(t, Run(t, o)) {
		if strings.HasPrefix(text, "all total: invalid") && strings.Contains(text, checker.Lost) {
			return
		}
	}
	t.Error("the checkers reported no lost message")
}

// dropRequeue clears the requeue flag of every nack in an entry. It finds the flag's offset by
// comparing two encoded nacks.
func dropRequeue(entry []byte) []byte {
	with, without := (&command.Nack{Requeue: true}).Append(nil), (&command.Nack{}).Append(nil)
	at := 0
	for with[at] == without[at] {
		at++
	}
	changed := bytes.Clone(entry)
	head := with[:5] // length and kind
	for from := 0; ; {
		i := bytes.Index(changed[from:], head)
		if i < 0 {
			return changed
		}
		if from += i; from+len(with) <= len(changed) && changed[from+at] == with[at] {
			changed[from+at] = without[at]
		}
		from++
	}
}

// TestReplay checks that a saved trace replays to the same digests, and that a changed entry is
// detected.
func TestReplay(t *testing.T) {
	t.Parallel()
	o := Default()
	o.Seed, o.Chaos = 2, time.Minute
	r := Run(t, o)
	var file bytes.Buffer
	if err := r.Trace.Write(&file); err != nil {
		t.Fatal(err)
	}
	read, err := ReadTrace(&file)
	if err != nil {
		t.Fatal(err)
	}
	state, err := Replay(read, 100)
	if err != nil {
		t.Fatal(err)
	}
	if len(read.Digests) < 30 || state.Applied() < 1000 {
		t.Errorf("the replay compared %d digests over %d entries, want at least 30 and 1000", len(read.Digests), state.Applied())
	}
	for i := len(read.Entries) / 2; ; i++ { // Change one entry in the trace.
		if changed := dropRequeue(read.Entries[i].Data); !bytes.Equal(changed, read.Entries[i].Data) {
			read.Entries[i].Data = changed
			break
		}
	}
	if _, err := Replay(read, 0); err == nil {
		t.Error("Replay did not detect the changed entry")
	}
}
