package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func backupStatusCommand() Command {
	return Command{
		Name: "status", Args: "[flags]", Summary: "show the last and the next scheduled backup", Run: showBackupStatus,
		Help: "Shows the schedule and the destination of the cluster's scheduled backups, the last success, the " +
			"last failure since then, and the next run. You need the monitoring or the administrator tag.\n\n" +
			"The exit code is 4 if the last attempt failed, if a backup is overdue as in the finding " +
			"backup_overdue, or if no backups are scheduled, so a cron job can use the command as a check.",
		Example: "triagemq backup status",
		Details: "Backups that you take with \"triagemq backup --to FILE\" are not shown. With --json, the command " +
			"prints the response of GET /api/backups, and has the same exit code.",
	}
}

func showBackupStatus(in *Invocation) error {
	cmd := in.newAPICommand()
	asJSON := cmd.fs.Bool("json", false, "print the status as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	var raw json.RawMessage
	err := cmd.Get(in.Context, api.Path("backups"), &raw)
	if isNotFound(err) {
		return needsVersion("0.6.0", "report the status of scheduled backups")
	}
	if err != nil {
		return err
	}
	report := backupStatus{now: time.Now()}
	if err := json.Unmarshal(raw, &report.Backups); err != nil {
		return fmt.Errorf("%s/api/backups: unexpected response: %w", cmd.BaseURL(), err)
	}
	if !*asJSON {
		report.print(in.Stdout)
	} else if err := output.PrintJSON(in.Stdout, raw); err != nil {
		return err
	}
	if !report.isHealthy() {
		return &exit.Error{Code: exit.Unhealthy}
	}
	return nil
}

// backupStatus is the state of the scheduled backups at one time.
type backupStatus struct {
	schema.Backups
	now time.Time
}

func (s *backupStatus) isHealthy() bool {
	for i := range s.Schedules {
		if s.problemOf(&s.Schedules[i]) != "" {
			return false
		}
	}
	return len(s.Schedules) > 0
}

// problemOf returns the sentence that says what is wrong with a schedule, or "".
func (s *backupStatus) problemOf(b *schema.BackupSchedule) string {
	interval := time.Duration(b.EverySeconds) * time.Second
	grace := backup.Grace(interval, b.Running, b.LastFailure != nil)
	isOverdue := !b.NextAt.IsZero() && s.now.Sub(b.NextAt) > grace
	switch {
	case b.LastFailure != nil:
		return "The last backup failed."
	case isOverdue:
		return "The next backup is overdue."
	}
	return ""
}

func (s *backupStatus) print(w io.Writer) {
	if len(s.Schedules) == 0 {
		output.Println(w, "No backups are scheduled.")
		output.Println(w, "To schedule them, start every node with --backup-to s3://BUCKET/PREFIX.")
		output.Println(w, "To take one now, run: triagemq backup --to FILE")
		output.Println(w, "See docs/operations/backup.md.")
	}
	for i := range s.Schedules {
		if i > 0 {
			output.Println(w)
		}
		s.printSchedule(w, &s.Schedules[i])
	}
	for _, note := range s.notes() {
		output.Println(w)
		output.Println(w, note)
	}
}

func (s *backupStatus) printSchedule(w io.Writer, b *schema.BackupSchedule) {
	t := output.NewFields()
	t.Row("Destination", b.Destination)
	t.Row("Schedule", describeBackupSchedule(b))
	t.Row("Nodes", strings.Join(b.Nodes, ", "))
	s.addSuccess(t, b.LastSuccess)
	s.addFailure(t, b.LastFailure)
	t.Row("Next backup", s.describeNext(b))
	t.Print(w)
	if problem := s.problemOf(b); problem != "" {
		output.Printf(w, "\n%s See docs/operations/backup.md.\n", problem)
	}
}

func describeBackupSchedule(b *schema.BackupSchedule) string {
	kept, encryption := "keeps all backups", "not encrypted"
	if b.Keep > 0 {
		kept = "keeps " + output.Count(b.Keep, "backup")
	}
	if b.Encrypted {
		encryption = "encrypted"
	}
	return fmt.Sprintf("every %s, %s, %s", formatMillis(b.EverySeconds*1000), kept, encryption)
}

func (s *backupStatus) addSuccess(t *output.Table, last *schema.BackupSuccess) {
	if last == nil {
		t.Row("Last success", "none")
		return
	}
	text := s.describeTime(last.StartedAt) + ", " + phrase.Size(last.SizeBytes)
	if last.DurationMillis >= 1000 {
		text += ", took " + output.Duration(time.Duration(last.DurationMillis)*time.Millisecond)
	}
	t.Row("Last success", text)
	t.Row("Last backup", last.URL)
	if last.CleanupError != "" {
		t.Row("Cleanup error", last.CleanupError)
	}
}

func (s *backupStatus) addFailure(t *output.Table, last *schema.BackupFailure) {
	if last == nil {
		t.Row("Last failure", "none")
		return
	}
	text := s.describeTime(last.At) + " on " + last.Node
	if last.Attempts > 1 {
		text += fmt.Sprintf("; %d attempts have failed since %s", last.Attempts, localTime(&last.Since))
	}
	t.Row("Last failure", text)
	t.Row("Error", last.Error)
}

func (s *backupStatus) describeNext(b *schema.BackupSchedule) string {
	switch {
	case b.Running:
		return "running now"
	case b.NextAt.IsZero():
		return "as soon as a node is ready"
	case b.NextAt.Before(s.now):
		return "due since " + s.describeTime(b.NextAt)
	}
	return s.describeTime(b.NextAt)
}

// describeTime returns a local time with its distance from now.
func (s *backupStatus) describeTime(at time.Time) string {
	if at.After(s.now) {
		return fmt.Sprintf("%s (in %s)", localTime(&at), output.Duration(at.Sub(s.now)))
	}
	return fmt.Sprintf("%s (%s ago)", localTime(&at), output.Duration(s.now.Sub(at)))
}

// notes names the nodes that the status does not cover.
func (s *backupStatus) notes() (notes []string) {
	if len(s.Schedules) > 0 && len(s.NodesWithout) > 0 {
		notes = append(notes, "These nodes have no --backup-to, and take no backups: "+strings.Join(s.NodesWithout, ", "))
	}
	if len(s.NodesDown) > 0 {
		notes = append(notes, "These nodes did not answer, so their backups are unknown: "+strings.Join(s.NodesDown, ", "))
	}
	return notes
}
