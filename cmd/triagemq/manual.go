package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/triagemq/triagemq"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/transport/http/page"
	"github.com/triagemq/triagemq/transport/manual"
)

// manualHandler returns the handler with which a node serves the manual. Package node does not
// create it, so that the brokers in users' tests do not include the manual.
func manualHandler() http.Handler { return manual.NewHandler(triagemq.Manual(), page.FilesPath()) }

func docsCommand() cli.Command {
	return cli.Command{
		Name: "docs", Args: "[WORDS... | PAGE]", Summary: "search or print the manual",
		Help: "Searches the manual for a question or a few words, or prints one page or section as Markdown. " +
			"Without arguments, it prints the contents. The manual is part of this program, so you need no " +
			"cluster and no network. Every node also serves it at /docs/ on its management port.\n\n" +
			"The exit code is 1 if nothing matches.",
		Example: `triagemq docs run a job in ten minutes
triagemq docs jobs/retries
triagemq docs docs/reference/findings.md#no_consumer   # as a finding or an error names it`,
		Run: runDocs,
	}
}

// docsWordsMax is more than a search reads.
const docsWordsMax = 1000

// resultsShown is the number of search results that fit on a terminal.
const resultsShown = 5

func runDocs(in *cli.Invocation) error {
	words, err := in.Parse(in.Flags(), 0, docsWordsMax)
	if err != nil {
		return err
	}
	m, err := manual.Open(triagemq.Manual())
	if err != nil {
		return err
	}
	query := strings.Join(words, " ")
	source, isPage, err := m.Markdown(query)
	if err != nil {
		return err
	}
	if isPage {
		_, err = io.WriteString(in.Stdout, source)
		return err
	}
	results := m.Search(query)
	if len(results) == 0 {
		problem := fmt.Errorf("nothing in the manual matches %q. Run \"%s\" to list the pages", query, in.Path)
		return &exit.Error{Code: exit.Failed, Err: problem}
	}
	for i, r := range results[:min(len(results), resultsShown)] {
		if i > 0 {
			fmt.Fprintln(in.Stdout)
		}
		printResult(in, r)
	}
	return nil
}

// printResult prints a search result with the command that shows all of it.
func printResult(in *cli.Invocation, r manual.Result) {
	title := r.Title
	if r.Heading != "" {
		title += " > " + r.Heading
	}
	var excerpt strings.Builder
	for _, span := range r.Excerpt {
		excerpt.WriteString(span.Text)
	}
	fmt.Fprintln(in.Stdout, title)
	if excerpt.Len() > 0 {
		output.PrintIndented(in.Stdout, "  ", "  ", excerpt.String())
	}
	fmt.Fprintf(in.Stdout, "  $ %s %s\n", in.Path, output.ShellWord(r.Reference()))
}
