// Package cli implements the command-line framework of the triagemq binary, and the commands that
// talk to a running cluster.
//
// Each top-level command, such as Queue or Cluster, is a function that returns a Command for the
// table in package main. The framework is in command.go (dispatch and flag parsing), aliases.go,
// help.go, description.go, completion.go and man.go. The larger parts of the commands are in
// packages under cmd/triagemq/internal: api is the management API client, amqpconn connects over
// AMQP, pipe implements publish and consume, and importer implements import-from.
//
// Commands use the management API and AMQP like any other client. The only part of the broker that
// they import is the backup format. A command writes its result to Stdout, either as a table or,
// with --json, as one JSON value. JSON fields are documented, and are never removed or renamed. All
// other output goes to Stderr.
//
// The package has no mutable state. The only goroutines that outlive a command are those that are
// blocked in a read of standard input. Start reading at Command and Main.
package cli

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/text"
)

// Command is a command or a group of commands. It has a Run function, subcommands, or both.
//
// Run must declare its flags and call Invocation.Parse before it does anything else, because help,
// man pages and completion discover the flags by calling Run with --help. Placeholders in Args,
// such as QUEUE, are completed if completion.go lists them.
type Command struct {
	Name    string // for example "status"
	Args    string // the rest of the usage line, for example "NODE [flags]"
	Summary string // one line
	// Help is the text for --help, and defaults to Summary. It is wrapped for display, except for
	// lines that begin with a space.
	Help    string
	Example string // shell command lines, which may have # comments
	// Details has the edge cases and the JSON fields. Help prints it after the examples.
	Details string
	// FlagGroups divides a long list of flags under headings. It is optional.
	FlagGroups []flags.Group

	Section  string // heading in the list of commands
	Rare     bool   // only "help --all" lists the command
	Footer   string // printed below the list of a group's commands
	Commands []Command
	Run      func(in *Invocation) error // nil for a group
}

// Invocation holds the arguments, streams and environment of one run of a command.
type Invocation struct {
	// Context is the parent context of the command. Signals do not cancel it. A command that needs
	// to clean up after a signal calls UntilInterrupted.
	Context context.Context
	Path    string   // the full command name, such as "triagemq cluster status"
	Args    []string // the arguments after Path
	Command *Command
	Stdin   io.Reader
	Stdout  io.Writer // Main wraps Stdout and Stderr to escape control characters
	Stderr  io.Writer
	Getenv  func(string) string

	commands *Command // the root of the command table
	root     *cobra.Command
	client   *api.Options        // the command's connection flags, or nil
	describe func(*flag.FlagSet) // if set, PrintHelp calls it instead of printing

	transport http.RoundTripper // see api.Options.Transport
}

// Main runs the subcommand of root that in.Args names. It prints any error and returns the exit
// code for the process.
func Main(root Command, in Invocation) int {
	in.Path, in.commands = root.Name, &root
	in.Stdout, in.Stderr = text.Writer{Raw: in.Stdout}, text.Writer{Raw: in.Stderr}
	use := forRunning
	if isCompletion(in.Args) {
		use = forCompleting
	}
	top := in.cobraCommand(&root, use)
	top.SetArgs(prepareArgs(top, &root, resolveAliases(&root, in.Args)))
	top.SetIn(in.Stdin)
	top.SetOut(in.Stdout)
	top.SetErr(in.Stderr)
	top.CompletionOptions.DisableDefaultCmd = true
	err := top.Execute()
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return exit.OK
	}
	if message := output.ErrorText(err); message != "" {
		fmt.Fprintf(in.Stderr, "%s: %s\n", root.Name, in.redact(message))
		if explanation := api.ExplainOutcome(err); explanation != "" {
			fmt.Fprintln(in.Stderr, explanation)
		}
		if page := manualReference.FindString(message); page != "" {
			fmt.Fprintf(in.Stderr, "To read that part of the manual, run: %s docs %s\n", root.Name, output.ShellWord(page))
		}
	}
	return exit.CodeOf(err)
}

// manualReference matches the form in which an error names a page of the manual.
var manualReference = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)

// treeUse says what a cobra command tree is built for. A tree for running a command has no flags,
// because discovering the flags of all commands takes longer than running most commands.
type treeUse int

const (
	forRunning treeUse = iota
	forCompleting
	forManPages
)

