// Runner runs the suites of package suites, and reports every failure with the command that repeats
// it. It never retries a test. Start it through .ci/suites, which sets the compiler flags.
//
// It runs one child process at a time. Ctrl-C reaches both, and the runner exits once the child has
// cleaned up. A nightly run saves its progress as tests pass, so it can also be killed.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/triagemq/triagemq/testing/suites"
)

const usage = `Usage: .ci/suites COMMAND [flags] [NAME...]

A NAME is a suite or a group of suites. Add -h to a command to see its flags.

  list      List all suites and their groups.
  run       Run the named suites.
  nightly   Run the nightly suites that have not passed at this commit, and record the results.
  status    Show those records, and fail unless every nightly suite has passed at this commit.
  stress    Repeat the changed tests beside busy loops.
  report    Summarize the results that "run -journal FILE" has collected.`

func main() {
	if err := dispatch(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func dispatch(args []string) error {
	commands := map[string]func(*runner, *flag.FlagSet, []string) error{
		"list": listCommand, "run": runCommand, "nightly": nightlyCommand,
		"status": statusCommand, "stress": stressCommand, "report": reportCommand,
	}
	if len(args) == 0 || commands[args[0]] == nil {
		return fmt.Errorf("missing or unknown command\n\n%s", usage)
	}
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	r := newRunner(root, os.Stdout)
	return commands[args[0]](r, flag.NewFlagSet(args[0], flag.ExitOnError), args[1:])
}

func listCommand(r *runner, flags *flag.FlagSet, args []string) error {
	chosen, err := parseSuites(flags, args, suites.All())
	if err != nil {
		return err
	}
	fmt.Fprintf(r.out, "%-12s %s\n", "GROUP", "SUITE")
	for _, s := range chosen {
		fmt.Fprintf(r.out, "%-12s %s\n", s.Group, s.Name)
	}
	return nil
}

func runCommand(r *runner, flags *flag.FlagSet, args []string) error {
	var o options
	flags.StringVar(&o.dir, "package", "", "run only the tests of the package in this `directory`")
	flags.StringVar(&o.test, "test", "", "run only the test or subtest with this `name`")
	flags.Uint64Var(&o.seed, "seed", 0, "the `seed` of randomized tests (default: a fixed or a new one, depending on the suite)")
	flags.BoolVar(&o.verbose, "v", false, "print the output of all tests")
	testFlags := flags.String("flags", "", "further `flags` for go test, separated by spaces")
	journal := flags.String("journal", "", "append the results to this `file` instead of summarizing them")
	chosen, err := parseSuites(flags, args, suites.All())
	if err != nil {
		return err
	}
	if len(splitNames(flags.Args()...)) == 0 {
		return errors.New("name the suites to run; .ci/suites list shows them")
	}
	o.flags = strings.Fields(*testFlags)
	var results []result
	for _, s := range chosen {
		results = append(results, r.run(s, o))
	}
	if *journal != "" {
		return errors.Join(appendToJournal(*journal, results), verdict(results))
	}
	return summarize(r.out, results)
}

func reportCommand(r *runner, flags *flag.FlagSet, args []string) error {
	journal := flags.String("journal", "", "the `file` with the results")
	if err := parseFlagsOnly(flags, args); err != nil {
		return err
	}
	results, err := readJournal(*journal)
	if err != nil {
		return err
	}
	return summarize(r.out, results)
}

func nightlyCommand(r *runner, flags *flag.FlagSet, args []string) error {
	again := flags.Bool("again", false, "also run the suites that have passed at this commit")
	chosen, err := parseSuites(flags, args, suites.Nightly())
	if err != nil {
		return err
	}
	return r.nightly(chosen, *again)
}

func statusCommand(r *runner, flags *flag.FlagSet, args []string) error {
	if err := parseFlagsOnly(flags, args); err != nil {
		return err
	}
	return r.status(suites.Nightly())
}

func stressCommand(r *runner, flags *flag.FlagSet, args []string) error {
	base := flags.String("base", "HEAD", "repeat the tests that have changed since this `commit`")
	pattern := flags.String("tests", "", "repeat the tests that match this `regexp` instead")
	count := flags.Int("count", 20, "how often to run each test")
	if err := parseFlagsOnly(flags, args); err != nil {
		return err
	}
	tests, err := r.testsToStress(*base, *pattern)
	if err != nil {
		return err
	}
	return r.stress(append(suites.CI(), suites.Nightly()...), tests, *count)
}

// parseSuites parses the flags, and returns the suites that the other arguments select.
func parseSuites(flags *flag.FlagSet, args []string, all []suites.Suite) ([]suites.Suite, error) {
	skip := flags.String("skip", "", "the `names` to leave out, separated by commas")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	return suites.Select(all, splitNames(flags.Args()...), splitNames(*skip))
}

func splitNames(lists ...string) []string {
	return strings.Fields(strings.ReplaceAll(strings.Join(lists, " "), ",", " "))
}

func parseFlagsOnly(flags *flag.FlagSet, args []string) error {
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("%s takes only flags, but got %q", flags.Name(), flags.Arg(0))
	}
	return nil
}
