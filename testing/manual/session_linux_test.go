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

// commandTimeout limits one command.
const commandTimeout = 4 * time.Minute

// session runs the code blocks of a page in shells, as a user would in terminal windows.
type session struct {
	t        *testing.T
	dir      string // the working directory for the next terminal
	env      []string
	login    []string  // the command prefix for a shell on another host
	terminal *terminal // nil if the last terminal is busy with a running command
}

// block runs one code block.
func (s *session) block(b block) {
	switch b.language {
	case "sh":
		s.command(b.text, nil)
	case "console":
		for _, part := range strings.Split("\n"+b.text, "\n$ ")[1:] {
			command, shown, _ := strings.Cut(part, "\n")
			s.command(command, strings.FieldsFunc(shown, func(r rune) bool { return r == '\n' }))
		}
	case "python":
		s.write("program.py", b.text)
		s.command("/usr/bin/python3 program.py", nil)
	case "go":
		s.write("main.go", b.text)
	}
}

func (s *session) write(name, text string) {
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// command runs a command, and waits until it has exited and printed the lines that the page shows.
// A command that keeps running after those lines keeps its terminal.
func (s *session) command(text string, shown []string) {
	s.t.Helper()
	if s.terminal == nil {
		s.terminal = s.open()
	}
	r := s.terminal.run(text, shown)
	switch {
	case r.missing != "":
		s.t.Fatalf("$ %s\nexit code: %s\nthe output has no line that matches\n%s\noutput:\n%s", text, r.code, r.missing, r.output)
	case r.running:
		s.terminal = nil
	case r.code != "0" && len(shown) == 0:
		s.t.Fatalf("$ %s\nexit code: %s, want 0\noutput:\n%s", text, r.code, r.output)
	default:
		s.dir = r.dir
	}
}

// terminal is a shell that reads commands from the test.
type terminal struct {
	in      io.Writer
	changed chan struct{} // signals new output or its end; capacity 1

	mu     sync.Mutex // guards the fields below
	output strings.Builder
	ended  bool
}

func (s *session) open() *terminal {
	t := s.t
	t.Helper()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	words := slices.Concat(s.login, []string{"bash", "--norc"})
	shell := exec.Command(words[0], words[1:]...)
	shell.Dir, shell.Env, shell.Stdout, shell.Stderr = s.dir, s.env, write, write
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
		_, _ = io.Copy(x, read) // returns when all processes have closed the pipe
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

// Write collects the output of the terminal's processes.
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

// result is the outcome of a command.
type result struct {
	output  string
	code    string // the exit code; empty while the command runs
	dir     string // the shell's working directory afterward
	missing string // an expected line that was not printed
	running bool   // it printed all expected lines and is still running
}

// run enters a command and waits until it exits, or until it has printed the expected lines and
// kept running for a second.
func (x *terminal) run(text string, shown []string) result {
	x.enter(text, len(shown) == 0)
	timeout, matched := time.After(commandTimeout), false
	for {
		r := x.read()
		r.missing = firstMissingLine(shown, r.output)
		if r.code != "" {
			return r
		}
		if len(shown) > 0 && r.missing == "" && !matched && !alwaysExits.MatchString(text) {
			timeout, matched = time.After(time.Second), true
		}
		select {
		case <-x.changed:
		case <-timeout:
			r.code, r.running = fmt.Sprintf("none (timed out after %v)", commandTimeout), matched
			return r
		}
	}
}

// alwaysExits matches the commands that call the AWS CLI through a shell function. On a busy
// machine they need more than a second to exit, and a new terminal would lack the function.
var alwaysExits = regexp.MustCompile(`(^|\$\(|do )(sqs|sns) `)

// bell is the separator that follows a command's output, its exit code and the working directory.
const bell = "\a"

// enter sends a command, which may have several lines, to the shell. With strict, every line must
// succeed. The command's standard input is empty.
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
		return result{output: parts[0], code: parts[1], dir: parts[2]}
	}
	r := result{output: x.output.String()}
	if x.ended {
		r.code = "an error" // set -e ended the shell
	}
	return r
}

// quote quotes text for the shell.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// variableText matches the output that differs between runs: names of moves, random suffixes,
// durations and numbers.
var variableText = regexp.MustCompile(`\b[0-9A-Z]{10}\b|\b[0-9a-f]{8}\b|(\d+(\.\d+)?(h|ms|m|s)?)+`)

// normalize masks the variable text in a line and collapses its white space.
func normalize(line string) string {
	return strings.Join(strings.Fields(variableText.ReplaceAllString(line, "#")), " ")
}

// firstMissingLine returns the first line of shown that does not appear, in order, in the output.
// It returns "" if all do.
func firstMissingLine(shown []string, output string) string {
	lines := strings.Split(output, "\n")
	for _, want := range shown {
		for len(lines) > 0 && normalize(lines[0]) != normalize(want) {
			lines = lines[1:]
		}
		if len(lines) == 0 {
			return want
		}
		lines = lines[1:]
	}
	return ""
}