// cobraCommand builds the cobra command tree for c. Cobra parses flags only during shell
// completion. Otherwise Parse does, because package flag accepts long flags with one dash, which
// cobra would read as a group of single-letter flags.
func (in Invocation) cobraCommand(c *Command, use treeUse) *cobra.Command {
	in.Command = c
	cmd := &cobra.Command{
		Use: strings.TrimSpace(c.Name + " " + c.Args), Short: c.Summary, Long: c.fullText(), Example: c.Example,
		Args: cobra.ArbitraryArgs, DisableFlagParsing: use != forCompleting, SilenceErrors: true, SilenceUsage: true, DisableAutoGenTag: true,
	}
	if in.root == nil {
		in.root = cmd
	}
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		call := in
		call.Args = args
		if c.Run == nil {
			return call.runGroup()
		}
		return c.Run(&call)
	}
	if c.Run != nil && use != forRunning {
		in.addFlags(cmd, use)
	}
	for i := range c.Commands {
		sub := in
		sub.Path += " " + c.Commands[i].Name
		cmd.AddCommand(sub.cobraCommand(&c.Commands[i], use))
	}
	return cmd
}

// addFlags declares the flags of in.Command to cobra.
func (in Invocation) addFlags(cmd *cobra.Command, use treeUse) {
	given, client := in.declaredFlags()
	given.VisitAll(func(declared *flag.Flag) {
		f := pflag.PFlagFromGoFlag(declared)
		f.Shorthand = flagAliases[f.Name]
		// Backquotes mark the name of the value, which only PrintHelp uses.
		f.Usage = strings.ReplaceAll(f.Usage, "`", "")
		// Package pflag takes the current value as the default, and that may be a password.
		f.DefValue = declared.DefValue
		cmd.Flags().AddFlag(f)
	})
	if use == forCompleting { // Cobra stores completion functions globally, which leaks the tree.
		in.registerCompletions(cmd, given, client)
	}
}

// declaredFlags returns the flags of a command, which it discovers by running it with --help.
func (in Invocation) declaredFlags() (given *flag.FlagSet, client *api.Options) {
	given = in.Flags()
	in.Args = []string{"--help"}
	in.describe = func(fs *flag.FlagSet) { given = fs }
	_ = in.Command.Run(&in) // returns flag.ErrHelp
	return given, in.client
}

// prepareArgs adapts the arguments and the command tree for cobra. It rewrites "help a b" to "a b
// --help". It also removes the subcommands of the selected command, so that cobra cannot mistake a
// flag's value for one: "backup -to verify" must write a file named verify.
func prepareArgs(top *cobra.Command, c *Command, args []string) []string {
	args = append([]string{}, args...) // with nil, cobra would read os.Args
	cmd := top
	for i := 0; i < len(args); {
		if c.Run == nil && args[i] == "help" {
			args = append(slices.Delete(args, i, i+1), "--help")
			continue
		}
		next := slices.IndexFunc(c.Commands, func(sub Command) bool { return sub.Name == args[i] })
		if next < 0 {
			break
		}
		c = &c.Commands[next]
		cmd = cmd.Commands()[slices.IndexFunc(cmd.Commands(), func(sub *cobra.Command) bool { return sub.Name() == c.Name })]
		i++
	}
	if c.Run != nil {
		cmd.RemoveCommand(cmd.Commands()...)
	}
	return args
}

// runGroup handles a group that is called without a known subcommand. It prints help or returns a
// usage error.
func (in *Invocation) runGroup() error {
	if len(in.Args) == 0 {
		in.printGroup(in.Stderr, false)
		return &exit.Error{Code: exit.Usage}
	}
	word := in.Args[0]
	if isHelp(word) || isAll(word) && slices.ContainsFunc(in.Args, isHelp) {
		in.printGroup(in.Stdout, slices.ContainsFunc(in.Args, isAll))
		return nil
	}
	if strings.HasPrefix(word, "-") {
		name, _, _ := strings.Cut(word, "=") // the value may be a password
		return exit.UsageErrorf("flag %s must come after the command. Usage: %s COMMAND [flags]", name, in.Path)
	}
	if hint := in.commandHint(word); hint != "" {
		return exit.UsageErrorf("unknown command %q. %s", word, hint)
	}
	suggestion := didYouMean(in.Command.similarCommands(in.Args))
	return exit.UsageErrorf("unknown command %q%s. Run \"%s\" to list the commands", word, suggestion, in.fullListCommand())
}

func isHelp(word string) bool { return word == "--help" || word == "-help" || word == "-h" }

func isAll(word string) bool { return word == "--all" || word == "-all" || word == "-a" }

// Flags returns an empty flag set for the command, to be passed to Parse.
func (in *Invocation) Flags() *flag.FlagSet {
	fs := flag.NewFlagSet(in.Path, flag.ContinueOnError)
	fs.SetOutput(io.Discard) // Parse returns the error, and Main prints it
	return fs
}

