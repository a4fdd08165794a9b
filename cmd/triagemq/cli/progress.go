package cli

import (
	"fmt"
	"io"
	"strings"
	"time"
)

const (
	progressCells      = 20
	progressEvery      = 200 * time.Millisecond
	progressEveryInLog = 10 * time.Second
)

// progress shows how far long work is: on a terminal as a bar that is drawn over, elsewhere as a line now and then.
type progress struct {
	w            io.Writer
	terminal     bool
	began, shown time.Time
}

func newProgress(w io.Writer) *progress {
	return &progress{w: w, terminal: isTerminal(w), began: time.Now(), shown: time.Now()}
}

// show may be called as often as anything is done. The total is an estimate: it grows with what is done beyond it.
func (p *progress) show(done, total int) {
	every := progressEveryInLog
	if p.terminal {
		every = progressEvery
	}
	if time.Since(p.shown) < every {
		return
	}
	p.shown, total = time.Now(), max(total, done, 1)
	text := fmt.Sprintf("%d of %d", done, total)
	if rate := float64(done) / time.Since(p.began).Seconds(); done > 0 {
		text += fmt.Sprintf(", %.0f a second, %s left", rate, age(time.Duration(float64(total-done)/rate*float64(time.Second))))
	}
	if !p.terminal {
		fmt.Fprintln(p.w, text)
		return
	}
	fmt.Fprintf(p.w, "\r[%-*s] %s\x1b[K", progressCells, strings.Repeat("#", progressCells*done/total), text)
}

// clear takes the bar away, before anything else is printed.
func (p *progress) clear() {
	if p.terminal {
		fmt.Fprint(p.w, "\r\x1b[K")
	}
}
