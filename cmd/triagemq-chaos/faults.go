package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
)

// chosen are the faults that the flags name. Where they name none, these are all that there are; on a cluster of the user's the commands alone, as nobody has asked for more.
func (o *runFlags) chosen() ([]nemesis.Fault, error) {
	hooks, err := o.hooks()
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
			return nil, cli.UsageErrorf("--faults: there is no %q; triagemq-chaos faults lists them", name)
		}
		switch part := all[i].Part; {
		case part != "" && o.url != "":
			return nil, cli.UsageErrorf("--faults: %s is for nodes that this program starts, not for those of --url", name)
		case part != "" && !o.equipped(part):
			return nil, cli.UsageErrorf("--faults: %s needs --%s", name, part)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// equipped tells whether the flag was given that lets a part of the nodes be broken.
func (o *runFlags) equipped(part string) bool {
	return map[string]bool{"network": o.network, "disks": o.disks != "", "clocks": o.clocks, "memory": o.memory || o.memoryLimit > 0, "earlier": o.earlier != ""}[part]
}

// usable are the faults that can be carried out. One that was named and cannot is a mistake: a run without it would look as if the cluster had stood it.
func (o *runFlags) usable(a *nemesis.Arena, faults []nemesis.Fault) ([]nemesis.Fault, error) {
	if o.faults == "" {
		return a.Usable(faults), nil
	}
	for _, f := range faults {
		if f.Available == nil {
			continue
		}
		if err := f.Available(a); err != nil {
			return nil, cli.UsageErrorf("--faults: %s cannot be done here: %w", f.Name, err)
		}
	}
	return faults, nil
}

// hooks are the values of --strike and --heal: commands by the name of their fault.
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

func (h hooks) named(name string) string {
	for _, k := range h {
		if k.name == name {
			return k.command
		}
	}
	return ""
}

// hooks are the faults that the user made.
func (o *runFlags) hooks() (faults []nemesis.Fault, err error) {
	for _, h := range o.heals {
		if o.strikes.named(h.name) == "" {
			return nil, cli.UsageErrorf("--heal %s: there is no --strike of that name", h.name)
		}
	}
	for _, s := range o.strikes {
		faults = append(faults, nemesis.HookFault(s.name, s.command, o.heals.named(s.name)))
	}
	return faults, nil
}
