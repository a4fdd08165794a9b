package fsm

import (
	"bytes"
	"iter"
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/attribute"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// SettingsTrial is a copy of everything that decides the effective arguments of a virtual host's
// queues. Changes of policies, defaults and overrides can be tried on it without effect. It stays
// valid while the state changes, so that a trial does not block Apply. It is not safe for
// concurrent use.
//
// A queue is identified by its index, which is the same in all clones of a trial.
type SettingsTrial struct {
	level  uint32
	vhost  vhost           // has only a name, policies and defaults
	queues []trialQueue    // shared with clones
	index  map[string]int  // of the queues by name; nil until it is needed
	varied []trialSettings // one for each queue
}

// trialQueue holds the parts of a queue that a trial does not change.
type trialQueue struct {
	Backlog
	target     policyTargets
	arguments  []byte
	attributes attribute.Set
}

type trialSettings struct {
	policyState
	overrides []byte
}

// Backlog says what a queue holds, and so what a change of its settings can remove.
type Backlog struct {
	Queue                     string
	Ready, Delayed, Consumers int
	Bytes                     int64 // of the ready messages
	RetentionMillis           int64 // its SQS retention period, or 0
	OnlyDelays                bool  // it appears to be a delay queue, in which no job fails
}

// Backlog returns the backlog of a queue, or the zero value if the queue does not exist.
func (s *State) Backlog(name ObjectName) Backlog {
	if q := s.findQueue(name); q != nil {
		return backlogOf(q)
	}
	return Backlog{}
}

func backlogOf(q *queue) Backlog {
	return Backlog{
		Queue: q.name, Ready: q.ready(), Delayed: q.delayed(), Consumers: len(q.consumers), Bytes: q.bytes(),
		RetentionMillis: q.attributes.RetentionMillis, OnlyDelays: q.args.MessageTTL != noTTL && q.onlyDelays(),
	}
}

// SettingsTrial returns a trial with the current settings. It omits the system queues, to which no
// setting applies, and has no queues if the virtual host does not exist.
func (s *State) SettingsTrial(name string) *SettingsTrial {
	t := &SettingsTrial{level: s.env.Level, vhost: vhost{name: name}}
	v := s.vhosts[name]
	if v == nil {
		return t
	}
	t.copySettings(v)
	t.queues, t.varied = make([]trialQueue, 0, len(v.queues)), make([]trialSettings, 0, len(v.queues))
	//fsm:unordered the indexes of a trial have no meaning
	for _, q := range v.queues {
		if q.isSystem() {
			continue
		}
		t.queues = append(t.queues, trialQueue{backlogOf(q), q.policyTarget(), q.arguments, q.attributes})
		t.varied = append(t.varied, trialSettings{q.policyState, q.overrides})
	}
	return t
}

func (t *SettingsTrial) copySettings(from *vhost) {
	t.vhost.defaults = from.defaults
	for kind, ranked := range from.policies {
		t.vhost.policies[kind] = slices.Clone(ranked)
	}
}

// Clone returns a trial that can be changed independently.
func (t *SettingsTrial) Clone() *SettingsTrial {
	clone := &SettingsTrial{level: t.level, vhost: vhost{name: t.vhost.name}, queues: t.queues, varied: slices.Clone(t.varied)}
	clone.copySettings(&t.vhost)
	return clone
}

// Apply tries a PutPolicy, DeletePolicy, PutVHostDefaults or OverrideQueue. If the command is
// invalid, it changes nothing and returns the reason. It checks neither permissions nor quotas, and
// ignores other commands.
func (t *SettingsTrial) Apply(c command.Command) (fault string) {
	switch c := c.(type) {
	case *command.PutPolicy:
		p, r := t.newPolicy(c)
		if r != nil {
			return r.Text
		}
		t.replacePolicy(t.vhost.policyNamed(p.kind, p.name), p)
	case *command.DeletePolicy:
		if p := t.vhost.policyNamed(policyKindOf(c.Operator), c.Name); p != nil {
			t.replacePolicy(p, nil)
		}
	case *command.PutVHostDefaults:
		d, r := newVHostDefaults(&t.vhost, c.Definition, t.level)
		if r != nil {
			return r.Text
		}
		t.vhost.defaults = d
	case *command.OverrideQueue:
		return t.override(c)
	}
	return ""
}

func (t *SettingsTrial) newPolicy(c *command.PutPolicy) (*policy, *refusal) {
	if r := auth.CheckPatternComplexity(t.level, c.Pattern); r != nil {
		return nil, r
	}
	return newPolicy(&t.vhost, c, t.level)
}

// replacePolicy removes old and adds replacement, of which one may be nil.
func (t *SettingsTrial) replacePolicy(old, replacement *policy) {
	if old != nil {
		ranked := &t.vhost.policies[old.kind]
		*ranked = slices.DeleteFunc(*ranked, func(p *policy) bool { return p == old })
	}
	if replacement != nil {
		t.vhost.insertPolicy(replacement)
	}
	for i := range t.queues {
		t.varied[i].updatePolicies(&t.vhost, t.queues[i].target, t.queues[i].Queue, old, replacement)
	}
}

func (t *SettingsTrial) override(c *command.OverrideQueue) (fault string) {
	if t.index == nil {
		t.index = make(map[string]int, len(t.queues))
		for i := range t.queues {
			t.index[t.queues[i].Queue] = i
		}
	}
	i, exists := t.index[c.Name]
	if !exists {
		return "the queue does not exist"
	}
	current := t.varied[i].overrides
	if c.Replace {
		current = nil
	}
	isStream := t.queues[i].target == targetStream
	next, fault := arguments.ChangeOverrides(kernel.TableOf(current), kernel.TableOf(c.Changes), isStream, t.level)
	if fault == "" {
		t.varied[i].overrides = next
	}
	return fault
}

// Concerns reports whether a policy is valid, and either matches a queue or replaces a policy that
// does. The match counts even if another policy outranks it.
func (t *SettingsTrial) Concerns(c *command.PutPolicy) bool {
	for range t.Concerned(c) {
		return true
	}
	return false
}

// Concerned yields the queues that a policy concerns. Saving the policy affects no other queue.
func (t *SettingsTrial) Concerned(c *command.PutPolicy) iter.Seq[int] {
	return func(yield func(int) bool) {
		p, r := t.newPolicy(c)
		if r != nil {
			return
		}
		old := t.vhost.policyNamed(p.kind, p.name)
		for i := range t.queues {
			q := &t.queues[i]
			matches := p.matches(q.target, q.Queue) || old != nil && old.matches(q.target, q.Queue)
			if matches && !yield(i) {
				return
			}
		}
	}
}

// Changed yields the queues whose policies, overrides or defaults differ from those in another
// clone of the same trial.
func (t *SettingsTrial) Changed(other *SettingsTrial) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, mine := range t.varied {
			theirs := other.varied[i]
			isSame := mine.policyState == theirs.policyState && bytes.Equal(mine.overrides, theirs.overrides) &&
				t.vhost.defaults == other.vhost.defaults
			if !isSame && !yield(i) {
				return
			}
		}
	}
}

// Backlog returns what a queue held when the trial was made.
func (t *SettingsTrial) Backlog(i int) Backlog { return t.queues[i].Backlog }

// Arguments returns the effective arguments that a queue has in the trial.
func (t *SettingsTrial) Arguments(i int) arguments.Queue {
	fixed, varied := &t.queues[i], &t.varied[i]
	q := queue{
		vhost: &t.vhost, name: fixed.Queue, arguments: fixed.arguments, attributes: fixed.attributes,
		policyState: varied.policyState, overrides: varied.overrides,
	}
	q.args.Stream.On = fixed.target == targetStream
	return q.effectiveArguments(t.level)
}
