package cli

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// limitCommand returns the limit command of users or virtual hosts. Both have the limit
// max-connections and one other. The limits of a virtual host also include its quotas.
func limitCommand(noun, placeholder, other string, quotas ...string) Command {
	owner := strings.ToLower(placeholder)
	l := limitKind{noun: noun, resource: owner + "-limits", other: other, quotas: quotas}
	args := placeholder + " max-connections|" + other
	columns := []column{
		{placeholder, owner}, {"MAX-CONNECTIONS", "value.max-connections"}, {strings.ToUpper(other), "value." + other},
	}
	for _, name := range quotas {
		columns = append(columns, column{strings.ToUpper(name), "value." + name})
	}
	return Command{
		Name: "limit", Args: "COMMAND", Summary: "list, set and clear the limits of " + noun + "s",
		Commands: []Command{
			listCommand(l.resource, "list the limits that are set", false, columns...),
			{Name: "set", Args: args + " NUMBER [flags]", Summary: "set a limit of a " + noun, Run: l.set,
				Help:    "Sets a limit of a " + noun + ". The limit applies to the whole cluster. Setting it does not close or delete anything.",
				Example: fmt.Sprintf("triagemq %s limit set shop %s 100", owner, other)},
			{Name: "clear", Args: args + " [flags]", Summary: "remove a limit of a " + noun, Run: l.clear},
		},
	}
}

// limitKind describes the limits of either users or virtual hosts.
type limitKind struct {
	noun, resource, other string
	quotas                []string
}

// open parses the arguments, of which the second is the name of a limit.
func (l limitKind) open(cmd *apiCommand, argCount int) ([]string, error) {
	words, err := cmd.open(argCount)
	if err != nil {
		return nil, err
	}
	// The API ignores most unknown names when it clears a limit.
	name := words[1]
	if name == "max-connections" || name == l.other || slices.Contains(l.quotas, name) {
		return words, nil
	}
	expected := "max-connections or " + l.other
	if len(l.quotas) > 0 {
		expected += ", or one of the quotas " + quotaChoices
	}
	return nil, exit.UsageErrorf("unknown limit %q: expected %s", name, expected)
}

func (l limitKind) set(in *Invocation) error {
	cmd := in.newAPICommand()
	var yes bool
	if len(l.quotas) > 0 {
		addYesFlag(cmd.fs, &yes)
	}
	words, err := l.open(cmd, 3)
	if err != nil {
		return err
	}
	if slices.Contains(l.quotas, words[1]) {
		return cmd.putQuota(words[0], words[1], words[2], yes)
	}
	n, err := strconv.ParseUint(words[2], 10, 31)
	if err != nil {
		return exit.UsageErrorf("invalid value %q for %s: expected a whole number that is not negative", words[2], words[1])
	}
	return cmd.do(http.MethodPut, api.Path(l.resource, words[0], words[1]), map[string]uint64{"value": n}, resultTexts{
		done: fmt.Sprintf("Set %s of %s %s to %d.", words[1], l.noun, words[0], n), missing: doesNotExist(l.noun, words[0], ""),
	})
}

func (l limitKind) clear(in *Invocation) error {
	cmd := in.newAPICommand()
	words, err := l.open(cmd, 2)
	if err != nil {
		return err
	}
	return cmd.do(http.MethodDelete, api.Path(l.resource, words[0], words[1]), nil, resultTexts{
		done: fmt.Sprintf("Cleared %s of %s %s.", words[1], l.noun, words[0]), missing: doesNotExist(l.noun, words[0], ""),
	})
}