// Parse parses flags and positional arguments in any order, and returns the positional arguments.
// There must be between minArgs and maxArgs of them, and none may be empty. Flags that the usage
// line shows without brackets are required.
//
// For --help, Parse prints the command's help and returns flag.ErrHelp, which Main treats as
// success.
func (in *Invocation) Parse(fs *flag.FlagSet, minArgs, maxArgs int) ([]string, error) {
	var words []string
	given := flags.Explained(fs)
	for name, letter := range flagAliases {
		if f := given.Lookup(name); f != nil {
			given.Var(f.Value, letter, f.Usage)
		}
	}
	for rest := in.Args; ; {
		err := given.Parse(rest)
		if errors.Is(err, flag.ErrHelp) {
			in.PrintHelp(fs)
			return nil, err
		}
		if err != nil {
			reason := explainFlagError(fs, err)
			if !strings.HasSuffix(reason, "?") {
				reason += "."
			}
			return nil, exit.UsageErrorf("%s Run \"%s --help\" to list the flags", reason, in.Path)
		}
		if given.NArg() == 0 {
			break
		}
		if read := len(rest) - given.NArg(); read > 0 && rest[read-1] == "--" {
			words = append(words, given.Args()...)
			break
		}
		words, rest = append(words, given.Arg(0)), given.Args()[1:]
	}
	switch {
	case len(words) < minArgs:
		return nil, exit.UsageErrorf("%s is missing; usage: %s %s", strings.Fields(in.Command.Args)[len(words)], in.Path, in.Command.Args)
	case len(words) > maxArgs:
		return nil, exit.UsageErrorf("unexpected argument %q; usage: %s %s", words[maxArgs], in.Path, in.Command.Args)
	case slices.Contains(words, ""): // usually an unset variable in a script
		return nil, exit.UsageErrorf("an argument is empty; usage: %s %s", in.Path, in.Command.Args)
	}
	return words, in.checkRequired(fs, given)
}

// explainFlagError rewords an error of package flag, and suggests flags in place of an unknown one.
func explainFlagError(fs *flag.FlagSet, err error) string {
	message := flagErrors.Replace(err.Error())
	if name, unknown := strings.CutPrefix(message, "unknown flag --"); unknown {
		message += didYouMean(similarFlags(fs, name))
	}
	return oneLetterFlag.ReplaceAllString(message, "$1")
}

var oneLetterFlag = regexp.MustCompile(`-(-[a-zA-Z](?:$|[: ]))`)

// flagErrors rewords the errors of package flag, which writes flags with one dash.
var flagErrors = strings.NewReplacer(
	"flag provided but not defined: -", "unknown flag --",
	"flag needs an argument: -", "missing value for --",
	`" for flag -`, `" for --`,
	`" for -`, `" for --`,
)

var optionalArgs = regexp.MustCompile(`\[[^]]*\]`)

// checkRequired returns an error if a flag that the usage line shows without brackets has no value.
// A default value, for example from the environment, is sufficient.
func (in *Invocation) checkRequired(fs, given *flag.FlagSet) error {
	set := map[string]bool{}
	given.Visit(func(f *flag.Flag) { set[f.Name] = true })
	usage := strings.Fields(optionalArgs.ReplaceAllString(in.Command.Args, ""))
	for i, word := range usage {
		name, isFlag := strings.CutPrefix(word, "--")
		f := fs.Lookup(name)
		if !isFlag || f == nil {
			continue
		}
		text, isText := f.Value.(flag.Getter) // other flag types reject an empty value themselves
		if set[name] && (!isText || text.Get() != "") || !set[name] && f.Value.String() != "" {
			continue
		}
		return exit.UsageErrorf("%s is missing; usage: %s %s", strings.Join(usage[i:min(i+2, len(usage))], " "), in.Path, in.Command.Args)
	}
	return nil
}

// redact hides the passwords of all URLs in the arguments and the environment. An error message may
// quote any argument, for example one that was given to the wrong flag.
func (in *Invocation) redact(message string) string {
	for _, value := range slices.Concat(in.Args, []string{in.Getenv("TRIAGEMQ_URL"), in.Getenv("TRIAGEMQ_AMQP")}) {
		if strings.Contains(value, "://") {
			message = output.Redact(message, value)
		}
	}
	return message
}

// warn prints a warning on standard error.
func (in *Invocation) warn(text string) { output.Printf(in.Stderr, "Warning: %s\n", text) }

// UntilInterrupted returns a context that is canceled by the first Ctrl-C or SIGTERM, so that the
// command can clean up. A second signal ends the process at once.
func (in *Invocation) UntilInterrupted() (ctx context.Context, stop context.CancelFunc) {
	ctx, stop = signal.NotifyContext(in.Context, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// confirm asks a yes-or-no question, and returns an error unless the answer is yes. It does not ask
// if yes is set or standard input is not a terminal.
func (in *Invocation) confirm(yes bool, question string) error {
	if yes || !output.IsTerminal(in.Stdin) {
		return nil
	}
	fmt.Fprint(in.Stderr, wrapForTerminal(in.Stderr, question+" [y/N]")+" ")
	line, _ := bufio.NewReader(in.Stdin).ReadString('\n')
	if word := strings.ToLower(strings.TrimSpace(line)); word == "y" || word == "yes" {
		return nil
	}
	return errors.New("canceled; nothing was changed")
}
