package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/text"
)

// Top returns the top command, which shows a live view of the queues.
func Top() Command {
	return Command{
		Name: "top", Args: "[flags]", Summary: "show a live view of the queues", Run: top,
		Help: "Shows the cluster's health, its most severe finding, the number of jobs in each state, and the queues, starting with those that " +
			"need attention. The columns are those of \"triagemq queue list\", with the rates of publishes (IN/S) and acks. " +
			"The bottom line lists the keys that change the sort order. " +
			"If standard output is not a terminal, the command prints the view once and exits.",
		Example: "triagemq top\ntriagemq top --vhost shop --limit 5 | mail -s 'queue backlog' ops@example.org",
	}
}

// topView holds the display settings of top.
type topView struct {
	*api.Client
	queueQuery
	width, height int // of the terminal, or 0
}

func top(in *Invocation) error {
	fs := in.Flags()
	flags := in.ClientFlags(fs)
	vhost := addVHostFilter(fs)
	limit := fs.Uint("limit", 20, "maximum `number` of queues; ignored on a terminal, which shows as many as it has room for")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if *limit < 1 {
		return exit.UsageErrorf("--limit %d: must be at least 1", *limit)
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	v := &topView{Client: c, width: output.Width(in.Stdout)}
	v.queueQuery = queueQuery{vhost: *vhost, order: troubleFirst, limit: int(min(*limit, math.MaxInt32)), withRates: true}
	screen, isFile := output.Raw(in.Stdout).(*os.File)
	keys, hasKeys := in.Stdin.(*os.File)
	if !isFile || !hasKeys || !term.IsTerminal(int(screen.Fd())) || !term.IsTerminal(int(keys.Fd())) {
		text, err := v.render(in.Context)
		if err == nil {
			_, err = in.Stdout.Write(text)
		}
		return err
	}
	return v.runInteractive(in, screen, keys)
}

// runInteractive redraws the view on a terminal until the user quits or a signal arrives.
func (v *topView) runInteractive(in *Invocation, screen, keyboard *os.File) error {
	ctx, stop := in.UntilInterrupted()
	defer stop()
	before, err := term.MakeRaw(int(keyboard.Fd()))
	if err != nil {
		return err
	}
	// Restore fails only if the terminal is gone.
	defer func() { _ = term.Restore(int(keyboard.Fd()), before) }()
	// Switch to the alternate screen and hide the cursor.
	output.Control(screen, "\x1b[?1049h\x1b[?25l")
	defer output.Control(screen, "\x1b[?25h\x1b[?1049l")
	keys := make(chan byte)
	go readKeys(ctx, keyboard, keys) // returns after the next key press, or never
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		v.width, v.height = terminalSize(screen)
		v.limit = min(v.height, pageSizeMax)
		text, err := v.render(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			text = fmt.Appendf(nil, "%s\n\nError: %v\n", time.Now().Format(time.DateTime), wrapText(output.OneLine(err.Error(), 1000), v.width-len("Error: ")))
			v.ResetNode()
		}
		v.draw(screen, text)
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case key := <-keys:
			if !v.handleKey(key) {
				return nil
			}
		}
	}
}

func readKeys(ctx context.Context, from io.Reader, to chan<- byte) {
	for b := make([]byte, 1); ; {
		if n, err := from.Read(b); err != nil || n == 0 {
			return
		}
		select {
		case to <- b[0]:
		case <-ctx.Done():
			return
		}
	}
}

// handleKey applies a key press, and returns false if the key quits.
func (v *topView) handleKey(key byte) bool {
	const ctrlC, ctrlD = 3, 4 // in raw mode, these keys send no signal
	for _, order := range queueOrders {
		if order.key == key && key != 0 {
			v.order = order
		}
	}
	return key != 'q' && key != 'Q' && key != ctrlC && key != ctrlD
}

func terminalSize(screen *os.File) (width, height int) {
	width, height, err := term.GetSize(int(screen.Fd()))
	if err != nil || width < 1 || height < 2 {
		return 80, 24
	}
	return min(width, output.Width(screen)), height
}

// draw writes text and the key help to the screen, truncated to its size.
func (v *topView) draw(screen io.Writer, text []byte) {
	width, height := v.width, v.height
	lines := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	lines = lines[:min(len(lines), height-1)]
	keys := []string{"q quit"}
	for _, order := range queueOrders {
		if name := string(order.key) + " " + order.name; order == v.order {
			keys = append(keys, "["+name+"]")
		} else if order.key != 0 {
			keys = append(keys, name)
		}
	}
	var out bytes.Buffer
	out.WriteString("\x1b[H")
	for _, line := range lines {
		// Erase first, because erasing after a line of full width would remove its last character.
		out.WriteString("\x1b[K" + output.OneLine(line, width) + "\r\n")
	}
	// The key help goes on the bottom line, in reverse video.
	output.Printf(&out, "\x1b[J\x1b[%dH\x1b[7m%s\x1b[0m", height, output.OneLine(strings.Join(keys, "  "), width))
	_, _ = screen.Write(out.Bytes()) // a signal follows if the terminal is gone
}

// render fetches the current data and returns the view as text.
func (v *topView) render(ctx context.Context) ([]byte, error) {
	status, err := api.GetCluster(ctx, v.Client)
	if err != nil {
		return nil, err
	}
	totals, err := getOverview(ctx, v.Client)
	if err != nil {
		return nil, err
	}
	page, err := v.fetch(ctx, v.Client)
	if err != nil {
		return nil, err
	}
	found, err := getFindingPage(ctx, v.Client, v.vhost, 1)
	if err != nil && !isNotFound(err) { // An older node has no findings.
		return nil, err
	}
	head := []string{healthSummary(&status)}
	if found.problems() > 0 {
		first := output.OneLine(found.Items[0].Summary, whyRunesMax)
		head = append(head, fmt.Sprintf("Problems: %d, starting with: %s", found.problems(), first))
	}
	head = append(head, "Jobs: "+totals.jobs(), "Rates: "+totals.rates()+" at "+time.Now().Format(time.DateTime), "")
	var lines []string
	for _, line := range head {
		lines = append(lines, strings.Split(wrapText(text.Escape(line), cmp.Or(v.width, math.MaxInt)), "\n")...)
	}
	rows := queueTable(page.queues, v.width, true).Format(v.width)
	lines = append(lines, rows[0]...)
	shown := 0
	for _, row := range rows[1:] {
		const reservedLines = 2 // for "and N more" and the key help
		if v.height > 0 && shown > 0 && len(lines)+len(row)+reservedLines > v.height {
			break
		}
		lines, shown = append(lines, row...), shown+1
	}
	if rest := page.Total - shown; rest > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", rest))
	}
	return []byte(strings.Join(lines, "\n") + "\n"), nil
}

// healthSummary describes the health of the cluster in one line.
func healthSummary(s *api.ClusterStatus) string {
	if len(s.Warnings) == 0 {
		return fmt.Sprintf("Cluster: healthy, %s, leader %s", output.Count(len(s.Nodes), "node"), s.Leader)
	}
	text := "WARNING " + s.Warnings[0].Text
	if more := len(s.Warnings) - 1; more > 0 {
		text += fmt.Sprintf(" (and %d more)", more)
	}
	return text + ". Run \"triagemq doctor\"."
}
