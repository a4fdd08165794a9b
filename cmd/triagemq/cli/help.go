package cli

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/transport/text"
)

// helpWidth is the column at which help texts are wrapped, unless the terminal is narrower.
const helpWidth = 100

// helpColumns returns the column at which to wrap sentences that are written to w.
func helpColumns(w io.Writer) int { return min(cmp.Or(output.Width(w), helpWidth), helpWidth) }

// clientFlagNames is the set of connection flags. All commands share them, so help lists them
// separately after the command's own flags.
var clientFlagNames = map[string]bool{
	"url": true, "user": true, "password": true, "password-file": true, "token-file": true, "ca-file": true,
}

// wrapForTerminal escapes a sentence, and wraps it if w is a terminal that is too narrow for it.
func wrapForTerminal(w io.Writer, sentence string) string {
	sentence = text.Escape(sentence)
	if width := output.Width(w); width > 0 && utf8.RuneCountInString(sentence) >= width {
		return wrapText(sentence, width-1) // leaves room for the cursor
	}
	return sentence
}

func (c *Command) helpText() string {
	if c.Help != "" {
		return c.Help
	}
	return c.Summary
}

// fullText returns the help text with the details.
func (c *Command) fullText() string {
	if c.Details == "" {
		return c.helpText()
	}
	return asSentence(c.helpText()) + "\n\n" + c.Details
}

// printGroup lists the subcommands of a group by section, and the rare ones only if all is set.
func (in *Invocation) printGroup(w io.Writer, all bool) {
	c := in.Command
	fmt.Fprintf(w, "%s\n\nUsage: %s COMMAND\n", wrapText(asSentence(c.helpText()), helpColumns(w)), in.Path)
	listed := slices.DeleteFunc(slices.Clone(c.Commands), func(sub Command) bool { return sub.Rare && !all })
	in.printSections(w, listed)
	c.printExample(w)
	c.printDetails(w)
	fmt.Fprintf(w, "\nRun \"%s help COMMAND\" for details.\n", in.Path)
	if omitted := len(c.Commands) - len(listed); omitted > 0 {
		fmt.Fprintf(w, "Run \"%s\" to see %s.\n", in.fullListCommand(), output.Count(omitted, "more command"))
	}
	if c.Footer != "" {
		fmt.Fprintln(w, wrapText(c.Footer, helpColumns(w)))
	}
}

// fullListCommand returns the command line that lists all subcommands of a group.
func (in *Invocation) fullListCommand() string {
	if slices.ContainsFunc(in.Command.Commands, func(sub Command) bool { return sub.Rare }) {
		return in.Path + " help --all"
	}
	return in.Path + " help"
}

// printSections prints commands under their headings. The summaries of all sections are aligned.
func (in *Invocation) printSections(w io.Writer, commands []Command) {
	nameWidth := 0
	for _, sub := range commands {
		nameWidth = max(nameWidth, len(sub.Name))
	}
	var sections []string
	rows := map[string][][2]string{}
	for _, sub := range commands {
		if rows[sub.Section] == nil {
			sections = append(sections, sub.Section)
		}
		name := fmt.Sprintf("%-*s", nameWidth, sub.Name)
		if sub.Section == "" { // a list without sections is short enough to show arguments
			name = strings.TrimSpace(in.Path + " " + sub.Name + " " + sub.Args)
		}
		rows[sub.Section] = append(rows[sub.Section], [2]string{name, sub.Summary})
	}
	for _, section := range sections {
		fmt.Fprintf(w, "\n%s:\n", cmp.Or(section, "Commands"))
		printRows(w, rows[section])
	}
}

