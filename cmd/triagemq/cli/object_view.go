package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// column is a heading or a label, and the JSON field that is shown with it. The field may be a path
// such as "value.max-queues".
type column struct{ heading, field string }

// apiObject is an object of the management API. Numbers keep their exact text.
type apiObject map[string]any

// UnmarshalJSON implements json.Unmarshaler.
func (o *apiObject) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	return d.Decode((*map[string]any)(o))
}

// cell formats the field at a path, or returns "" if there is none.
func (o apiObject) cell(path string) string { return formatCell(o.value(path)) }

// value returns the field at a path, or nil if there is none.
func (o apiObject) value(path string) any {
	var value any = map[string]any(o)
	for key := range strings.SplitSeq(path, ".") {
		parent, _ := value.(map[string]any)
		value = parent[key]
	}
	return value
}

// formatCell formats a JSON value for a table cell.
func formatCell(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case []any:
		var parts []string
		for _, each := range v {
			parts = append(parts, formatCell(each))
		}
		return strings.Join(parts, ",")
	case map[string]any:
		if len(v) == 0 {
			return ""
		}
		var b strings.Builder
		_ = output.PrintJSONLine(&b, v) // the value was decoded from JSON
		return strings.TrimSpace(b.String())
	}
	return fmt.Sprint(value)
}

// listCommand returns the list subcommand for an API resource. If perVHost is set, the command has
// a --vhost flag.
func listCommand(resource, summary string, perVHost bool, columns ...column) Command {
	return Command{Name: "list", Args: "[flags]", Summary: summary, Run: func(in *Invocation) error {
		cmd := in.newAPICommand()
		vhost := new(string)
		if perVHost {
			vhost = addVHostFilter(cmd.fs)
		}
		asJSON := cmd.fs.Bool("json", false, "print all fields as JSON")
		if _, err := cmd.open(0); err != nil {
			return err
		}
		path := api.ListPath(resource, *vhost)
		if *vhost != "" && slices.Contains(listedBelowVHost, resource) {
			path = api.Path("vhosts", *vhost, resource)
		}
		var raw json.RawMessage
		if err := cmd.Get(in.Context, path, &raw); err != nil {
			if *vhost != "" {
				return nameMissing(err, doesNotExist("virtual host", *vhost, ""))
			}
			return err
		}
		if *asJSON {
			return output.PrintJSON(in.Stdout, raw)
		}
		var objects []apiObject
		if err := json.Unmarshal(raw, &objects); err != nil {
			return fmt.Errorf("the response is not the expected JSON: %w", err)
		}
		objectTable(objects, columns...).Print(in.Stdout)
		return nil
	}}
}

// listedBelowVHost has the resources whose path for one virtual host is vhosts/VHOST/RESOURCE.
var listedBelowVHost = []string{"connections", "channels", "permissions", "topic-permissions"}

// rareFields lists the fields whose columns appear only if some object has a value.
var rareFields = []string{
	"renewed_at", "progress", "stream_consumer_name", "value.max-bytes", "value.max-messages", "value.max-publish-rate",
	"value.max-metadata-bytes", "locked_at",
}

// ageFields lists the fields whose times are shown as ages.
var ageFields = []string{"renewed_at", "locked_at"}

func objectTable(objects []apiObject, columns ...column) *output.Table {
	columns = slices.DeleteFunc(slices.Clone(columns), func(c column) bool {
		return slices.Contains(rareFields, c.field) && !slices.ContainsFunc(objects, func(o apiObject) bool { return o.value(c.field) != nil })
	})
	var headings []string
	for _, c := range columns {
		headings = append(headings, c.heading)
	}
	t := output.NewTable(headings...).Wrap("DESCRIPTION", "PROGRESS")
	for _, o := range objects {
		var cells []any
		for _, c := range columns {
			cell := o.cell(c.field)
			if millis, err := strconv.ParseInt(cell, 10, 64); err == nil && slices.Contains(ageFields, c.field) {
				cell = output.Duration(max(time.Since(time.UnixMilli(millis)), 0)) + " ago"
			}
			cells = append(cells, cell)
		}
		t.Row(cells...)
	}
	return t
}

// optionalFields lists the fields that the API leaves out for an exchange that is not an SNS topic,
// for a connection that is running normally, for a virtual host that is not locked, and on older
// nodes.
var optionalFields = []string{"arn", "attributes", "tags", "state_reason", "locked", "locked_at", "job_headers"}

// showCommand returns the show subcommand for the objects that a placeholder stands for.
func showCommand(noun, placeholder string, fields ...column) Command {
	resource := resourceByPlaceholder[placeholder]
	return Command{Name: "show", Args: placeholder + " [flags]", Summary: "show " + withArticle(noun), Run: func(in *Invocation) error {
		cmd := in.newAPICommand()
		vhost := ""
		if slices.Contains(vhostResources, resource) {
			addVHostFlag(cmd.fs, &vhost)
		}
		asJSON := cmd.fs.Bool("json", false, "print all fields as JSON")
		words, err := cmd.open(1)
		if err != nil {
			return err
		}
		var raw json.RawMessage
		if err := cmd.Get(in.Context, objectPath(resource, vhost, words[0]), &raw); err != nil {
			return nameMissing(err, doesNotExist(noun, words[0], vhost))
		}
		if *asJSON {
			return output.PrintJSON(in.Stdout, raw)
		}
		var o apiObject
		if err := json.Unmarshal(raw, &o); err != nil {
			return fmt.Errorf("the response is not the expected JSON: %w", err)
		}
		t := output.NewFields()
		for _, f := range fields {
			if _, present := o[f.field]; present || !slices.Contains(optionalFields, f.field) {
				t.Row(f.heading, o.exactCell(f.field))
			}
		}
		t.Print(in.Stdout)
		return nil
	}}
}

// exactCell is like cell, but shows one of ageFields as a time in UTC, which can be compared with
// other output.
func (o apiObject) exactCell(field string) string {
	cell := o.cell(field)
	millis, err := strconv.ParseInt(cell, 10, 64)
	if err != nil || !slices.Contains(ageFields, field) {
		return cell
	}
	return time.UnixMilli(millis).UTC().Format(time.RFC3339)
}

// objectPath returns the API path of an object. The vhost is empty if the object does not belong to
// a virtual host.
func objectPath(resource, vhost, name string) string {
	if vhost == "" {
		return api.Path(resource, name)
	}
	return api.Path(resource, vhost, name)
}
