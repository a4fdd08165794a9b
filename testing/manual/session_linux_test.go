package manual

import (
	"cmp"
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
	owner    *testing.T // the test at whose end the terminals close; nil means t
	dir      string     // the working directory for the next terminal
	env      []string
	login    []string  // the command prefix for a shell on another host
	exact    bool      // the numbers in the output must match, unless a block varies
	terminal *terminal // nil if the last terminal is busy with a running command
}

// block runs one code block.
func (s *session) block(b block) {
	exact := s.exact && !b.varies
	switch {
	case b.language == "sh":
		s.command(b.text, nil)
	case b.language == "console":
		for _, part := range strings.Split("\n"+b.text, "\n$ ")[1:] {
			command, output, _ := strings.Cut(part, "\n")
			s.expect(command, parseOutput(output, exact))
		}
	case b.language != "diff" && b.file() != "":
		s.write(b.file(), b.text)
	case b.language == "python":
		s.write("program.py", b.text)
		s.command("python3 program.py >program.out", nil)
		s.expect("cat program.out", parseOutput(b.prints, exact))
	case b.language == "diff":
		s.edit(b.file(), b.text)
	case b.language == "go":
		s.write("main.go", b.text)
	}
}

func (s *session) edit(name, diff string) {
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	if err != nil {
		s.t.Fatal(err)
	}
	edited, err := applyDiff(string(text), diff)
	if err != nil {
		s.t.Fatalf("editing %s: %v", name, err)
	}
	s.write(name, edited)
}

func (s *session) write(name, text string) {
	path := filepath.Join(s.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// command runs a command that must print the given lines, apart from their numbers. Without lines,
// it must exit with 0.
func (s *session) command(text string, lines []string) {
	s.t.Helper()
	s.expect(text, shownOutput{lines: lines})
}

// output runs a command that must exit with 0, and returns its output.
func (s *session) output(text string) string {
	s.t.Helper()
	s.command(text, nil)
	return s.terminal.read().output
}

// expect runs a command, and waits until it has exited and printed the lines that the page shows.
// A command that keeps running after those lines is interrupted if the page shows that, and keeps
// its terminal otherwise.
func (s *session) expect(text string, shown shownOutput) {
	s.t.Helper()
	if s.terminal == nil {
		s.terminal = s.open()
	}
	r := s.terminal.run(text, shown)
	switch {
	case r.missing != "" && (shownOutput{lines: shown.lines}).firstMissing(r.output) == "":
		s.t.Fatalf("$ %s\nthe numbers differ from those in\n%s\n"+
			"If they change between runs, add \"varies\" after the block's language.\noutput:\n%s", text, r.missing, r.output)
	case r.missing != "":
		s.t.Fatalf("$ %s\nexit code: %s\nthe output has no line that matches\n%s\noutput:\n%s", text, r.code, r.missing, r.output)
	case shown.interrupted && !r.running:
		s.t.Fatalf("$ %s\nexit code: %s, want it to run until Ctrl-C\noutput:\n%s", text, r.code, r.output)
	case shown.interrupted:
		s.terminal.close()
		s.terminal = nil
	case r.running:
		s.terminal = nil
	case r.code != "0" && len(shown.lines) == 0:
		s.t.Fatalf("$ %s\nexit code: %s, want 0\noutput:\n%s", text, r.code, r.output)
	default:
		s.dir = r.dir
	}
}

// terminal is a shell that reads commands from the test.
type terminal struct {
	in      io.Writer
	changed chan struct{} // signals new output or its end; capacity 1
	close   func()        // presses Ctrl-C, and waits until the shell and its commands have exited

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
	// If the tests run in the background, they ignore SIGINT, and the commands would inherit that.
	words := slices.Concat([]string{"env", "--default-signal=INT"}, s.login, []string{"bash", "--norc"})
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
	x.close = sync.OnceFunc(func() {
		in.Close()
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGINT) // Ctrl-C
		_ = shell.Wait()
		<-copied
		read.Close()
	})
	cmp.Or(s.owner, t).Cleanup(x.close)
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
// kept running for a second. It does not wait that second for a command that the page interrupts.
func (x *terminal) run(text string, shown shownOutput) result {
	x.enter(text, len(shown.lines) == 0)
	timeout, matched := time.After(commandTimeout), false
	for {
		r := x.read()
		r.missing = shown.firstMissing(r.output)
		if r.code != "" {
			return r
		}
		complete := len(shown.lines) > 0 && r.missing == ""
		if complete && shown.interrupted {
			r.running = true
			return r
		}
		if complete && !matched && !alwaysExits.MatchString(text) {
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

// alwaysExits matches the commands that are known to exit. On a busy machine they can need more
// than a second for that. The next command must not overtake them, and a new terminal would lack
// the variables and functions of this one.
var alwaysExits = regexp.MustCompile(`(^|\$\(|do )(aws|cat|sqs|sns) |--count |kcat |` +
	`triagemq (dead|job|message|policy|publish|queue|retries|schedule|stream|vhost) `)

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