// PrintHelp writes the command's description, usage line, examples and flags to Stdout.
func (in *Invocation) PrintHelp(fs *flag.FlagSet) {
	if in.describe != nil {
		in.describe(fs)
		return
	}
	c, w := in.Command, in.Stdout
	fmt.Fprintf(w, "%s\n\nUsage: %s\n", wrapText(asSentence(c.helpText()), helpColumns(w)), strings.TrimSpace(in.Path+" "+c.Args))
	for _, sub := range c.Commands {
		fmt.Fprintf(w, "       %s\n", strings.TrimSpace(in.Path+" "+sub.Name+" "+sub.Args))
	}
	c.printExample(w)
	c.printDetails(w)
	own, connection := describeFlags(fs, in.client != nil)
	for _, group := range c.groupFlags(own) {
		printFlags(w, cmp.Or(group.Title, "Flags"), group.Flags)
	}
	printFlags(w, "Connection flags (also set by TRIAGEMQ_URL, TRIAGEMQ_CA_FILE and so on)", connection)
}

func printFlags(w io.Writer, heading string, list []FlagDescription) {
	if len(list) == 0 {
		return
	}
	var rows [][2]string
	for _, f := range list {
		usage := f.Usage
		if f.Letter != "" {
			usage += "; -" + f.Letter + " for short"
		}
		if f.Default != "" {
			usage += " (default " + f.Default + ")"
		}
		rows = append(rows, [2]string{"--" + strings.TrimSpace(f.Name+" "+f.Value), usage})
	}
	fmt.Fprintf(w, "\n%s:\n", heading)
	printRows(w, rows)
}

func (c *Command) printDetails(w io.Writer) {
	if c.Details != "" {
		fmt.Fprintf(w, "\n%s\n", wrapText(c.Details, helpColumns(w)))
	}
}

func (c *Command) printExample(w io.Writer) {
	if c.Example != "" {
		fmt.Fprintf(w, "\nExamples:\n  %s\n", strings.ReplaceAll(strings.TrimSpace(c.Example), "\n", "\n  "))
	}
}

// printRows prints a two-column list of names and wrapped descriptions. If a name is too long for
// its column, the description starts on the next line.
func printRows(w io.Writer, rows [][2]string) {
	const gap = 3
	width := helpColumns(w)
	nameWidthMax := width / 2
	column := 0
	for _, row := range rows {
		if n := utf8.RuneCountInString(row[0]); n <= nameWidthMax {
			column = max(column, n)
		}
	}
	for _, row := range rows {
		lines := strings.Split(wrapText(row[1], width-column-gap-2), "\n")
		first := lines[0]
		if utf8.RuneCountInString(row[0]) > column {
			fmt.Fprintf(w, "  %s\n", row[0])
			row[0] = ""
		}
		fmt.Fprintf(w, "  %-*s%s\n", column+gap, row[0], first)
		for _, line := range lines[1:] {
			fmt.Fprintf(w, "  %*s%s\n", column+gap, "", line)
		}
	}
}

// asSentence capitalizes text, and appends a period to a single line that lacks one.
func asSentence(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	text = strings.ToUpper(string(first)) + text[size:]
	if !strings.ContainsAny(text[len(text)-1:], ".:") && !strings.Contains(text, "\n") {
		text += "."
	}
	return text
}

// unbreakable matches a word, or a command in quotes that the user may want to paste.
var unbreakable = regexp.MustCompile(`"triagemq [^"]*"\S*|\S+`)

// wrapText wraps paragraphs at the given number of columns. It leaves lines that begin with a space
// unchanged.
func wrapText(text string, columns int) string {
	var out []string
	line := ""
	end := func() {
		if line != "" {
			out = append(out, line)
		}
		line = ""
	}
	for given := range strings.SplitSeq(text, "\n") {
		if given == "" || given[0] == ' ' {
			end()
			out = append(out, given)
			continue
		}
		for _, word := range unbreakable.FindAllString(given, -1) {
			switch {
			case line == "":
				line = word
			case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) <= columns:
				line += " " + word
			default:
				end()
				line = word
			}
		}
	}
	end()
	return strings.Join(out, "\n")
}
