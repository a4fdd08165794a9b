package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// keepFlags holds the settings that "job keep" was given. The others are nil.
type keepFlags struct {
	age      *time.Duration
	bodies   *bool
	maxBytes *int64
	off, yes bool

	shortenExisting, dryRun bool
}

func (f *keepFlags) add(fs *flag.FlagSet) {
	fs.Func("for", "`duration` for which finished jobs are kept, such as 12h or 7d", func(value string) error {
		age, err := parseKeepAge(value)
		f.age = &age
		return err
	})
	boolFlag(fs, "bodies", "also keep the messages, so that jobs can be run again; --bodies=false keeps none",
		func(keep bool) { f.bodies = &keep })
	fs.Func("max-size", "`size` limit of the records, such as 500MiB; 0 means the default of 2GiB", f.setSize)
	fs.BoolVar(&f.off, "off", false, "keep no new records; the existing ones stay until their time is up")
	fs.BoolVar(&f.shortenExisting, "shorten-existing", false,
		"also limit the existing records to the longest period that the virtual host or a policy now sets")
	fs.BoolVar(&f.dryRun, "dry-run", false, "only report which existing records the change would delete")
	addYesFlag(fs, &f.yes)
}

func (f *keepFlags) setSize(value string) (err error) {
	f.maxBytes = new(int64)
	if value != "0" {
		*f.maxBytes, err = parseSize(value)
	}
	return err
}

func (f *keepFlags) changesAnything() bool {
	return f.off || f.shortenExisting || f.age != nil || f.bodies != nil || f.maxBytes != nil
}

// applyTo returns the settings with the given ones replaced.
func (f *keepFlags) applyTo(r schema.JobRecords) schema.JobRecords {
	if f.off {
		r.KeepMillis = 0
	}
	if f.age != nil {
		r.KeepMillis = f.age.Milliseconds()
	}
	if f.bodies != nil {
		r.Bodies = *f.bodies
	}
	if f.maxBytes != nil {
		r.MaxBytes = *f.maxBytes
	}
	return r
}

// jobKeeping is what "job keep" shows. It is also the --json output.
type jobKeeping struct {
	raw      map[string]json.RawMessage // the API's object
	records  schema.JobRecords
	policies []jobPolicy // nil if the user may not list policies
}

// jobPolicy is a policy that overrides the settings of its virtual host.
type jobPolicy struct {
	Name       string `json:"name"`
	Operator   bool   `json:"operator"`
	Pattern    string `json:"pattern"`
	Definition struct {
		KeepMillis *int64 `json:"keep-jobs-for,omitempty"`
		Bodies     *bool  `json:"keep-job-bodies,omitempty"`
	} `json:"definition"`
}

func keepJobs(in *Invocation) error {
	cmd := in.newJobCommand()
	cmd.addJSONFlag()
	var flags keepFlags
	flags.add(cmd.fs)
	if _, err := cmd.open(0); err != nil {
		return err
	}
	if flags.off && flags.age != nil {
		return exit.UsageErrorf("--off and --for cannot be used together")
	}
	if flags.dryRun && !flags.changesAnything() {
		return exit.UsageErrorf("--dry-run needs a change, such as --for, --off or --max-size")
	}
	k, err := cmd.fetchKeeping()
	switch {
	case err != nil:
		return err
	case flags.dryRun:
		return cmd.previewKeeping(k, &flags)
	case flags.changesAnything():
		return cmd.changeKeeping(k, &flags)
	}
	return cmd.showKeeping(k)
}

func (cmd *jobCommand) showKeeping(k *jobKeeping) error {
	if cmd.asJSON {
		return k.printJSON(cmd.in)
	}
	cmd.printKeeping(k)
	return nil
}

