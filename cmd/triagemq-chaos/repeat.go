package main

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
)

// repeatCommand returns a command line that repeats this run, with its seed, its rate and its
// faults made explicit.
func (o *runFlags) repeatCommand(in *cli.Invocation, faults []nemesis.Fault) string {
	words := []string{in.Path}
	for _, a := range in.Args {
		a = o.withoutPassword(a)
		if strings.ContainsAny(a, " $\"'&|;<>()*") {
			a = "'" + strings.ReplaceAll(a, "'", `'\''`) + "'"
		}
		words = append(words, a)
	}
	names := make([]string, len(faults))
	for i, f := range faults {
		names[i] = f.Name
	}
	if o.faults == "" && len(names) > 0 {
		words = append(words, "--faults="+strings.Join(names, ","))
	}
	if !o.hasRate {
		words = append(words, fmt.Sprintf("--rate=%d", o.rate))
	}
	if !strings.Contains(strings.Join(in.Args, " "), "-seed") {
		words = append(words, fmt.Sprintf("--seed=%d", o.seed))
	}
	return strings.Join(words, " ")
}

// withoutPassword hides the password of --url in an argument, because reports are shared. A user
// who repeats the run must insert it again.
func (o *runFlags) withoutPassword(argument string) string {
	u, err := url.Parse(o.url)
	if err != nil || o.url == "" {
		return argument
	}
	return strings.ReplaceAll(argument, o.url, u.Redacted())
}
