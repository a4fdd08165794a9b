package manual

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// patience is how long a command may take.
const patience = 4 * time.Minute

// typist types the blocks of a page into terminals.
type typist struct {
	t        *testing.T
	folder   string // where the next terminal begins
	env      []string
	login    []string  // what a shell is started with, where it runs on another host
	terminal *terminal // nil: a command goes on in the last one
}

// block types one.
func (y *typist) block(b block) {
	switch b.language {
	case "sh":
		y.command(b.text, nil)
	case "console":
		for _, part := range strings.Split("\n"+b.text, "\n$ ")[1:] {
			command, shown, _ := strings.Cut(part, "\n")
			y.command(command, strings.FieldsFunc(shown, func(r rune) bool { return r == '\n' }))
		}
	case "python":
		y.write("program.py", b.text)
		y.command("/usr/bin/python3 program.py", nil)
	case "go":
		y.write("main.go", b.text)
	}
}

func (y *typist) write(name, text string) {
	if err := os.WriteFile(filepath.Join(y.folder, name), []byte(text), 0o644); err != nil {
		y.t.Fatal(err)
	}
}

// command types one, and waits until it has ended and what the page shows has come; one that goes on after that keeps its terminal.
func (y *typist) command(text string, shown []string) {
	y.t.Helper()
	if y.terminal == nil {
		y.terminal = y.open()
	}
	r := y.terminal.run(text, shown)
	switch {
	case r.missing != "":
		y.t.Fatalf("$ %s\nended with %s, and printed no line like\n%s\nbut\n%s", text, r.code, r.missing, r.output)
	case r.goesOn:
		y.terminal = nil
	case r.code != "0" && len(shown) == 0:
		y.t.Fatalf("$ %s\nended with %s:\n%s", text, r.code, r.output)
	default:
		y.folder = r.folder
	}
}

// terminal is a shell that reads commands from us.
type terminal struct {
	in      io.Writer
	changed chan struct{} // holds one signal: there is more output, or its end

	mu     sync.Mutex // guards what follows
	output strings.Builder
	ended  bool
}

func (y *typist) open() *terminal {
	t := y.t
	t.Helper()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	words := slices.Concat(y.login, []string{"bash", "--norc"})
	shell := exec.Command(words[0], words[1:]...)
	shell.Dir, shell.Env, shell.Stdout, shell.Stderr = y.folder, y.env, write, write
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	in, err := shell.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	write.Close()
	x := &terminal{in: in, changed: make(chan struct{}, 1)}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(x, read) // ends with the last process that has the other end
		x.end()
	}()
	t.Cleanup(func() {
		in.Close()
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGINT) // Ctrl-C
		_ = shell.Wait()
		<-copied
		read.Close()
	})
	return x
}

// Write takes what the terminal's processes print.
func (x *terminal) Write(b []byte) (int, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.signal()
	return x.output.Write(b)
}

func (x *terminal) end() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ended = true
	x.signal()
}

func (x *terminal) signal() {
	select {
	case x.changed <- struct{}{}:
	default:
	}
}

// result is what came of a command.
type result struct {
	output  string
	code    string // with which it ended; "" while it goes on
	folder  string // where the shell was then
	missing string // a line that the page shows and that did not come
	goesOn  bool   // it has shown all, and does not end
}

// run types a command and waits for its end, or until it has shown what it should and goes on.
func (x *terminal) run(text string, shown []string) result {
	x.enter(text, len(shown) == 0)
	timeout, came := time.After(patience), false
	for {
		r := x.read()
		r.missing = missing(shown, r.output)
		if r.code != "" {
			return r
		}
		if len(shown) > 0 && r.missing == "" && !came {
			timeout, came = time.After(time.Second), true
		}
		select {
		case <-x.changed:
		case <-timeout:
			r.code, r.goesOn = fmt.Sprintf("nothing in %v", patience), came
			return r
		}
	}
}

// bell ends the output of a command; its code and the folder follow, each with another.
const bell = "\a"

// enter has the shell carry out a command that may have several lines, of which strict wants each to succeed. It gets nothing to read.
func (x *terminal) enter(text string, strict bool) {
	x.mu.Lock()
	x.output.Reset()
	x.mu.Unlock()
	if strict {
		text = "set -e\n" + text + "\nset +e"
	}
	fmt.Fprintf(x.in, "eval %s </dev/null; printf '\\a%%s\\a%%s\\a' $? \"$PWD\"\n", quote(text))
}

func (x *terminal) read() result {
	x.mu.Lock()
	defer x.mu.Unlock()
	if parts := strings.Split(x.output.String(), bell); len(parts) > 3 {
		return result{output: parts[0], code: parts[1], folder: parts[2]}
	}
	r := result{output: x.output.String()}
	if x.ended {
		r.code = "an error" // which ended the shell
	}
	return r
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// drawn is what differs from run to run: names of moves, folders, times and numbers.
var drawn = regexp.MustCompile(`\b[0-9A-Z]{10}\b|\b[0-9a-f]{8}\b|(\d+(\.\d+)?(h|ms|m|s)?)+`)

func comparable(line string) string {
	return strings.Join(strings.Fields(drawn.ReplaceAllString(line, "#")), " ")
}

// missing returns the first line that is shown and does not come, in that order.
func missing(shown []string, output string) string {
	lines := strings.Split(output, "\n")
	for _, want := range shown {
		for len(lines) > 0 && comparable(lines[0]) != comparable(want) {
			lines = lines[1:]
		}
		if len(lines) == 0 {
			return want
		}
		lines = lines[1:]
	}
	return ""
}