func (cmd *jobCommand) fetchKeeping() (*jobKeeping, error) {
	var raw json.RawMessage
	err := cmd.get(api.Path("job-records", *cmd.vhost), &raw)
	if err != nil {
		return nil, err
	}
	k := &jobKeeping{}
	err = errors.Join(json.Unmarshal(raw, &k.raw), json.Unmarshal(raw, &k.records))
	if err != nil {
		return nil, fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	k.policies, err = cmd.fetchJobPolicies()
	if exit.CodeOf(err) == exit.Refused { // Listing policies needs a tag.
		return k, nil
	}
	return k, err
}

func (cmd *jobCommand) fetchJobPolicies() ([]jobPolicy, error) {
	found := []jobPolicy{}
	for _, resource := range []string{"policies", "operator-policies"} {
		var all []jobPolicy
		err := cmd.Get(cmd.in.Context, api.Path(resource, *cmd.vhost), &all)
		if err != nil {
			return nil, err
		}
		for _, p := range all {
			p.Operator = resource != "policies"
			if p.Definition.KeepMillis != nil || p.Definition.Bodies != nil {
				found = append(found, p)
			}
		}
	}
	return found, nil
}

// request returns the request that changes the given settings as the flags say.
func (f *keepFlags) request(current schema.JobRecords) recordChange {
	next := f.applyTo(current)
	change := recordChange{
		vhost: current.VHost, method: http.MethodPut, path: api.Path("job-records", current.VHost),
		body: map[string]any{"keep_millis": next.KeepMillis, "bodies": next.Bodies, "max_bytes": next.MaxBytes},
	}
	if f.shortenExisting {
		change.path += "?shorten_existing=true"
	}
	return change
}

func (cmd *jobCommand) previewKeeping(k *jobKeeping, flags *keepFlags) error {
	preview, err := cmd.previewLoss(flags.request(k.records))
	if err != nil {
		return err
	}
	loss := preview.JobRecords
	if cmd.asJSON {
		return output.PrintJSON(cmd.in.Stdout, loss)
	}
	return printLines(cmd.in, []string{
		"Dry run: the settings were not changed.", cmp.Or(loss.Warning, "The change deletes no existing job records."),
	})
}

// changeKeeping saves the settings, and prints the new state.
func (cmd *jobCommand) changeKeeping(k *jobKeeping, flags *keepFlags) error {
	change := flags.request(k.records)
	err := cmd.confirmLoss(change, flags.yes)
	if err != nil {
		return err
	}
	err = cmd.sendRecordChange(change, nil)
	if flags.shortenExisting && rejectsParameter(err) {
		return fmt.Errorf("the node runs an older version, which does not support --shorten-existing: %w", err)
	}
	if err != nil {
		return cmd.explainMissing(err)
	}
	if !cmd.asJSON {
		output.Printf(cmd.in.Stdout, "Set the job records of virtual host %s.\n", *cmd.vhost)
	}
	changed, err := cmd.fetchKeeping()
	if err == nil {
		return cmd.showKeeping(changed)
	}
	cmd.in.warnOfUnreadSettings(err)
	if cmd.asJSON {
		return output.PrintJSON(cmd.in.Stdout, change.body)
	}
	return nil
}

func (k *jobKeeping) printJSON(in *Invocation) (err error) {
	k.raw["policies"], err = json.Marshal(k.policies)
	if err != nil {
		return err
	}
	return output.PrintJSON(in.Stdout, k.raw)
}

func (cmd *jobCommand) printKeeping(k *jobKeeping) {
	w, r := cmd.in.Stdout, &k.records
	t := output.NewFields()
	onlyByArgument := r.KeepMillis == 0 && r.RecordingQueues > 0
	if onlyByArgument {
		t.Row("Finished jobs", "kept for 1d, only in "+output.Count(r.RecordingQueues, "queue")+" with the argument x-job-records")
	} else {
		t.Row("Finished jobs", describeKeepAge(r.KeepMillis))
	}
	t.Row("Bodies", describeKept(r.Bodies))
	t.Row("Size", describeRecordSize(r))
	if !r.Since.IsZero() {
		t.Row("Oldest record", timeWithAge(r.Since))
	}
	if r.EarlierKeepMillis > 0 && (!onlyByArgument || r.EarlierKeepMillis > (24*time.Hour).Milliseconds()) {
		t.Row("Earlier records", fmt.Sprintf("kept for up to %s, the last until %s",
			formatMillis(r.EarlierKeepMillis), r.EarlierUntil.Local().Format(time.DateTime)))
	}
	if r.Shortened {
		t.Row("Shortened", "the size limit or the quota deletes records long before their time is up")
	}
	if r.Skipped > 0 {
		t.Row("Skipped events", fmt.Sprintf("%d, because a disk or the quota was full; the last at %s",
			r.Skipped, timeWithAge(r.LastSkippedAt)))
	}
	for _, p := range k.policies {
		t.Row(p.kind(), p.describe())
	}
	t.Print(w)
	if k.policies == nil {
		output.Println(w, "Policies may override these settings, but you may not list them.")
	}
	if r.KeepMillis > 0 && r.EarlierKeepMillis > 0 {
		output.Printf(w, "To shorten the period of the earlier records too, run: %s\n",
			cmd.suggest(r.VHost, "job keep", "", " --shorten-existing"))
	}
	if r.KeepMillis > 0 {
		return
	}
	if onlyByArgument {
		output.Printf(w, "To keep the jobs of all queues, run: %s\n", cmd.suggest(r.VHost, "job keep", "", " --for 7d"))
		output.Println(w, "To keep none, give those queues a policy with --keep-jobs-for 0.")
		return
	}
	output.Printf(w, "To keep finished jobs, run: %s\n", cmd.suggest(r.VHost, "job keep", "", " --for 7d"))
	if r.Events > 0 {
		output.Printf(w, "The existing records stay until their time is up. To delete them now, run: %s\n",
			cmd.suggest(r.VHost, "job forget", "", ""))
	}
}

func describeKept(kept bool) string {
	if kept {
		return "kept"
	}
	return "not kept"
}

func describeKeepAge(millis int64) string {
	if millis == 0 {
		return "not kept"
	}
	return "kept for " + formatMillis(millis)
}

func describeRecordSize(r *schema.JobRecords) string {
	size := phrase.Size(r.Bytes) + " of at most " + phrase.Size(r.LimitBytes)
	if r.LimitBytes < r.MaxBytes || r.MaxBytes == 0 && r.LimitBytes < fsm.JobRecordBytesDefault {
		size += ", which is half of the quota max-bytes"
	}
	return size
}

func (p *jobPolicy) kind() string {
	if p.Operator {
		return "Operator policy"
	}
	return "Policy"
}

func (p *jobPolicy) describe() string {
	var settings []string
	if millis := p.Definition.KeepMillis; millis != nil {
		settings = append(settings, "jobs are "+describeKeepAge(*millis))
	}
	if bodies := p.Definition.Bodies; bodies != nil {
		settings = append(settings, "bodies are "+describeKept(*bodies))
	}
	return fmt.Sprintf("%s (pattern %s): %s", p.Name, p.Pattern, strings.Join(settings, ", and "))
}

func forgetJobs(in *Invocation) error {
	cmd := in.newJobCommand()
	cmd.addJSONFlag()
	var yes bool
	addYesFlag(cmd.fs, &yes)
	if _, err := cmd.open(0); err != nil {
		return err
	}
	path := api.Path("job-records", *cmd.vhost)
	var r schema.JobRecords
	err := cmd.get(path, &r)
	if err != nil {
		return err
	}
	records := fmt.Sprintf("the job records of virtual host %s (%s)", r.VHost, phrase.Size(r.Bytes))
	err = in.confirm(yes, "This will permanently delete "+records+". Continue?")
	if err != nil {
		return err
	}
	err = cmd.Call(in.Context, http.MethodDelete, path, nil, nil)
	if err != nil {
		return cmd.explainMissing(err)
	}
	if cmd.asJSON {
		return output.PrintJSON(in.Stdout, map[string]any{"vhost": r.VHost, "bytes": r.Bytes, "events": r.Events})
	}
	_, err = output.Println(in.Stdout, "Deleted "+records+".")
	return err
}
