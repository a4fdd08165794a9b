package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
)

// selectFaults returns the faults that --faults names. The default is all faults. With --url, the
// default is only the custom faults that the user defined with --strike, because the user has not
// allowed anything else on their cluster.
func (o *runFlags) selectFaults() ([]nemesis.Fault, error) {
	hooks, err := o.customFaults()
	if err != nil {
		return nil, err
	}
	all := slices.Concat(hooks, nemesis.Faults())
	switch {
	case o.faults == "none":
		return nil, nil
	case o.faults == "" && o.url != "":
		return hooks, nil
	case o.faults == "":
		return all, nil
	}
	var chosen []nemesis.Fault
	for name := range strings.SplitSeq(o.faults, ",") {
		i := slices.IndexFunc(all, func(f nemesis.Fault) bool { return f.Name == name })
		if i < 0 {
			return nil, exit.UsageErrorf("--faults: unknown fault %q; run triagemq-chaos faults to list them", name)
		}
		switch part := all[i].Part; {
		case part != "" && o.url != "":
			return nil, exit.UsageErrorf("--faults: %s cannot be used with --url: it applies only to nodes that triagemq-chaos starts", name)
		case part != "" && !o.isEnabled(part):
			return nil, exit.UsageErrorf("--faults: %s needs --%s", name, part)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// isEnabled reports whether the flag is set that enables faults of a part of the nodes, such as
// "network".
func (o *runFlags) isEnabled(part string) bool {
	return map[string]bool{
		"network": o.network, "disks": o.disks != "", "clocks": o.clocks, "memory": o.memory || o.memoryLimit > 0,
		"earlier": o.earlier != "", "standby": o.standbys > 0,
	}[part]
}

// availableFaults returns the faults that can be injected into the cluster. It is an error if a
// fault named by --faults is unavailable, because the run would wrongly suggest that the cluster
// survived it.
func (o *runFlags) availableFaults(a *nemesis.Arena, faults []nemesis.Fault) ([]nemesis.Fault, error) {
	if o.faults == "" {
		return a.Usable(faults), nil
	}
	for _, f := range faults {
		if f.Available == nil {
			continue
		}
		if err := f.Available(a); err != nil {
			return nil, exit.UsageErrorf("--faults: %s is not available in this run: %w", f.Name, err)
		}
	}
	return faults, nil
}

// hooks is a flag.Value that collects the NAME=COMMAND pairs of --strike (commands that inject a
// custom fault) or --heal (commands that repair it).
type hooks []hook

type hook struct{ name, command string }

// String implements flag.Value.
func (h *hooks) String() string { return "" }

// Set implements flag.Value.
func (h *hooks) Set(text string) error {
	name, command, ok := strings.Cut(text, "=")
	if !ok || name == "" || command == "" || strings.ContainsAny(name, ", ") {
		return fmt.Errorf("want NAME=COMMAND")
	}
	*h = append(*h, hook{name, command})
	return nil
}

func (h hooks) command(name string) string {
	for _, k := range h {
		if k.name == name {
			return k.command
		}
	}
	return ""
}

// customFaults returns the faults that --strike and --heal define.
func (o *runFlags) customFaults() (faults []nemesis.Fault, err error) {
	for _, h := range o.heals {
		if o.strikes.command(h.name) == "" {
			return nil, exit.UsageErrorf("--heal %s: there is no --strike with that name", h.name)
		}
	}
	for _, s := range o.strikes {
		faults = append(faults, nemesis.HookFault(s.name, s.command, o.heals.command(s.name)))
	}
	return faults, nil
}
