package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/fsm/command"
)

const quotaHelp = "  max-bytes           the size of all stored messages, such as 500MiB or 10GB\n" +
	"  max-messages        the number of stored messages\n" +
	"  max-publish-rate    the messages that may be published per second\n" +
	"  max-metadata-bytes  the memory of queues, bindings and other objects"

// quotaCommand returns the quota command of virtual hosts.
func quotaCommand() Command {
	names := strings.Join(api.QuotaNames, "|")
	return Command{
		Name: "quota", Args: "COMMAND", Summary: "show the usage of virtual hosts, and set and clear their quotas",
		Commands: []Command{
			{Name: "list", Args: "[flags]", Summary: "list the usage and the quotas of virtual hosts", Run: listQuotas,
				Help: "Lists what each virtual host uses, and its quotas. The state is \"warning\" from 80% of a quota, " +
					"and \"reached\" when the quota holds back publishers or refuses new objects. A second table shows " +
					"which kinds of objects count toward max-metadata-bytes.",
				Example: "triagemq vhost quota list\ntriagemq vhost quota list --vhost shop --json"},
			{Name: "set", Args: "VHOST " + names + " VALUE [flags]", Summary: "set a quota of a virtual host", Run: setQuota,
				Help: "Sets a quota of a virtual host. Stored messages count in every state, and also in streams. " +
					"Setting a quota deletes nothing, and 0 allows nothing. The quotas are:\n\n" + quotaHelp,
				Example: "triagemq vhost quota set shop max-bytes 10GiB\ntriagemq vhost quota set shop max-messages 1000000",
				Details: "Job records are an exception, because they may take at most half of max-bytes. If a " +
					"lower quota would delete records, the command prints a warning, and on a terminal it " +
					"asks first."},
			{Name: "clear", Args: "VHOST " + names + " [flags]", Summary: "remove a quota of a virtual host", Run: clearQuota},
			defaultQuotaCommand(names),
		},
	}
}

func defaultQuotaCommand(names string) Command {
	return Command{
		Name: "default", Args: "COMMAND", Summary: "list, set and clear the quotas that new virtual hosts start with",
		Commands: []Command{
			{Name: "list", Args: "[flags]", Summary: "list the default quotas", Run: listDefaultQuotas},
			{Name: "set", Args: names + " VALUE [flags]", Summary: "set a default quota", Run: setDefaultQuota,
				Help: "Sets a quota that new virtual hosts start with. Existing virtual hosts do not change. " +
					"The quotas are:\n\n" + quotaHelp,
				Example: "triagemq vhost quota default set max-bytes 1GiB"},
			{Name: "clear", Args: names + " [flags]", Summary: "remove a default quota", Run: clearDefaultQuota},
		},
	}
}

func listQuotas(in *Invocation) error {
	cmd := in.newAPICommand()
	vhost := addVHostFilter(cmd.fs)
	asJSON := cmd.fs.Bool("json", false, "print all fields as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	var raw json.RawMessage
	if err := cmd.Get(in.Context, api.ListPath("vhost-usage", *vhost), &raw); err != nil {
		if *vhost != "" {
			return nameMissing(err, doesNotExist("virtual host", *vhost, ""))
		}
		return err
	}
	if *vhost != "" { // The API returns one virtual host as an object.
		raw = json.RawMessage("[" + string(raw) + "]")
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, raw)
	}
	var all []api.VHostUsage
	if err := json.Unmarshal(raw, &all); err != nil {
		return fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	usageTable(all).Print(in.Stdout)
	printMetadataUsage(in.Stdout, all)
	printRecordUsage(in.Stdout, all)
	return nil
}

// printMetadataUsage prints the categories of each virtual host's metadata, largest first.
func printMetadataUsage(w io.Writer, all []api.VHostUsage) {
	t, rows := output.NewTable("VHOST", "METADATA", "USED"), 0
	for _, v := range all {
		sizes := v.MetadataBytes
		largestFirst := func(a, b string) int { return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b)) }
		for _, category := range slices.SortedFunc(maps.Keys(sizes), largestFirst) {
			if sizes[category] > 0 {
				t.Row(v.VHost, findings.FormatCategory(category), phrase.Size(sizes[category]))
				rows++
			}
		}
	}
	if rows > 0 {
		output.Println(w)
		t.Print(w)
	}
}

// printRecordUsage prints the sizes of the virtual hosts that have job records.
func printRecordUsage(w io.Writer, all []api.VHostUsage) {
	all = slices.DeleteFunc(slices.Clone(all), func(v api.VHostUsage) bool { return v.JobRecordBytes == 0 })
	if len(all) == 0 {
		return
	}
	t := output.NewTable("VHOST", "TOTAL", "MESSAGES", "JOB RECORDS")
	for _, v := range all {
		messageBytes := v.TotalBytes - v.JobRecordBytes
		t.Row(v.VHost, phrase.Size(v.TotalBytes), phrase.Size(messageBytes), phrase.Size(v.JobRecordBytes))
	}
	output.Println(w)
	t.Print(w)
	output.PrintIndented(w, "", "",
		"Job records count toward max-bytes, but USED omits them because they make room for messages.")
}

