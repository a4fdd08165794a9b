package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Audit returns the audit command, which prints the audit log.
func Audit() Command {
	return Command{
		Name: "audit", Args: "[flags]", Summary: "show the audit log: who changed what, when and from where", Run: audit,
		Help: "Lists the changes that were requested through the management API on any node, newest first. This " +
			"includes changes made with the command line and the web UI. The REFUSED column shows the HTTP status of " +
			"a request that was refused.\n\n" +
			"The log contains no request bodies, so it has no passwords or messages. Entries are kept for 90 days, " +
			"or until the log reaches its size limit. Refused requests have a separate size limit, so they never displace changes.",
		Example: `triagemq audit --by ann --limit 20`,
	}
}

func audit(in *Invocation) error {
	cmd := in.newAPICommand()
	by := cmd.fs.String("by", "", "show only requests by this `user`")
	vhost := cmd.fs.String("vhost", "", "show only requests in the virtual host with this `name`")
	limit := cmd.fs.Int("limit", 50, "maximum `number` of entries")
	asJSON := cmd.fs.Bool("json", false, "print the entries as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	if *limit < 1 {
		return exit.UsageErrorf("--limit %d: must be at least 1", *limit)
	}
	all, more := []json.RawMessage{}, true
	query := url.Values{"user": {*by}, "vhost": {*vhost}}
	for more && len(all) < *limit {
		query.Set("limit", fmt.Sprint(min(*limit-len(all), 1000)))
		var page struct {
			Items []json.RawMessage
			Next  *string
		}
		if err := cmd.Get(in.Context, api.Path("audit")+"?"+query.Encode(), &page); err != nil {
			return explainOldVersion(err, "")
		}
		all = append(all, page.Items...)
		if more = page.Next != nil; more {
			query.Set("after", *page.Next)
		}
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, all)
	}
	t := output.NewTable("TIME", "USER", "ADDRESS", "NODE", "ACTION", "REFUSED").Wrap("ACTION")
	for _, raw := range all {
		var entry schema.AuditEntry
		if err := json.Unmarshal(raw, &entry); err != nil {
			return err
		}
		refused := ""
		if entry.Refused != 0 {
			refused = fmt.Sprint(entry.Refused)
		}
		t.Row(time.UnixMilli(entry.TimeMillis).Format(time.DateTime), entry.User, entry.Address, entry.Node, cmp.Or(entry.What, entry.Action+" "+entry.Path), refused)
	}
	t.Print(in.Stdout)
	return nil
}
