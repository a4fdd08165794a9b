package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func editCommand() Command {
	return Command{
		Name: "edit", Args: "QUEUE ID [flags]", Summary: "replay one message with changed headers or a new body", Run: editMessage,
		Help: "Sends an edited copy of a message to a queue. A dead letter goes to the queue in which it failed, " +
			"unless you set --to. Other messages need --to. ID is the ID that \"triagemq message list\" shows. " +
			"Anything that you do not change stays the same, with one exception. If user_id names another user, " +
			"the copy does not keep it, unless you have the impersonator tag.\n\n" +
			"The original is kept in the queue triagemq.deleted for ten minutes. The command prints an undo command, " +
			"which removes the copy and restores the original.",
	}
}

// edits holds the changes that the flags of "message edit" make to a message.
type edits struct {
	set      map[string]string
	remove   []string
	bodyFile string
	to       string
}

func editMessage(in *Invocation) error {
	cmd := in.newAPICommand()
	e := edits{set: map[string]string{}}
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	cmd.fs.Func("set-header", "set a header, as `NAME=VALUE`; a number or boolean header keeps its type; can be repeated", func(value string) error {
		name, text, ok := strings.Cut(value, "=")
		if e.set[name] = text; !ok || name == "" {
			return fmt.Errorf("expected NAME=VALUE")
		}
		return nil
	})
	cmd.fs.Func("remove-header", "remove the header with this `name`; can be repeated", func(value string) error {
		e.remove = append(e.remove, value)
		return nil
	})
	cmd.fs.StringVar(&e.bodyFile, "body-file", "", "`file` with the new body, or - for standard input")
	cmd.fs.StringVar(&e.to, "to", "", "`queue` to send the copy to; by default the queue in which the message failed, or the ordered queue in which it waits")
	words, err := cmd.open(2)
	if err != nil {
		return err
	}
	var m messageInfo
	path := api.Path("queues", vhost, words[0], "messages", words[1])
	if err := cmd.Get(in.Context, path, &m); err != nil {
		return explainStream(in.Context, cmd.Client, vhost, words[0], err)
	}
	body, err := e.requestBody(in, &m)
	if err != nil {
		return err
	}
	var resp struct {
		Name, To      string
		RemovedUserID string `json:"removed_user_id"`
	}
	if e.to != "" {
		path += "/replay?" + url.Values{"to": {e.to}}.Encode()
	} else {
		path += "/replay"
	}
	if err := cmd.Post(in.Context, path, body, &resp); err != nil {
		return err
	}
	if resp.RemovedUserID != "" {
		output.Printf(in.Stderr, "The copy has no user_id, because the original's belongs to another user (%s).\n", resp.RemovedUserID)
	}
	_, err = output.Printf(in.Stdout, "Sent an edited copy to queue %s.\nTo undo: triagemq message undo %s%s\n", output.OneLine(resp.To, 255), resp.Name, vhostSuffix(vhost))
	return err
}

// requestBody returns the body of the API request that replays m with the edits.
func (e *edits) requestBody(in *Invocation, m *messageInfo) (map[string]any, error) {
	var current struct{ Headers map[string]any }
	_ = json.Unmarshal(m.Properties, &current) // empty properties are encoded as an array
	headers := map[string]any{}
	for name, text := range e.set {
		headers[name] = parseLike(text, current.Headers[name])
	}
	for _, name := range e.remove {
		if _, found := current.Headers[name]; !found {
			return nil, &exit.Error{Code: exit.Refused, Err: fmt.Errorf("the message has no header %q", name)}
		}
		headers[name] = nil
	}
	body := map[string]any{}
	if len(headers) > 0 {
		body["properties"] = map[string]any{"headers": headers}
	}
	if e.bodyFile == "" {
		return body, nil
	}
	b, err := readBytes(in, e.bodyFile)
	if err != nil {
		return nil, exit.UsageErrorf("--body-file: %w", err)
	}
	body["payload"], body["payload_encoding"] = string(b), "string"
	if !utf8.Valid(b) {
		body["payload"], body["payload_encoding"] = base64.StdEncoding.EncodeToString(b), "base64"
	}
	return body, nil
}

// parseLike converts text to a number or a boolean if the previous value had that type and text is
// valid for it. Consumers may rely on the type of a header.
func parseLike(text string, previous any) any {
	var value any
	if json.Unmarshal([]byte(text), &value) == nil {
		switch previous.(type) {
		case float64:
			if _, same := value.(float64); same {
				return json.Number(text)
			}
		case bool:
			if _, same := value.(bool); same {
				return value
			}
		}
	}
	return text
}
