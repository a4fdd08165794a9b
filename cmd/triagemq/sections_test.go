package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
)

// listedCommands runs a request for help, and returns its output and the commands that it lists.
func listedCommands(t *testing.T, line string) (help string, names []string) {
	t.Helper()
	code, help, stderr := runLine(t, line)
	if code != exit.OK {
		t.Fatalf("triagemq %s: exit code %d: %s", line, code, stderr)
	}
	for _, found := range regexp.MustCompile(`(?m)^  ([a-z-]+)   `).FindAllStringSubmatch(help, -1) {
		names = append(names, found[1])
	}
	return help, names
}

func TestHelpLeadsWithJobs(t *testing.T) {
	help, names := listedCommands(t, "--help")
	if first, _, _ := strings.Cut(help, "\n"); !strings.Contains(first, "background jobs") {
		t.Errorf("the first line is %q, want it to mention background jobs", first)
	}
	if len(names) < 20 || len(names) > 27 || names[0] != "job" {
		t.Errorf("help lists %d commands, want about 25 that begin with job: %v", len(names), names)
	}
	for _, pointer := range []string{`"triagemq help --all" to see`, `"triagemq docs WORDS"`, "/docs/"} {
		if !strings.Contains(help, pointer) {
			t.Errorf("help lacks %s:\n%s", pointer, help)
		}
	}
}

func TestHelpAllListsEveryCommand(t *testing.T) {
	var want []string
	for _, c := range commands().Commands {
		want = append(want, c.Name)
		if c.Section == "" {
			t.Errorf("add %s to helpSections", c.Name)
		}
	}
	for _, line := range []string{"help --all", "--help --all", "--all -h", "help -a", "help -all"} {
		help, names := listedCommands(t, line)
		if !slices.Equal(names, want) || strings.Contains(help, "more command") {
			t.Errorf("triagemq %s lists %v, want %v and no hint at more:\n%s", line, names, want, help)
		}
	}
	for line, want := range map[string]string{
		"nonsense":    `Run "triagemq help --all" to list the commands`,
		"qeue --help": "(did you mean queue?)",
		"--all":       "flag --all must come after the command",
	} {
		if code, _, stderr := runLine(t, line); code != exit.Usage || !strings.Contains(stderr, want) {
			t.Errorf("triagemq %s: exit code %d, stderr %q; want a usage error with %q", line, code, stderr, want)
		}
	}
}

func TestLongListsOfFlagsAreGrouped(t *testing.T) {
	for _, d := range cli.Describe(commands()) {
		for i, declared := range d.Command.FlagGroups {
			if len(d.Flags[i].Flags) != len(declared.Names) {
				t.Errorf("%s: the group %s names a flag that does not exist, or names one twice", d.Path, declared.Title)
			}
		}
		if groups := len(d.Command.FlagGroups); groups > 0 && len(d.Flags) > groups {
			t.Errorf("%s: these flags are in no group: %v", d.Path, d.Flags[groups].Flags)
		}
	}
	for line, want := range map[string]string{
		"server --help": "\nBackups:\n  --backup-to URL",
		"dev --help":    "\nPorts:\n  --amqp-port port",
	} {
		if _, help, _ := runLine(t, line); !strings.Contains(help, want) || strings.Contains(help, "Flags:") {
			t.Errorf("triagemq %s lacks %q, or has a list without a topic:\n%s", line, want, help)
		}
	}
}

func TestHelpHasTheDetails(t *testing.T) {
	for line, want := range map[string]string{"cluster remove --help": "leader_before", "standby --help": "administrator tag"} {
		if _, help, _ := runLine(t, line); !strings.Contains(strings.Join(strings.Fields(help), " "), want) {
			t.Errorf("triagemq %s lacks %q:\n%s", line, want, help)
		}
	}
}

func TestACommandWithoutASectionIsKept(t *testing.T) {
	got := inSections([]cli.Command{{Name: "new"}, {Name: "job"}})
	if len(got) != 2 || got[0].Section != "Jobs" || got[1].Name != "new" || got[1].Rare {
		t.Errorf("inSections() = %+v, want job in its section, and then the new command", got)
	}
}

func TestHelpHasNoEmptyParts(t *testing.T) {
	if _, help, _ := runLine(t, "version --help"); help != "Print the version.\n\nUsage: triagemq version\n" {
		t.Errorf("triagemq version --help prints %q, want only the summary and the usage line", help)
	}
	for _, d := range cli.Describe(commands()) {
		if strings.HasSuffix(d.Text, "\n") {
			t.Errorf("the text of %s ends with an empty paragraph", d.Path)
		}
	}
}
