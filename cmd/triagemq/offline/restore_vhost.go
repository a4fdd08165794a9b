package offline

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/suggest"
	"github.com/triagemq/triagemq/fsm"
)

// onlyVHost is the flag --only-vhost, with what restore has learned about that virtual host.
type onlyVHost struct {
	name   string     // empty if the whole backup is restored
	before *inventory // of the backup; nil if an interrupted restore had already read it

	lockedMillis int64     // when it was locked in the old cluster, or 0 if it was not
	takenAt      time.Time // the backup is complete up to this time
	mayBeStale   bool
}

func onlyVHostFlag(fs *flag.FlagSet) *onlyVHost {
	only := new(onlyVHost)
	fs.Func("only-vhost", "restore only the virtual host with this `name`, and lock it", func(value string) error {
		// An unset variable in a script must not restore the data of all tenants.
		if value == "" {
			return errors.New("expected the name of a virtual host")
		}
		if only.name != "" {
			return errors.New("a new cluster gets only one virtual host, so give this flag once")
		}
		only.name = value
		return nil
	})
	return only
}

// part returns the value for refound.Config.Part.
func (o *onlyVHost) part() string {
	if o.name == "" {
		return ""
	}
	return fmt.Sprintf("virtual host %q", o.name)
}

// examine checks that a backup has the virtual host, and notes what the report needs.
func (o *onlyVHost) examine(s *fsm.State, header backup.Header) error {
	o.before = inventoryOf(s, o.name)
	v, ok := s.VHost(o.name)
	if !ok {
		return &refound.WrongRequestError{Err: noSuchVHost(o.name, o.before.VHosts)}
	}
	o.lockedMillis, o.takenAt, o.mayBeStale = v.LockedMillis, header.Created, header.MayBeStale
	if header.MayBeStale {
		o.takenAt = header.StateTime
	}
	return nil
}

func noSuchVHost(name string, known []string) error {
	reason := fmt.Sprintf("--only-vhost: the backup has no virtual host %q", name)
	if hint := suggest.DidYouMean(name, known); hint != "" {
		return exit.UsageErrorf("%s%s", reason, hint)
	}
	return exit.UsageErrorf("%s; it has %s", reason, listNames(known))
}

// inventory lists the things that --only-vhost may keep or leave out. No list is nil, so that each
// is an array in JSON.
type inventory struct {
	VHosts           []string `json:"vhosts"`
	Users            []string `json:"users"`
	GlobalParameters []string `json:"global_parameters"`
	AuditEntries     int      `json:"audit_entries"`

	queues []string // of the one virtual host
	level  uint32
}

// inventoryOf returns the inventory of a state, with sorted lists.
func inventoryOf(s *fsm.State, vhost string) *inventory {
	all := &inventory{
		VHosts: namesOf(s.VHosts(), func(v fsm.VHostView) string { return v.Name }),
		Users:  namesOf(s.Users(), func(u fsm.UserView) string { return u.Name }),
		queues: namesOf(s.Queues(vhost), func(q fsm.QueueView) string { return q.Name }),
		level:  s.FeatureLevel(),
	}
	all.GlobalParameters = namesOf(s.GlobalParameters(), func(p fsm.ParameterView) string { return p.Name })
	all.GlobalParameters = slices.DeleteFunc(all.GlobalParameters, func(name string) bool {
		return strings.HasPrefix(name, fsm.LoadedMarkerPrefix)
	})
	s.Acts(0, func(*fsm.ActView) bool {
		all.AuditEntries++
		return true
	})
	return all
}

// without returns the things that kept lacks.
func (all *inventory) without(kept *inventory) *inventory {
	return &inventory{
		VHosts:           difference(all.VHosts, kept.VHosts),
		Users:            difference(all.Users, kept.Users),
		GlobalParameters: difference(all.GlobalParameters, kept.GlobalParameters),
		AuditEntries:     all.AuditEntries - kept.AuditEntries,
		queues:           difference(all.queues, kept.queues),
	}
}

func namesOf[T any](views []T, name func(T) string) []string {
	names := make([]string, len(views))
	for i, v := range views {
		names[i] = name(v)
	}
	return names
}

// difference returns the names that the sorted list kept lacks.
func difference(names, kept []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, isKept := slices.BinarySearch(kept, name)
		return isKept
	})
}

// listedNamesMax limits a list of names in a text. The output of --json is complete.
const listedNamesMax = 20

func listNames(names []string) string {
	switch {
	case len(names) == 0:
		return "none"
	case len(names) > listedNamesMax:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:listedNamesMax], ", "), len(names)-listedNamesMax)
	}
	return strings.Join(names, ", ")
}