func usageTable(all []api.VHostUsage) *output.Table {
	t := output.NewTable("VHOST", "QUOTA", "USED", "LIMIT", "PERCENT", "STATE")
	for _, v := range all {
		for _, name := range api.QuotaNames {
			use, known := v.Quotas[name]
			if !known { // The node runs an earlier version.
				continue
			}
			used := findings.FormatQuota(name, use.Used)
			if use.Limit == nil {
				t.Row(v.VHost, name, used, "", "", "")
				continue
			}
			t.Row(v.VHost, name, used, findings.FormatQuota(name, *use.Limit), fmt.Sprintf("%d%%", use.Percent), use.State)
		}
	}
	return t
}

func setQuota(in *Invocation) error {
	cmd := in.newAPICommand()
	var yes bool
	addYesFlag(cmd.fs, &yes)
	words, err := cmd.open(3)
	if err != nil {
		return err
	}
	return cmd.putQuota(words[0], words[1], words[2], yes)
}

func (cmd *apiCommand) putQuota(vhost, name, text string, yes bool) error {
	n, err := parseQuota(name, text)
	if err != nil {
		return err
	}
	change := recordChange{
		vhost: vhost, method: http.MethodPut, path: api.Path("vhost-limits", vhost, name), body: map[string]int64{"value": n},
	}
	if name == command.QuotaBytes {
		if err := cmd.confirmLoss(change, yes); err != nil {
			return err
		}
	}
	return cmd.do(change.method, change.path, change.body, resultTexts{
		done:    fmt.Sprintf("Set %s of virtual host %s to %s.", name, vhost, findings.FormatQuota(name, n)),
		missing: doesNotExist("virtual host", vhost, ""),
	})
}

func clearQuota(in *Invocation) error {
	cmd := in.newAPICommand()
	words, err := cmd.open(2)
	if err != nil {
		return err
	}
	vhost, name := words[0], words[1]
	if err := checkQuotaName(name); err != nil {
		return err
	}
	return cmd.do(http.MethodDelete, api.Path("vhost-limits", vhost, name), nil, resultTexts{
		done:    fmt.Sprintf("Cleared %s of virtual host %s.", name, vhost),
		missing: doesNotExist("virtual host", vhost, ""),
	})
}

func listDefaultQuotas(in *Invocation) error {
	cmd := in.newAPICommand()
	asJSON := cmd.fs.Bool("json", false, "print all fields as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	var defaults []struct {
		Name  string `json:"name"`
		Value int64  `json:"value"`
	}
	if err := cmd.Get(in.Context, api.Path("default-quotas"), &defaults); err != nil {
		return err
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, defaults)
	}
	t := output.NewTable("QUOTA", "DEFAULT")
	for _, d := range defaults {
		t.Row(d.Name, findings.FormatQuota(d.Name, d.Value))
	}
	t.Print(in.Stdout)
	return nil
}

func setDefaultQuota(in *Invocation) error {
	cmd := in.newAPICommand()
	words, err := cmd.open(2)
	if err != nil {
		return err
	}
	name := words[0]
	n, err := parseQuota(name, words[1])
	if err != nil {
		return err
	}
	return cmd.do(http.MethodPut, api.Path("default-quotas", name), map[string]int64{"value": n}, resultTexts{
		done: fmt.Sprintf("Set %s of new virtual hosts to %s.", name, findings.FormatQuota(name, n)),
	})
}

func clearDefaultQuota(in *Invocation) error {
	cmd := in.newAPICommand()
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	name := words[0]
	if err := checkQuotaName(name); err != nil {
		return err
	}
	return cmd.do(http.MethodDelete, api.Path("default-quotas", name), nil, resultTexts{
		done: fmt.Sprintf("Cleared %s of new virtual hosts.", name),
	})
}

// quotaChoices lists the names of the quotas for an error message.
const quotaChoices = api.QuotaBytes + ", " + api.QuotaMessages + ", " + api.QuotaPublishRate + " or " +
	api.QuotaMetadataBytes

func checkQuotaName(name string) error {
	if !slices.Contains(api.QuotaNames, name) {
		return exit.UsageErrorf("unknown quota %q: expected %s", name, quotaChoices)
	}
	return nil
}

// parseQuota checks the name of a quota, and parses its value.
func parseQuota(name, text string) (int64, error) {
	if err := checkQuotaName(name); err != nil {
		return 0, err
	}
	isSize := name == api.QuotaBytes || name == api.QuotaMetadataBytes
	if isSize && text != "0" {
		n, err := parseSize(text)
		if err != nil {
			return 0, exit.UsageErrorf("invalid value %q for %s: %w", text, name, err)
		}
		return n, nil
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0, exit.UsageErrorf("invalid value %q for %s: expected a whole number that is not negative", text, name)
	}
	return int64(n), nil
}
