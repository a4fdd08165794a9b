package cli

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// ManCommand returns the man command, which generates the manual pages.
func ManCommand() Command {
	return Command{
		Name: "man", Args: "DIR", Summary: "generate man pages for all commands", Run: writeManPages,
		Help: "Writes a man page for each command to DIR, and creates DIR if necessary. If SOURCE_DATE_EPOCH is set, " +
			"it provides the date of the pages.",
		Example: "triagemq man ~/.local/share/man/man1 && man triagemq-queue-list",
	}
}

func writeManPages(in *Invocation) error {
	words, err := in.Parse(in.Flags(), 1, 1)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(words[0], 0o755); err != nil {
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
		return exit.UsageErrorf("cannot create the directory %s: %w", words[0], err)
	}
	top := *in
	top.Path, top.root = in.commands.Name, nil
	tree := top.cobraCommand(in.commands, forManPages)
	formatForMan(tree)
	return doc.GenManTree(tree, &doc.GenManHeader{Section: "1", Source: "TriageMQ", Manual: "TriageMQ"}, words[0])
}

// formatForMan converts the help texts to the Markdown from which cobra generates man pages.
// Examples within a text need a deeper indent there.
func formatForMan(cmd *cobra.Command) {
	cmd.Long = strings.ReplaceAll(asSentence(cmd.Long), "\n  ", "\n    ")
	for _, sub := range cmd.Commands() {
		formatForMan(sub)
	}
}
