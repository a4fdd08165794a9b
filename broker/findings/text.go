package findings

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
)

// These are the lengths, in characters, at which a summary cuts texts from clients.
const (
	nameRunesMax  = 100
	errorRunesMax = 300
)

func shorten(text string, runesMax int) string {
	runes := []rune(text)
	if len(runes) <= runesMax {
		return text
	}
	return string(runes[:runesMax-1]) + "…"
}

// named returns a phrase such as "key acct-17", or "a key" for a user who may not know the name.
func (d *Description) named(noun, name string) string {
	switch {
	case !d.mayRead:
		return "a " + noun
	case name == "":
		return "the empty " + noun
	}
	return noun + " " + shorten(name, nameRunesMax)
}

// privateFact adds a fact only for a user who may read the messages.
func (d *Description) privateFact(name string, value any) {
	if d.mayRead {
		d.fact(name, value)
	}
}

// addLastError appends a queue's last failure reason to the summary, if there is one.
func (d *Description) addLastError(reason string) {
	if reason != "" && d.mayRead {
		reason = fsm.ErrorSummary(reason)
		d.Summary += "; last error: " + shorten(reason, errorRunesMax)
		d.fact("last_error", reason)
	}
}

// adviseReports says how workers can explain their failures, if reason shows that they do not. Only
// a user who may read the queue learns whether there is a reason.
func (d *Description) adviseReports(reason string) {
	if reason == "" && d.mayRead {
		d.advise("to see why the jobs fail, let the workers publish their errors to the exchange " +
			"triagemq.report (see docs/jobs/worker.md#report-an-error-or-a-result)")
	}
}

func messages(n int) string { return phrase.Count(n, "message") }

// offsets formats a number of offsets of a stream. It calls them messages if none can be vacant.
func offsets(n uint64, hasVacant bool) string {
	if hasVacant {
		return phrase.Count(int(n), "offset")
	}
	return messages(int(n))
}

// rate formats events per second.
func rate(perSecond float64) string { return rateBeside(perSecond, perSecond) }

// rateBeside formats a rate in the unit that suits another one, so that the two can be compared.
func rateBeside(perSecond, other float64) string {
	if max(perSecond, other) >= 1.5 {
		return fmt.Sprintf("%.1f per second", perSecond)
	}
	return fmt.Sprintf("%.1f per minute", perSecond*60)
}

// flowText compares the arrivals of a backlog with its departures.
func flowText(flow change) string {
	in, out := flow.arrivals(), flow.departures()
	return fmt.Sprintf("%s in, %s out", rateBeside(in, out), rateBeside(out, in))
}

// roughly formats an estimate without the seconds that would suggest precision.
func roughly(d time.Duration) string {
	if d < 2*time.Minute {
		return phrase.Duration(d)
	}
	return strings.TrimSuffix(phrase.Duration(d.Round(time.Minute)), "0s")
}

func rounded(perSecond float64) float64 { return math.Round(perSecond*1000) / 1000 }

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

// forever stands for a time that is too far away to matter.
const forever = 100 * 365 * 24 * time.Hour

// timeToCover returns how long it takes to cover an amount at a rate per second.
func timeToCover(amount, perSecond float64) time.Duration {
	if perSecond <= 0 || amount/perSecond >= forever.Seconds() {
		return forever
	}
	return time.Duration(max(amount, 0) / perSecond * float64(time.Second))
}
