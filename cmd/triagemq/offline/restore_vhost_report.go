package offline

import (
	"io"
	"slices"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/fsm"
)

// vhostResult is the --json output of restore --only-vhost.
type vhostResult struct {
	newClusterResult
	VHost string `json:"vhost"`
	// Summary is absent if the command has only finished an interrupted restore.
	Summary *vhostSummary `json:"summary,omitempty"`
}

// vhostSummary says what restore --only-vhost has kept and left out.
type vhostSummary struct {
	LockedInBackup  bool       `json:"locked_in_backup"`
	LockedMillis    int64      `json:"locked_at,omitempty"` // as in the output of vhost show --json
	BackupTime      time.Time  `json:"backup_time"`
	MayBeStale      bool       `json:"may_be_stale"`
	Messages        int        `json:"messages"` // in queues and delayed exchanges
	DelayedMessages int        `json:"delayed_messages"`
	Administrators  []string   `json:"administrators"`
	Kept            *inventory `json:"kept"`
	LeftOut         *inventory `json:"left_out"`
	// DeletedQueues lists the queues of the virtual host that have ended with their connections.
	DeletedQueues []string `json:"deleted_queues"`
}

// report prints the result of a restore. s is the state of the new cluster.
func (o *onlyVHost) report(in *cli.Invocation, cluster newClusterResult, s *fsm.State, asJSON bool) error {
	result := vhostResult{newClusterResult: cluster, VHost: o.name}
	if o.before != nil {
		result.Summary = o.summarize(s)
	}
	defer o.warn(in.Stderr, result.Summary) // The warnings come last, where they are seen.
	if asJSON {
		return output.PrintJSON(in.Stdout, result)
	}
	output.Printf(in.Stdout, "Restored virtual host %s from the backup. %s is node %s of the new cluster %s.\n",
		o.name, cluster.DataDir, cluster.Node, cluster.Cluster)
	if result.Summary != nil {
		printContents(in.Stdout, s)
		o.printSummary(in.Stdout, result.Summary, s)
	}
	printHowToStart(in.Stdout, cluster)
	if result.Summary != nil {
		o.printTimes(in.Stdout, result.Summary)
	}
	output.Printf(in.Stdout, "The virtual host is locked. When clients are to use the new cluster, run this command against it:\n"+
		"  triagemq vhost unlock %s\n", output.ShellWord(o.name))
	return nil
}

func (o *onlyVHost) summarize(s *fsm.State) *vhostSummary {
	kept := inventoryOf(s, o.name)
	leftOut := o.before.without(kept)
	administrators := slices.DeleteFunc(s.Users(), func(u fsm.UserView) bool { return !slices.Contains(u.Tags, "administrator") })
	return &vhostSummary{
		LockedInBackup: o.lockedMillis != 0, LockedMillis: o.lockedMillis,
		BackupTime: o.takenAt.UTC(), MayBeStale: o.mayBeStale,
		Messages: s.Stats().Entries, DelayedMessages: s.Stats().Delayed,
		Administrators: namesOf(administrators, func(u fsm.UserView) string { return u.Name }),
		Kept:           kept, LeftOut: leftOut, DeletedQueues: leftOut.queues,
	}
}

func (o *onlyVHost) printSummary(w io.Writer, sum *vhostSummary, s *fsm.State) {
	if sum.DelayedMessages > 0 {
		output.Printf(w, "It also holds %s.\n", output.Count(sum.DelayedMessages, "delayed message"))
	}
	output.Printf(w, "\nKept, with everything else in the virtual host:\n")
	kept := output.NewFields()
	kept.Row("Schedules", len(s.Schedules(o.name)))
	kept.Row("Feeds", len(s.Feeds(o.name)))
	kept.Row("Policies", len(s.Policies(o.name, false))+len(s.Policies(o.name, true)))
	kept.Row("Administrators", listNames(sum.Administrators))
	kept.Row("Other users", listNames(difference(sum.Kept.Users, sum.Administrators)))
	kept.Row("Audit entries", sum.Kept.AuditEntries)
	kept.Print(w)

	output.Printf(w, "\nLeft out:\n")
	leftOut := output.NewFields()
	leftOut.Row("Virtual hosts", listNames(sum.LeftOut.VHosts))
	leftOut.Row("Users", listNames(sum.LeftOut.Users))
	leftOut.Row("Global parameters", listNames(sum.LeftOut.GlobalParameters))
	leftOut.Row("Audit entries", sum.LeftOut.AuditEntries)
	leftOut.Row("Queues of closed connections", listNames(sum.DeletedQueues))
	leftOut.Print(w)
	output.Println(w)
	if o.before.level < sum.Kept.level {
		output.Printf(w, "The feature level was raised from %d to %d, which the lock needs.\n", o.before.level, sum.Kept.level)
	}
}

// printTimes lets the operator check that the backup belongs to the current lock. The backup of an
// earlier move that was undone has a lock too, but lacks everything since then.
func (o *onlyVHost) printTimes(w io.Writer, sum *vhostSummary) {
	output.Printf(w, "The backup has the state of %s.\n", sum.BackupTime.Format(time.RFC3339))
	if !sum.LockedInBackup {
		return
	}
	output.Printf(w, "In the backup, the virtual host has been locked since %s. The old cluster must show the same time, "+
		"or this backup is from an earlier lock and may lack messages. To check, run this command against the old cluster:\n"+
		"  triagemq vhost show %s\n", time.UnixMilli(sum.LockedMillis).UTC().Format(time.RFC3339), output.ShellWord(o.name))
}

// warn prints what the operator must know before unlocking the virtual host. sum may be nil.
func (o *onlyVHost) warn(w io.Writer, sum *vhostSummary) {
	if sum == nil {
		output.Printf(w, "WARNING: this command only finished an interrupted restore, and did not read the backup. "+
			"Messages may be missing, unless \"triagemq vhost show %s\" prints the same time of the lock "+
			"for the old and the new cluster.\n", output.ShellWord(o.name))
		return
	}
	if !sum.LockedInBackup {
		output.Printf(w, "WARNING: virtual host %s was not locked in this backup. Messages that the old cluster confirmed "+
			"after %s are missing, and those that were consumed since then will be delivered again. To move it without "+
			"loss, run \"triagemq vhost lock %s --yes\" against the old cluster, and restore a new backup.\n",
			o.name, sum.BackupTime.Format(time.RFC3339), output.ShellWord(o.name))
	}
	if sum.MayBeStale {
		output.Printf(w, "WARNING: this backup may be out of date, because its node could not catch up with a leader. "+
			"It lacks all changes after %s, which may include an unlock. If the old cluster has a leader, restore a new backup.\n",
			sum.BackupTime.Format(time.RFC3339))
	}
	if len(sum.Administrators) == 0 {
		output.Println(w, "WARNING: the backup has no user with the administrator tag, and none was created. "+
			"To manage the new cluster, give it the old cluster's settings for single sign-on.")
	}
}
